#include "lib/backends/kubernetes/api_client.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <discovery/version.h>

#include "lib/agent/cloud/endpoint.h"
#include "lib/backends/kubernetes/message.h"
#include "lib/foundation/base/go_number.h"

namespace discovery::backends::kubernetes {
namespace {

constexpr std::size_t kMaxRunning = 16;
constexpr std::size_t kMaxIdle = 4;
constexpr Duration kConnectTimeout = std::chrono::seconds(5);
constexpr Duration kPulseInterval = std::chrono::seconds(5);
constexpr Duration kPulseTimeout = std::chrono::seconds(5);
constexpr int kMaxThrottledAttempts = 10;

Status error_in(const http1::ClientResponse& response) {
  const Document body(response.body);
  const std::string_view explanation = body.root().text({3, "message"});
  return failure_of(response.status, body.malformed() ? std::string_view() : explanation);
}

}  // namespace

class ApiClient::Exchange final : public Follower {
 public:
  Exchange(ApiClient& client, ApiRequest request, Callback<std::string> done)
      : client_(client),
        request_(std::move(request)),
        done_(std::move(done)),
        deadline_(now() + request_.timeout),
        activity_(request_.on_body ? nullptr : client.host_.begin_request()),
        timeout_(client.env().make_timer()),
        step_(client.env().make_timer()) {
    timeout_->start(request_.timeout, [this] {
      client_.idle_.clear();  // they may lead to the same dead end
      fail({Code::kDeadlineExceeded, "the API server does not respond"});
    });
    if (request_.urgent) {
      start_after({});
      return;
    }
    if (!request_.on_body) {
      client_.queued_.push_back(this);
      client_.start_queued();
      return;
    }
    if (client_.watches_.empty()) client_.pulse();
    client_.watches_.insert(this);
    start_after({});
  }
  ~Exchange() override { leave(); }
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  void take_turn() {
    has_turn_ = true;
    start_after({});
  }

  void fail_soon(const Status& cause) {
    step_->start({}, [this, cause] { fail(cause); });
  }

 private:
  Duration now() const { return client_.env().clock().monotonic(); }
  Duration left() const { return std::max(deadline_ - now(), Duration(1)); }

  void start_after(Duration delay) {
    step_->start(delay, [this] {
      client_.access_.get(lifetime_.guard([this](const Result<Access>& access) {
        access.ok() ? open(*access) : fail_soon(access.status());
      }));
    });
  }

  void open(const Access& access) {
    http1::ClientRequest message{.method = request_.method,
                                 .host = access.server.authority,
                                 .body = request_.body,
                                 .keep_alive = true};
    message.headers.add("Accept", "application/vnd.kubernetes.protobuf, application/json");
    message.headers.add("User-Agent", "libdiscovery/" + std::string(version()));
    if (!request_.content_type.empty()) message.headers.add("Content-Type", request_.content_type);
    if (!access.authorization.empty()) message.headers.add("Authorization", access.authorization);
    health::address_request(cloud::with_path(access.server, request_.path), access.route.proxy, message);
    Result<http1::EncodedRequest> encoded = http1::encode(message);
    if (!encoded.ok()) return fail_soon(encoded.status());
    encoded_ = *std::move(encoded);

    auto& idle = client_.idle_;
    std::erase_if(idle, [](const auto& connection) { return !connection->open(); });
    reused_ = !idle.empty();
    if (reused_) {
      connection_ = std::move(idle.back());
      idle.pop_back();
      return transmit();
    }
    opening_.emplace(client_.env(), client_.dialer_, access.tls, access.route,
                     std::min(left(), kConnectTimeout), [this](Result<std::unique_ptr<env::Stream>> stream) {
                       if (!stream.ok()) return fail_to_connect(stream.status());
                       connection_ =
                           std::make_unique<http1::ClientConnection>(client_.env(), *std::move(stream));
                       transmit();
                     });
  }

  void fail_to_connect(const Status& cause) {
    if (concerns_certificate(cause)) (void)client_.access_.load();  // for the next request
    fail({Code::kUnavailable, cause.message()});
  }

  void transmit() {
    in_doubt_ = request_.method != "GET";
    connection_->on_body(nullptr);
    if (request_.on_body) {
      connection_->on_body([this](std::string_view piece) {
        client_.note_contact();
        return request_.on_body(piece);
      });
    }
    // The exchange's own timer fires first.
    connection_->round_trip(
        encoded_, {.timeout = left() + kConnectTimeout, .max_body_bytes = kMaxResponseBytes},
        [this](Result<http1::ClientResponse> response) { on_response(std::move(response)); });
  }

  void on_response(Result<http1::ClientResponse> response) {
    const bool was_closed = reused_ && !connection_->heard();
    if (connection_->open() && client_.idle_.size() < kMaxIdle)
      client_.idle_.push_back(std::move(connection_));
    connection_.reset();
    if (!response.ok() && was_closed && !std::exchange(reconnected_, true)) {
      client_.idle_.clear();
      return start_after({});
    }
    if (!response.ok()) return fail(response.status());
    if (response->truncated) return fail({Code::kResourceExhausted, "the response is larger than 64 MiB"});
    if (response->status / 100 == 2) {
      client_.note_contact();
      return finish(std::move(response->body));
    }

    in_doubt_ = in_doubt_ && response->status >= 500;
    if (response->status == 401 && !std::exchange(reloaded_, true) && client_.access_.load().ok()) {
      client_.idle_.clear();  // they may have an old certificate
      return start_after({});
    }
    const Result<std::uint64_t> seconds = base::parse_go_uint(response->header("Retry-After"));
    const bool is_invited = seconds.ok() && (response->status == 429 || response->status >= 500);
    const Duration pause =
        std::chrono::seconds(is_invited ? std::clamp<std::uint64_t>(*seconds, 1, 3600) : 0);
    if (is_invited && pause < left() && ++throttled_ < kMaxThrottledAttempts && !request_.on_body)
      return start_after(pause);
    fail(error_in(*response));
  }

  void fail(const Status& cause) {
    const Status named = in_context("kubernetes: " + request_.what, cause);
    finish(in_doubt_ && is_transient(cause) ? Status(Code::kUnknownOutcome, named.message()) : named);
  }

  /// May destroy this.
  void finish(Result<std::string> result) {
    leave();
    const std::shared_ptr<void> activity = std::move(activity_);
    std::exchange(done_, nullptr)(std::move(result));
  }

  void leave() {
    lifetime_.end();
    timeout_->cancel();
    step_->cancel();
    opening_.reset();
    connection_.reset();
    client_.queued_.remove(this);
    if (client_.watches_.erase(this) > 0 && client_.watches_.empty()) client_.pulse_timer_->cancel();
    if (!std::exchange(has_turn_, false)) return;
    --client_.running_;
    client_.start_queued();
  }

  ApiClient& client_;
  const ApiRequest request_;
  Callback<std::string> done_;
  const Duration deadline_;
  std::shared_ptr<void> activity_;
  http1::EncodedRequest encoded_;
  bool has_turn_ = false;
  bool reused_ = false;
  bool in_doubt_ = false;
  bool reconnected_ = false;
  bool reloaded_ = false;
  int throttled_ = 0;
  std::optional<health::Opening> opening_;
  std::unique_ptr<http1::ClientConnection> connection_;
  const std::unique_ptr<env::Timer> timeout_;
  const std::unique_ptr<env::Timer> step_;
  base::Lifetime lifetime_;
};

ApiClient::ApiClient(const Host& host, AccessSource& access)
    : host_(host), access_(access), dialer_(host.env), pulse_timer_(host.env.make_timer()) {}

ApiClient::~ApiClient() = default;

FollowerPtr ApiClient::send(ApiRequest request, Callback<std::string> done) {
  return std::make_unique<Exchange>(*this, std::move(request), std::move(done));
}

void ApiClient::send_detached(ApiRequest request, Callback<std::string> done) {
  const auto place = detached_.emplace(detached_.end());
  *place = send(std::move(request), [this, place, done = std::move(done)](Result<std::string> body) mutable {
    detached_.erase(place);
    done(std::move(body));
  });
}

/// Every user may read /readyz by default. A refusal shows that the server answers, at least.
void ApiClient::check_readiness(Callback<Unit> done) {
  send_detached(
      {.path = "/readyz", .what = "checking the API server", .timeout = kPulseTimeout, .urgent = true},
      [done = std::move(done)](const Result<std::string>& body) mutable {
        const Code code = body.status().code();
        body.ok() || code == Code::kPermissionDenied || code == Code::kNotFound ? done(Unit{})
                                                                                : done(body.status());
      });
}

void ApiClient::start_queued() {
  for (; running_ < kMaxRunning && !queued_.empty(); ++running_) {
    queued_.front()->take_turn();
    queued_.pop_front();
  }
}

/// A quiet watch cannot tell a healthy server from one that is paused or has lost its storage.
void ApiClient::pulse() {
  pulse_timer_->start(kPulseInterval, [this] {
    pulse();
    if (host_.env.clock().monotonic() - heard_at_ < kPulseInterval / 2) return;
    check_readiness([this](const Result<Unit>& result) {
      if (result.ok()) return;
      for (Exchange* watch : watches_) watch->fail_soon(result.status());
    });
  });
}

void ApiClient::note_contact() {
  heard_at_ = host_.env.clock().monotonic();
  heard_wall_ = host_.env.clock().wall();
}

}  // namespace discovery::backends::kubernetes
