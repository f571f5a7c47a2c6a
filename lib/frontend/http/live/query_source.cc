#include "lib/frontend/http/live/query_source.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/audit/audited_backend.h"
#include "lib/foundation/base/digest.h"
#include "lib/frontend/http/context.h"
#include "lib/frontend/http/json_size.h"
#include "lib/frontend/http/live/difference.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/model/staleness.h"

namespace discovery::http::live {
namespace {

/// Changes of a list that are closer together than this are evaluated as one.
constexpr Duration kListPace = std::chrono::milliseconds(1);
/// Longer lists are compared on a worker.
constexpr std::size_t kMaxRowsOnLoop = 64;

/// Completes `line` with `difference`, or else with all of `after`.
std::string finish_line(std::string line, const std::optional<Difference>& difference,
                        const model::SharedAnswer& after, View::Render render) {
  if (difference) {
    line += "\"edits\":[";
    for (const model::ListEdit& edit : difference->edits) {
      if (line.back() == ']') line += ',';
      line += '[' + std::to_string(edit.at) + ',' + std::to_string(edit.removed) + ',' +
              std::to_string(edit.inserted) + ']';
    }
    line += ']';
  } else {
    line += "\"whole\":true";
  }
  line += ",\"value\":";
  render(line, difference ? difference->inserted : after.value(), codec::JsonStyle::kCompact);
  line += "}\n";
  return line;
}

}  // namespace

QuerySource::QuerySource(Context& context, std::string path, WatchedRead watched,
                         std::shared_ptr<audit::Entry> entry)
    : WatchSource(context.env),
      context_(context),
      path_(std::move(path)),
      token_(watched.read.call.token),
      view_(*watched.view) {
  start(std::move(watched), std::move(entry));
}

QuerySource::~QuerySource() { watch_.reset(); }

void QuerySource::start(WatchedRead watched, std::shared_ptr<audit::Entry> entry) {
  const bool is_one_record = std::holds_alternative<model::GetKey>(watched.query) ||
                             std::holds_alternative<model::GetSession>(watched.query);
  if (!is_one_record) watched.read.pace = kListPace;
  watch_ = audit::recorded_watch(std::move(entry), context_.backend, std::move(watched.query),
                                 std::move(watched.read), *this);
}

void QuerySource::on_answer(const model::Answer& answer) {
  const auto again = [this, answer, resumptions = resumptions_] {
    if (resumptions == resumptions_) on_answer(answer);
  };
  if (!on_loop_or_post(again) || trouble().ended) return;
  // After resume(), the backend's watch does not know what the client has seen.
  if (!answer.meta.live && answer.meta.index <= index_ && index_ != 0) return;  // its error follows
  if (const Status outdated = model::check_current(answer, index_); !outdated.ok()) return on_error(outdated);
  index_ = std::max<Index>(answer.meta.index, 1);
  latest_ = translate_addresses(context_, answer);
  confirmed_at_ = context_.env.clock().monotonic() - answer.meta.last_contact;
  ++version_;
  clear_trouble();
  tell();
}

void QuerySource::on_error(const Status& status) {
  if (!on_loop_or_post([this, status] { on_error(status); }) || trouble().ended) return;
  const bool is_outage = status.code() == Code::kUnavailable || status.code() == Code::kDeadlineExceeded ||
                         status.code() == Code::kNotLeader;
  set_trouble(status.message(), http_status(status, {view_.invalid_argument}), !is_outage);
  if (is_outage) return;
  latest_ = {};
  sent_.clear();
  // Not in here: the watch is the caller.
  context_.env.post(lifetime().guard([this] { watch_.reset(); }));
}

std::function<std::string(Duration)> QuerySource::head() const {
  // As with the HTTP header, anonymous callers are not told.
  const bool filtered = latest_.shared->filtered() && !acl::is_anonymous(token_);
  return [this, version = version_, received = latest_.meta, confirmed_at = confirmed_at_,
          filtered](Duration lag) {
    Meta meta = received;
    model::update_age(meta, context_.env.clock().monotonic() - confirmed_at);
    std::string text = name_of(version) + "\"index\":" + std::to_string(std::max<Index>(meta.index, 1)) + ',';
    if (!meta.known_leader) text += "\"no_leader\":true,";
    const auto contact =
        std::chrono::duration_cast<std::chrono::milliseconds>(std::max(meta.last_contact, lag)).count();
    if (contact > 0) text += "\"last_contact\":" + std::to_string(contact) + ',';
    if (filtered) text += "\"filtered\":true,";
    return text;
  };
}

std::optional<WatchSource::Piece> QuerySource::next(std::uint64_t version) {
  if (version == version_ || trouble().number != 0 || !latest_.shared) return std::nullopt;
  const auto is_base = [version](const Sent& sent) { return sent.version == version; };
  const auto found = std::find_if(sent_.begin(), sent_.end(), is_base);
  const std::shared_ptr<const model::SharedAnswer> before = found == sent_.end() ? nullptr : found->result;
  if (sent_.empty() || sent_.back().version != version_) sent_.push_back({version_, latest_.shared});
  if (sent_.size() > kMaxSent) sent_.erase(std::find_if_not(sent_.begin(), sent_.end(), is_base));

  const auto is_long = [](const model::Value& value) {
    return model::value_rows(value) > kMaxRowsOnLoop || json_size(value, kLongGzip) > kLongGzip;
  };
  std::optional<Difference> small =
      before ? find_small_difference(before->value(), latest_.value()) : std::nullopt;
  const bool takes_long =
      small ? is_long(small->inserted) : is_long(latest_.value()) || (before && is_long(before->value()));
  auto make = [line = takes_long ? std::string() : head()({}), small = std::move(small), before,
               after = latest_.shared, render = view_.render] {
    if (small || !before) return finish_line(line, small, *after, render);
    return finish_line(line, find_difference(before->value(), after->value(), render), *after, render);
  };
  if (takes_long) return Piece{nullptr, version_, std::move(make), head()};
  return Piece{std::make_shared<const std::string>(make()), version_};
}

bool QuerySource::serves(std::string_view path, std::string_view token) const {
  return !trouble().ended && path == path_ && base::equal_secrets(token, token_);
}

std::uint64_t QuerySource::resume(std::string_view version, WatchedRead watched,
                                  std::shared_ptr<audit::Entry> entry) {
  const std::uint64_t number = number_in(version);
  watch_.reset();
  ++resumptions_;
  latest_ = {};
  start(std::move(watched), std::move(entry));
  return number > version_ ? 0 : number;
}

void QuerySource::trim() {
  std::erase_if(sent_, [this](const Sent& sent) { return sent.version < sent_at_trim_; });
  if (!sent_.empty() && watched()) sent_at_trim_ = sent_.back().version;
}

}  // namespace discovery::http::live
