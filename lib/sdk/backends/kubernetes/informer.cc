#include "lib/sdk/backends/kubernetes/informer.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/encoding.h"

namespace discovery::backends::kubernetes {
namespace {

/// An object has at most 1.5 MiB, so that a page fits into a response.
constexpr int kObjectsPerPage = 25;
/// Counted for each page, so that endless empty ones reach the limit too.
constexpr std::size_t kPageCost = 4096;
/// The server ends a watch after one to two times this, which also replaces a connection that has died
/// silently.
constexpr std::uint64_t kWatchSeconds = 20;
constexpr Duration kWatchMargin = std::chrono::seconds(5);
constexpr Duration kShortestWatch = std::chrono::seconds(1);
/// A view is not live once its watch has to wait longer than this.
constexpr Duration kUnnoticedThrottling = std::chrono::seconds(2);

}  // namespace

Informer::Informer(ApiClient& client, Collection collection, Reading reading,
                   RecordObserver<Message>& observer)
    : client_(client),
      collection_(std::move(collection)),
      reading_(reading),
      observer_(observer),
      resumption_(client.env().make_timer()),
      resync_(
          client.env(), [this] { list(); }, [this](const Status& cause) { observer_.on_error(cause); }) {
  list();
}

std::string Informer::what(const char* verb) const {
  return verb + (" " + collection_.resource) + " in the namespace " + collection_.name_space;
}

void Informer::list() {
  resumption_->cancel();
  version_ = 0;
  bytes_ = 0;
  read_page({});
}

void Informer::read_page(std::string_view token) {
  std::string path = collection_.path() + "?limit=" + std::to_string(kObjectsPerPage);
  if (!collection_.selector.empty()) path += "&" + collection_.selector;
  if (!token.empty()) path += "&continue=" + base::percent_encode(token);
  request_ = client_.send(
      {.path = std::move(path), .what = what("listing"), .may_be_forbidden = collection_.may_be_forbidden},
      [this](const Result<std::string>& body) { on_page(body); });
}

void Informer::on_page(const Result<std::string>& body) {
  const auto fail = [&](Code code, const char* problem) {
    resync_.on_listing_failed(in_context("kubernetes: " + what("listing"), {code, problem}));
  };
  if (body.status().code() == Code::kNotFound)
    return fail(Code::kFailedPrecondition, "the server does not have this API");
  // A later page fails with 410 when the first one's version has expired.
  if (!body.ok())
    return version_ == 0 ? resync_.on_listing_failed(body.status()) : resync_.on_watch_lost(body.status());
  bytes_ += body->size() + kPageCost;
  if (bytes_ > kMaxResultBytes) return fail(Code::kResourceExhausted, "the objects exceed 256 MiB");

  const Document page(*body);
  const Message meta = page.root().child(kMetadata);
  const Index version = to_version(meta.text({2, "resourceVersion"}));
  const std::string_view token = meta.text({3, "continue"});
  const std::vector<Message> items = page.root().children({2, "items"});
  if (page.malformed() || version == 0)
    return fail(Code::kUnavailable, "the response is not a list with a numeric version");
  if (std::exchange(version_, version) == 0) observer_.on_listing();
  for (const Message& item : items) observer_.on_put(item);
  if (!token.empty()) return read_page(token);

  resync_.on_listed();
  bytes_ = 0;
  if (!reading_.once) watch();
  observer_.on_commit(version_);
}

void Informer::watch() {
  const std::uint64_t seconds = kWatchSeconds + client_.env().random().below(kWatchSeconds);
  std::string path = collection_.path() +
                     "?watch=true&allowWatchBookmarks=true&resourceVersion=" + std::to_string(version_) +
                     "&timeoutSeconds=" + std::to_string(seconds);
  if (!collection_.selector.empty()) path += "&" + collection_.selector;
  events_ = {};
  event_pause_ = {};
  watch_failure_ = {};
  watched_at_ = client_.env().clock().monotonic();
  request_ = client_.send(
      {.path = std::move(path),
       .what = what("watching"),
       .timeout = std::chrono::seconds(seconds) + kWatchMargin,
       .on_body = [this](std::string_view bytes) { return on_events(bytes); },
       .on_accepted = throttled_for_ > Duration::zero() || on_following_ ? [this] { on_accepted(); }
                                                                         : std::function<void()>(),
       .may_be_forbidden = collection_.may_be_forbidden},
      [this](const Result<std::string>& body) { on_watch_ended(body.status()); });
}

bool Informer::on_events(std::string_view bytes) {
  events_.add(bytes);
  while (watch_failure_.ok()) {
    const Result<std::string_view> event = events_.next();
    if (event.ok() && event->empty()) return true;
    watch_failure_ = event.ok() ? on_event(*event) : event.status();
  }
  return false;
}

Status Informer::on_event(std::string_view bytes) {
  Document event(bytes);
  const std::string_view type = event.root().text({1, "type"});
  const Message object = event.event_object();
  if (type == "ERROR") {
    const std::int64_t seconds = object.child({5, "details"}).number({5, "retryAfterSeconds"}).value_or(0);
    event_pause_ = std::chrono::seconds(std::clamp<std::int64_t>(seconds, 0, 3600));
    return failure_of(object);
  }
  const ObjectMeta meta = meta_of(object);
  const bool is_change = type == "ADDED" || type == "MODIFIED" || type == "DELETED";
  if (event.malformed() || meta.version == 0 || (!is_change && type != "BOOKMARK"))
    return {Code::kUnavailable, "an event is malformed"};
  version_ = meta.version;
  if (!is_change) return {};
  type == "DELETED" ? observer_.on_delete(meta.name) : observer_.on_put(object);
  observer_.on_commit(version_);
  // Only a listing can tell whether the objects have outgrown their limit.
  bytes_ += bytes.size();
  return bytes_ > kMaxResultBytes ? Status(Code::kUnavailable, "it is restarted after 256 MiB of changes")
                                  : Status();
}

void Informer::on_watch_ended(const Status& result) {
  if (result.ok() && watch_failure_.ok()) {
    if (client_.env().clock().monotonic() - watched_at_ >= kShortestWatch) return watch();
    watch_failure_ = {Code::kUnavailable, "the server has ended it at once"};
  }
  const Status cause = result.ok() ? in_context("kubernetes: " + what("watching"), watch_failure_) : result;
  base::reason_of(cause) == base::Reason::kNotBegun ? resume_later(cause) : resync_.on_watch_lost(cause);
}

void Informer::resume_later(const Status& cause) {
  const Duration pause = std::max(client_.retry_after(what("watching")), event_pause_) +
                         throttling_.next_delay(client_.env().random());
  resumption_->start(pause, [this] { watch(); });
  throttled_for_ += pause;
  if (throttled_for_ > kUnnoticedThrottling) observer_.on_error(cause);
}

void Informer::on_accepted() {
  if (on_following_) std::exchange(on_following_, nullptr)();
  throttling_.note_success();
  if (std::exchange(throttled_for_, {}) > kUnnoticedThrottling) observer_.on_commit(version_);
}

}  // namespace discovery::backends::kubernetes
