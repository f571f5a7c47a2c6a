#include "lib/agent/remote/watch_stream.h"

#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::remote {
namespace {

constexpr std::size_t kMaxStreamedTarget = 8192;
/// Of one request. The agent's loop handles it in a few milliseconds.
constexpr std::size_t kMaxAdditions = 256;
constexpr std::size_t kMaxRemovals = 1024;
constexpr std::size_t kMaxChangeBytes = std::size_t{128} << 10;
constexpr int kMaxStrikes = 2;

struct RefusedWatch {
  std::uint64_t id = 0;
};
template <class Archive>
void describe(Archive& archive, RefusedWatch& refused) {
  archive.field("ID", refused.id);
}

bool is_transient(int http_status) { return http_status == 429 || http_status >= 500; }

bool is_streamable(const model::Query& query) {
  return std::visit(
      []<class Query>(const Query& asked) {
        if constexpr (model::OneOf<Query, model::ListKeysWithValues, model::ListKeys>) {
          return asked.page == model::KeyPage();
        } else {
          return model::OneOf<Query, model::GetKey, model::ListServiceHealth, model::ListServiceInstances,
                              model::ListNodes, model::ListServices, model::ListNodeChecks,
                              model::ListServiceChecks, model::ListChecksInState, model::GetSession,
                              model::ListSessions, model::ListNodeSessions>;
        }
      },
      query);
}

}  // namespace

WatchStream::WatchStream(Link& link) : link_(link), silence_(link.env().make_timer()) {
  link_.observe(*this, Link::Interest::kNotice);
}

WatchStream::~WatchStream() { link_.forget(*this); }

bool WatchStream::accepts(const model::Query& query, std::string_view target) {
  if (!link_.options().use_stream || target.size() > kMaxStreamedTarget || !is_streamable(query))
    return false;
  if (declined_at_ && now() - *declined_at_ >= kRetryInterval) {
    declined_at_ = now();
    open({});
  }
  return !declined_at_;
}

bool WatchStream::note_outage() {
  if (declined_after_strikes_) declined_at_.reset();
  return declined_after_strikes_;
}

/// The agent that comes back, or the next one, may differ.
void WatchStream::on_down(const Status& /*why*/) {
  strikes_ = 0;
  declined_at_.reset();
}

std::uint64_t WatchStream::add(std::string target, std::string token, std::string version,
                               Listener& listener) {
  do {
    last_number_ = last_number_ % UINT32_MAX + 1;
  } while (!watches_.emplace(last_number_, &listener).second);
  additions_.emplace(last_number_, Addition{std::move(target), std::move(token), std::move(version)});
  flush_soon();
  return last_number_;
}

void WatchStream::remove(std::uint64_t number) {
  if (watches_.erase(number) == 0) return;
  if (additions_.erase(number) == 0) removals_.push_back(number);
  flush_soon();
}

void WatchStream::flush_soon() {
  if (std::exchange(flush_posted_, true)) return;
  link_.env().post(lifetime_.guard([this] {
    flush_posted_ = false;
    flush();
  }));
}

void WatchStream::flush() {
  if (watches_.empty()) return close();
  if (!stream_) return open(additions_.begin()->second.token);
  if (is_open() && !change_ && !(additions_.empty() && removals_.empty())) send_changes();
}

void WatchStream::open(const std::string& token) {
  const Limits& limits = link_.options().limits;
  reader_.emplace(limits.max_answer_bytes);
  malformed_ = {};
  constexpr Duration kNever = std::chrono::hours(24 * 365 * 10);
  Request request{.message = {.target = "/v1/watch"}, .timeout = kNever};
  request.on_body = [this](std::string_view bytes) { return on_bytes(bytes); };
  stream_ = link_.send(std::move(request), token,
                       [this, token](const Ending& ending) { on_stream_end(ending, token); });
  heard_at_ = now();
  const auto urls = static_cast<std::int64_t>(link_.options().urls.size());
  expect_bytes_within(limits.connect_timeout * urls + limits.pulse_timeout);
}

void WatchStream::expect_bytes_within(Duration timeout) {
  silence_->start(timeout, [this] {
    if (!is_open()) return decline_all("it did not start in time");
    if (const Duration silent = now() - heard_at_; silent < kMaxSilence)
      return expect_bytes_within(kMaxSilence - silent);
    fail({Code::kUnavailable, "the watch stream has missed its heartbeats"}, true);
  });
}

bool WatchStream::on_bytes(std::string_view bytes) {
  heard_at_ = now();
  bytes_received_ += bytes.size();
  return reader_->add(bytes, [this](Result<StreamLine> line) { return on_line(std::move(line)); });
}

bool WatchStream::on_line(Result<StreamLine> line) {
  if (!line.ok() || (!is_open() && line->stream.empty())) {
    malformed_ = line.ok() ? makes_no_sense("the watch stream has no ID") : line.status();
    return false;
  }
  if (!is_open()) {
    id_ = std::move(line->stream);
    declined_at_.reset();
    expect_bytes_within(kMaxSilence);
    flush_soon();
  } else if (const auto found = watches_.find(line->watch); found != watches_.end()) {
    strikes_ = 0;
    found->second->on_line(*std::move(line));
  }
  return true;
}

void WatchStream::on_stream_end(const Ending& ending, const std::string& token) {
  const Result<http1::ClientResponse>& response = ending.response;
  if (!response.ok()) return fail({Code::kUnavailable, response.status().message()}, ending.sent);
  if (!is_open()) {
    if (failure_of(*response, false).code() == Code::kUnauthenticated)
      return decline_token(std::string(token));
    const std::string why = "GET /v1/watch returned status " + std::to_string(response->status);
    return is_transient(response->status) ? fail({Code::kUnavailable, why}, true) : decline_all(why);
  }
  if (!malformed_.ok()) return decline_all(malformed_.message());
  fail({Code::kUnavailable, "the agent ended the watch stream"}, true);
}

/// A request carries one token, so it takes the leading additions that share theirs.
void WatchStream::send_changes() {
  Request request{.message = {.method = "POST", .target = "/v1/watch/" + base::percent_encode(id_)},
                  .repeatable = false,
                  .timeout = link_.options().limits.call_timeout};
  const std::string token = additions_.empty() ? std::string() : additions_.begin()->second.token;
  {
    codec::JsonWriter writer(request.message.body);
    writer.begin_object();
    writer.key("Remove");
    writer.begin_array();
    for (std::size_t count = 0; count < kMaxRemovals && !removals_.empty(); ++count, removals_.pop_back()) {
      writer.element();
      writer.integer(removals_.back());
    }
    writer.end_array();
    writer.key("Add");
    writer.begin_array();
    for (std::size_t count = 0, bytes = 0; count < kMaxAdditions && bytes < kMaxChangeBytes; ++count) {
      if (additions_.empty() || additions_.begin()->second.token != token) break;
      const auto addition = additions_.extract(additions_.begin());
      bytes += addition.mapped().target.size();
      writer.element();
      writer.begin_object();
      writer.field("ID", addition.key());
      writer.field("Path", addition.mapped().target);
      writer.field("Version", addition.mapped().version, {.omit_empty = true});
      writer.end_object();
    }
    writer.end_array();
    writer.end_object();
  }
  change_ = link_.send(std::move(request), token, [this](const Ending& ending) { on_changed(ending); });
}

void WatchStream::on_changed(const Ending& ending) {
  change_.reset();
  if (!ending.response.ok())
    return fail({Code::kUnavailable, ending.response.status().message()}, ending.sent);
  // The agent has restarted, or a load balancer has chosen another one.
  if (ending.response->status == 404)
    return fail({Code::kUnavailable, "the agent has lost the watch stream"}, true);
  std::vector<RefusedWatch> refused;
  Status status = failure_of(*ending.response, false);
  if (is_transient(ending.response->status)) return fail({Code::kUnavailable, status.message()}, true);
  if (status.ok()) status = read(ending.response->body, refused);
  if (!status.ok()) return decline_all(status.message());
  flush_soon();
  for (const RefusedWatch& each : refused) {
    if (const auto watch = watches_.extract(each.id)) watch.mapped()->on_declined();
  }
}

void WatchStream::close() {
  stream_.reset();
  change_.reset();
  silence_->cancel();
  id_.clear();
  additions_.clear();
  removals_.clear();
}

template <class Tell>
void WatchStream::end_all(Tell tell) {
  close();
  std::vector<std::uint64_t> numbers;
  numbers.reserve(watches_.size());
  for (const auto& [number, listener] : watches_) numbers.push_back(number);
  for (const std::uint64_t number : numbers) {
    if (const auto watch = watches_.extract(number)) tell(*watch.mapped());
  }
}

void WatchStream::fail(const Status& why, bool is_strike) {
  if (is_strike && link_.up() && ++strikes_ >= kMaxStrikes) return decline_all(why.message(), true);
  end_all([&](Listener& listener) { listener.on_lost(why); });
  link_.suspect();
}

/// The stream could not be opened with this token. The other watches try again with theirs.
void WatchStream::decline_token(const std::string& token) {
  stream_.reset();
  silence_->cancel();
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, addition] : additions_) {
    if (addition.token == token) numbers.push_back(number);
  }
  for (const std::uint64_t number : numbers) {
    additions_.erase(number);
    if (const auto watch = watches_.extract(number)) watch.mapped()->on_declined();
  }
  flush_soon();
}

void WatchStream::decline_all(const std::string& why, bool after_strikes) {
  link_.env().log().write(declined_at_ ? Level::kDebug : Level::kInfo, "remote",
                          "using blocking queries instead of a watch stream: " + why);
  strikes_ = 0;
  declined_at_ = now();
  declined_after_strikes_ = after_strikes;
  end_all([](Listener& listener) { listener.on_declined(); });
}

}  // namespace discovery::remote
