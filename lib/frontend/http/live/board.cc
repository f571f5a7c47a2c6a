#include "lib/frontend/http/live/board.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/audit/entry.h"
#include "lib/frontend/http/context.h"
#include "lib/model/staleness.h"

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
  model::FirstReads::Number read;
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

/// One watch at the backend. Its results count only until another replaces it.
class Board::Reader final : private model::Sink {
 public:
  explicit Reader(Board& board)
      : board_(board), watch_(board.context_.backend.watch(board.query_, board.read_, *this)) {}

 private:
  void on_answer(const model::Answer& answer) override {
    on_loop([this, answer] { board_.on_answer(answer); });
  }
  void on_error(const Status& status) override {
    on_loop([this, status] { board_.on_error(status); });
  }
  template <class Task>
  void on_loop(Task task) {
    env::Env& env = board_.context_.env;
    env.on_loop() ? task() : env.post(lifetime_.guard(std::move(task)));
  }

  Board& board_;
  base::Lifetime lifetime_;
  const std::unique_ptr<model::WatchHandle> watch_;
};

Board::Board(Context& context, const Topic& topic, std::string argument, Call call)
    : WatchSource(context.env),
      context_(context),
      topic_(topic),
      scope_{std::move(argument), call.datacenter.empty() ? context.options.datacenter : call.datacenter,
             context.options.intentions_default_allow()},
      call_(std::move(call)) {
  if (topic_.ask != nullptr) {
    read_.call = call_;
    read_.consistency = Consistency::kStale;  // also while there is no leader
    read_.pace = topic_.pace;
    topic_.ask(scope_, query_, read_);
    activity_ = model::secret_read_of(query_).value_or(model::Activity{.target = scope_.argument});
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

model::FirstReads::Number Board::request_read() {
  if (topic_.ask == nullptr) return 0;  // the events are the agent's own
  const model::FirstReads::Number number = first_reads_.request();
  read_if_due();
  return number;
}

/// During an error, viewers get the last rows with it, and the read follows its end.
void Board::read_if_due() {
  if (!first_reads_.is_due() || trouble().number != 0) return;
  first_reads_.begin();
  if (reader_) {  // open pages get no changes until the read ends
    slow_read_ = context_.env.make_timer();
    slow_read_->start(model::kMaxLag, [this] {
      if (trouble().number == 0) set_trouble("The servers have not confirmed this data in time");
    });
  }
  // The old watch ends second, so that a client agent keeps its query and that query's epoch.
  reader_ = std::make_unique<Reader>(*this);
}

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
  // A new watch does not know what the board has shown.
  if (!answer.meta.live && answer.meta.index <= index_ && index_ != 0) return;  // its error follows
  if (const Status outdated = model::check_current(answer, index_); !outdated.ok()) return on_error(outdated);
  set_verdict({});
  const bool is_current = answer.meta.live && !model::is_outdated(answer.meta);
  is_current ? clear_trouble() : set_trouble("This data may be out of date");
  slow_read_.reset();
  answered_read_ = first_reads_.finish();
  if (first_reads_.is_due()) context_.env.post(lifetime().guard([this] { read_if_due(); }));
  const Index index = std::max<Index>(answer.meta.index, 1);
  replaced_ = replaced_ || answer.meta.epoch != state_epoch_ || index < index_;
  index_ = index;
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
  if (status.code() == Code::kInvalidArgument)  // it will not get better
    context_.env.post(lifetime().guard([this] { reader_.reset(); }));
  if (acl::is_denial(status) && (version_ != 0 || working_)) withdraw_rows();
}

/// Open pages get an empty table, and no earlier version is served any more.
void Board::withdraw_rows() {
  replaced_ = true;
  index_ = 0;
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
                                       .whole_wanted = std::exchange(whole_wanted_, false) || version_ == 0,
                                       .read = answered_read_});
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
  shown_read_ = job.read;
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
