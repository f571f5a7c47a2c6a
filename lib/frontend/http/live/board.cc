#include "lib/frontend/http/live/board.h"

#include <chrono>
#include <utility>

#include "lib/audit/entry.h"
#include "lib/frontend/http/context.h"

namespace discovery::http::live {
namespace {

/// So many rows are looked through at once on the loop; more are a worker's.
constexpr std::size_t kFewRows = 64;

}  // namespace

/// One look through an answer. What it needs is its own, so that it can go on when the board has gone.
struct Board::Job {
  std::shared_ptr<Table> table;
  Fill fill;  ///< null: only the whole is wanted
  bool replaced;
  bool whole_wanted;
  std::string changes{};
  std::string whole{};

  void run() {
    if (replaced) table->clear();
    if (fill) {
      table->begin();
      fill(*table);
      changes = table->end();
    }
    if (whole_wanted) whole = table->whole();
  }
};

Board::Board(Context& context, const Topic& topic, std::string argument, Call call)
    : WatchSource(context.env),
      context_(context),
      topic_(topic),
      scope_{std::move(argument), call.datacenter.empty() ? context.options.datacenter : call.datacenter,
             context.options.intentions_default_allow()},
      call_(std::move(call)) {
  if (topic_.ask != nullptr) {
    model::Query query;
    model::Read read;
    read.call = call_;
    read.consistency = Consistency::kStale;  // also while there is no leader
    read.pace = topic_.pace;
    topic_.ask(scope_, query, read);
    activity_ = model::secret_read_of(query).value_or(model::Activity{.target = scope_.argument});
    watch_ = context_.backend.watch(std::move(query), std::move(read), *this);
  } else if (context_.around.events != nullptr) {
    subscription_ =
        context_.around.events->subscribe({}, [this](const model::UserEventPtr&) { list_events(); });
    if (context_.options.enforces_acls()) {
      permissions_ = std::make_unique<model::PermissionWatch>(
          context_.backend, call_.token, [this](const Result<acl::IdentityPtr>&) { list_events(); });
    }
    list_events();
  }
}

Board::~Board() { lifetime().end(); }

void Board::record(const audit::Entry& request) {
  constexpr std::size_t kMaxUnrecorded = 16;  // further ones have the result "unknown"
  std::shared_ptr<audit::Entry> entry = request.sibling(activity_);
  if (verdict_) return entry->finish(*verdict_);
  if (unrecorded_.size() < kMaxUnrecorded) unrecorded_.push_back(std::move(entry));
}

void Board::set_verdict(const Status& status) {
  verdict_ = status;
  for (const auto& entry : std::exchange(unrecorded_, {})) entry->finish(status);
}

void Board::on_answer(const model::Answer& answer) {
  if (!on_loop_or_post([this, answer] { on_answer(answer); })) return;
  set_verdict({});
  clear_trouble();
  replaced_ = replaced_ || answer.meta.epoch != state_epoch_;
  state_epoch_ = answer.meta.epoch;
  take(
      [shared = answer.shared, fill = topic_.fill, scope = scope_,
       // As with the HTTP header, anonymous callers are not told.
       filtered = !acl::is_anonymous(call_.token) && answer.shared->filtered(),
       chronicle = scope_.datacenter == context_.options.datacenter ? context_.around.chronicle
                                                                    : nullptr](Table& table) {
        fill(table, {shared->value(), scope, chronicle.get()});
        if (filtered) table.mark_filtered();
      },
      model::value_rows(answer.value()));
}

void Board::on_error(const Status& status) {
  if (!on_loop_or_post([this, status] { on_error(status); })) return;
  if (trouble().number != 0 && trouble().text == status.message()) return;
  if (acl::is_denial(status)) set_verdict(status);
  set_trouble(status.message());
  if (status.code() == Code::kInvalidArgument) watch_.reset();  // it will not get better
  if (acl::is_denial(status) && (version_ != 0 || working_)) withdraw_rows();
}

/// Open pages get an empty table, and no earlier version is served any more.
void Board::withdraw_rows() {
  replaced_ = true;
  take([](Table&) {}, 0);
}

void Board::list_events() {
  if (!on_loop_or_post([this] { list_events(); })) return;
  context_.around.events->list({}, call_).then(
      lifetime().guard([this](const Result<model::UserEvents>& list) {
        if (!list.ok()) return on_error(list.status());
        take_events(*list);
      }));
}

void Board::take_events(const model::UserEvents& events) {
  if (!on_loop_or_post([this, events] { take_events(events); })) return;
  set_verdict({});
  clear_trouble();
  const auto now = context_.env.clock().wall().time_since_epoch();
  const std::int64_t now_ms =
      version_ == 0 ? 0 : std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  take([events, now_ms](Table& table) { fill_events(table, events, now_ms); }, events.events.size());
}

void Board::take(Fill fill, std::size_t rows) {
  fill_ = std::move(fill);
  rows_ = rows;
  work();
}

void Board::work() {
  if (working_ || (!fill_ && !whole_wanted_)) return;
  const bool few = rows_ <= kFewRows && table_->size() <= kFewRows;
  auto job = std::make_shared<Job>(Job{.table = table_,
                                       .fill = std::exchange(fill_, nullptr),
                                       .replaced = std::exchange(replaced_, false),
                                       .whole_wanted = std::exchange(whole_wanted_, false) || version_ == 0});
  working_ = true;
  if (few) {
    job->run();
    return made(*job);
  }
  context_.renderings->run([job] { job->run(); }, lifetime().guard([this, job](const Status& status) {
    if (!status.ok()) {  // there was no memory: all anew, with the next answer
      job->changes.clear();
      job->whole.clear();
      replaced_ = true;
    }
    made(*job);
  }));
}

void Board::made(Job& job) {
  working_ = false;
  const bool first = version_ == 0 || job.replaced;
  if (first || !job.changes.empty()) {
    ++version_;
    whole_.reset();
    if (first) {
      changes_.clear();
      change_bytes_ = 0;
      first_ = version_;
    } else {
      changes_.push_back(
          std::make_shared<const std::string>(name_of(version_) + std::move(job.changes) + "}\n"));
      change_bytes_ += changes_.back()->size();
      while (changes_.size() > kMaxChanges || change_bytes_ > kMaxChangeBytes) {
        change_bytes_ -= changes_.front()->size();
        changes_.pop_front();
        ++first_;
      }
    }
  }
  if (!job.whole.empty())
    whole_ = std::make_shared<const std::string>(name_of(version_) + std::move(job.whole) + "}\n");
  tell();
  work();
}

std::optional<Board::Piece> Board::next(std::uint64_t version) {
  if (version_ == 0 || version == version_) return std::nullopt;
  if (working_ && trouble().number != 0) return std::nullopt;  // the rows may be about to be withdrawn
  if (version != 0 && version >= first_ && version < version_)
    return Piece{changes_[version - first_], version + 1};
  if (whole_) return Piece{whole_, version_};
  whole_wanted_ = true;
  work();
  // What is short is there at once.
  return whole_ ? std::optional(Piece{whole_, version_}) : std::nullopt;
}

std::uint64_t Board::find(std::string_view version) const {
  const std::uint64_t number = number_in(version);
  return number >= first_ && number <= version_ ? number : 0;
}

}  // namespace discovery::http::live
