#include "lib/backends/etcd/client.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "lib/backends/etcd/failures.h"

namespace discovery::backends::etcd {
namespace {

constexpr Duration kDefaultTimeout = std::chrono::seconds(20);
constexpr Duration kConnectTimeout = std::chrono::seconds(3);
/// A member that sends nothing for this long after a request is abandoned.
constexpr Duration kStallTimeout = std::chrono::seconds(5);
/// The same for a request with a shorter timeout, such as a renewal, whose successor must go elsewhere.
constexpr Duration kMinStallTimeout = std::chrono::milliseconds(900);
constexpr Duration kPulseInterval = std::chrono::seconds(5);

/// The message of a unary response, or why there is none.
std::variant<std::string_view, Failure> unary_result(const Result<http2::Response>& response) {
  if (!response.ok()) {
    const Status cause = response.status();
    if (cause.code() == Code::kResourceExhausted) return Failure{Effect::kRefused, cause};
    const bool is_foreign = cause.code() == Code::kFailedPrecondition;
    return Failure{Effect::kMaybeApplied,
                   {Code::kUnavailable, cause.message() + (is_foreign ? "; does it expect TLS?" : "")}};
  }
  const grpc::CallStatus status = grpc::status_of(*response);
  if (status.code != grpc::StatusCode::kOk) return classify(status);
  if (const std::optional<std::string_view> message = grpc::only_message(response->body)) return *message;
  return Failure{Effect::kMaybeApplied, {Code::kUnavailable, "the response is not one gRPC message"}};
}

/// Reports reads that are too large for HTTP/2's own frames, which even a stalled member sends.
class ProgressStream final : public env::Stream {
 public:
  ProgressStream(std::unique_ptr<env::Stream> stream, std::function<void()> on_progress)
      : stream_(std::move(stream)), on_progress_(std::move(on_progress)) {}

  void read_some(std::span<char> buffer, ReadDone done) override {
    stream_->read_some(
        buffer, [on_progress = on_progress_, done = std::move(done)](Result<std::size_t> size) mutable {
          if (size.ok() && *size >= kProgressBytes) on_progress();
          done(std::move(size));
        });
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    stream_->write(pieces, std::move(done));
  }
  void shutdown_send() override { stream_->shutdown_send(); }
  void close() override { stream_->close(); }
  const env::Endpoint& remote() const override { return stream_->remote(); }

 private:
  static constexpr std::size_t kProgressBytes = 1000;

  const std::unique_ptr<env::Stream> stream_;
  const std::function<void()> on_progress_;
};

}  // namespace

struct Client::Pending {
  const char* method;
  std::string message;
  bool repeatable;
  Purpose purpose;
  Callback<std::string_view> done;  // empty once it is finished
  std::shared_ptr<void> activity;
  std::unique_ptr<env::Timer> timer;
  Duration deadline;
  std::optional<Duration> sent_at{};  // while it is with a member
  std::size_t failures = 0;
  bool logged_in_again = false;
};

/// Splits the body of a watch's response into messages.
class Client::WatchStream final : public http2::StreamObserver {
 public:
  WatchStream(Client& client, const LinkPtr& link, OnWatch on_watch)
      : client_(client), link_(link), on_watch_(std::move(on_watch)) {}

  void set_id(std::int32_t id) { id_ = id; }

  void cancel(const std::shared_ptr<WatchStream>& self) {
    ended_ = true;
    const LinkPtr link = link_.lock();
    if (!link) return;
    link->cancelled.push_back(self);
    link->connection->cancel(id_);
  }

  void end(const Status& cause) {
    if (!std::exchange(ended_, true)) on_watch_(cause);
  }

 private:
  void on_data(std::string_view data) override {
    if (ended_) return;
    client_.note_contact();
    input_ += data;
    std::string_view rest = input_;
    while (const std::optional<grpc::Prefix> prefix = grpc::read_prefix(rest)) {
      if (prefix->compressed || prefix->message_bytes > kMaxResponseBytes)
        return end({Code::kUnavailable, "a watch response is compressed, or larger than 64 MiB"});
      if (rest.size() - grpc::Prefix::kBytes < prefix->message_bytes) break;
      const Result<WatchResponse> response =
          decode_watch(rest.substr(grpc::Prefix::kBytes, prefix->message_bytes));
      rest.remove_prefix(grpc::Prefix::kBytes + prefix->message_bytes);
      response.ok() ? on_watch_(response) : end(response.status());
      if (ended_) return;
    }
    if (rest.size() < input_.size()) input_ = std::string(rest);
    link_.lock()->connection->consume(id_, data.size());
  }
  void on_drained() override {}

  Client& client_;
  const std::weak_ptr<Link> link_;
  const OnWatch on_watch_;
  std::int32_t id_ = 0;
  std::string input_;
  bool ended_ = false;
};

class Client::WatchHandle final : public Follower {
 public:
  WatchHandle(Client& client, std::shared_ptr<WatchStream> stream)
      : client_(client), stream_(std::move(stream)) {
    if (client_.watches_++ == 0) client_.pulse();
  }
  ~WatchHandle() override {
    stream_->cancel(stream_);
    if (--client_.watches_ == 0) client_.pulse_timer_->cancel();
  }
  WatchHandle(const WatchHandle&) = delete;
  WatchHandle& operator=(const WatchHandle&) = delete;

 private:
  Client& client_;
  const std::shared_ptr<WatchStream> stream_;
};

Client::Client(const Host& host, std::vector<HostPort> members, Credentials credentials,
               std::function<void()> reload_credentials, std::string probe_key)
    : host_(host),
      members_(std::move(members)),
      probe_key_(std::move(probe_key)),
      credentials_(std::move(credentials)),
      reload_credentials_(std::move(reload_credentials)),
      dialer_(host.env),
      setup_timer_(host.env.make_timer()),
      pulse_timer_(host.env.make_timer()) {}

Client::~Client() {
  lifetime_.end();
  // Their callbacks may own objects that refer to this one.
  for (const PendingPtr& call : std::exchange(calls_, {})) call->done = nullptr;
}

void Client::range(const RangeRequest& request, Purpose purpose, Callback<RangeResponse> done) {
  call("/etcdserverpb.KV/Range", encode(request), true, std::move(purpose),
       [done = std::move(done)](const Result<std::string_view>& message) mutable {
         done(message.ok() ? decode_range(*message) : message.status());
       });
}

void Client::txn(const TxnRequest& request, bool writes, Purpose purpose, Callback<TxnResponse> done) {
  call("/etcdserverpb.KV/Txn", request.message(), !writes, std::move(purpose),
       [writes, done = std::move(done)](const Result<std::string_view>& message) mutable {
         if (!message.ok()) return done(message.status());
         Result<TxnResponse> response = decode_txn(*message);
         done(response.ok() || !writes ? std::move(response)
                                       : Status(Code::kUnknownOutcome, response.status().message()));
       });
}

/// A lease from a repeated request has no keys, and expires.
void Client::grant(std::chrono::seconds ttl, Purpose purpose, Callback<LeaseId> done) {
  call("/etcdserverpb.Lease/LeaseGrant", encode_lease_request(static_cast<std::uint64_t>(ttl.count())), true,
       std::move(purpose), [done = std::move(done)](const Result<std::string_view>& message) mutable {
         const Result<LeaseResponse> lease = message.ok() ? decode_lease(*message) : message.status();
         lease.ok() ? done(lease->id) : done(lease.status());
       });
}

void Client::keep_alive(LeaseId lease, Purpose purpose, Callback<Unit> done) {
  call("/etcdserverpb.Lease/LeaseKeepAlive", encode_lease_request(lease), true, std::move(purpose),
       [done = std::move(done)](const Result<std::string_view>& message) mutable {
         const Result<LeaseResponse> kept = message.ok() ? decode_lease(*message) : message.status();
         if (!kept.ok()) return done(kept.status());
         kept->alive ? done(Unit{}) : done(Status(Code::kNotFound, "the etcd lease has expired"));
       });
}

void Client::revoke(LeaseId lease, Callback<Unit> done) {
  call("/etcdserverpb.Lease/LeaseRevoke", encode_lease_request(lease), true, {"revoking a lease"},
       [done = std::move(done)](const Result<std::string_view>& message) mutable {
         message.ok() || message.status().code() == Code::kNotFound ? done(Unit{}) : done(message.status());
       });
}

/// etcd checks permissions after it has consulted the quorum.
void Client::confirm_quorum(Purpose purpose, Callback<Unit> done) {
  range({.span = {probe_key_}, .keys_only = true}, std::move(purpose),
        [done = std::move(done)](const Result<RangeResponse>& response) mutable {
          response.ok() || response.status().code() == Code::kPermissionDenied ? done(Unit{})
                                                                               : done(response.status());
        });
}

FollowerPtr Client::watch(const KeySpan& span, Index from_revision, OnWatch on_watch) {
  const auto stream = std::make_shared<WatchStream>(*this, link_, std::move(on_watch));
  if (!link_ || !link_->ready) {
    host_.env.post([stream] { stream->end({Code::kUnavailable, "the connection has ended"}); });
  } else {
    stream->set_id(link_->connection->ask(
        request_for("/etcdserverpb.Watch/Watch", encode_watch(span, from_revision)),
        [stream](const Result<http2::Response>& response) {
          if (!response.ok()) return stream->end(response.status());
          const Failure failure = classify(grpc::status_of(*response));
          stream->end(failure.effect == Effect::kRefused
                          ? failure.status
                          : Status(Code::kUnavailable, failure.status.message()));
        },
        stream.get()));
  }
  return std::make_unique<WatchHandle>(*this, stream);
}

/// A quiet watch cannot tell a healthy member from one that is paused or cut off.
void Client::pulse() {
  pulse_timer_->start(kPulseInterval, [this] {
    pulse();
    if (!link_ || now() - heard_at_ < kPulseInterval / 2) return;
    confirm_quorum({"checking the member"}, [this, link = std::weak_ptr(link_)](const Result<Unit>& result) {
      if (!result.ok() && link_ && link_ == link.lock()) abandon(result.status());
    });
  });
}

void Client::call(const char* method, std::string message, bool repeatable, Purpose purpose,
                  Callback<std::string_view> done) {
  const Duration timeout = purpose.timeout > Duration::zero() ? purpose.timeout : kDefaultTimeout;
  const Duration deadline = now() + std::min<Duration>(timeout, model::kMaxSessionTtl);
  const auto pending = std::make_shared<Pending>(
      Pending{method, std::move(message), repeatable, std::move(purpose), std::move(done),
              host_.begin_request(), host_.env.make_timer(), deadline});
  calls_.insert(pending);
  dispatch(pending);
}

void Client::dispatch(const PendingPtr& call) {
  call->sent_at.reset();
  if (link_ && !link_->connection->accepts_requests())
    abandon({Code::kUnavailable, "the member closes the connection"});
  if (link_ && link_->ready && !call->purpose.stop.stop_requested()) return send(call);
  arm(call);
  waiting_.push_back(call);
  if (!std::exchange(setting_up_, true)) setup_timer_->start({}, [this] { connect(); });
}

void Client::send(const PendingPtr& call) {
  call->sent_at = now();
  arm(call);
  link_->connection->ask(
      request_for(call->method, call->message),
      [this, call, link = std::weak_ptr(link_), cancelled = std::exchange(link_->cancelled, {})](
          const Result<http2::Response>& response) { on_response(call, link.lock(), response); });
}

void Client::arm(const PendingPtr& call) {
  call->timer->start(std::clamp(call->deadline - now(), Duration::zero(), kStallTimeout),
                     [this, weak = std::weak_ptr(call)] { on_timer(weak.lock()); });
}

void Client::on_timer(const PendingPtr& call) {
  const Duration silence = call->sent_at ? now() - std::max(*call->sent_at, heard_at_) : Duration();
  if (silence >= kStallTimeout || (silence >= kMinStallTimeout && heard_at_ <= *call->sent_at))
    abandon({Code::kDeadlineExceeded, members_[member_].to_string() + " does not respond"});
  if (now() < call->deadline) return arm(call);
  const bool in_doubt = call->sent_at && !call->repeatable;
  finish(call, Status(in_doubt ? Code::kUnknownOutcome : Code::kDeadlineExceeded, "timed out"));
}

void Client::on_response(const PendingPtr& call, const LinkPtr& link,
                         const Result<http2::Response>& response) {
  const auto result = unary_result(response);
  const Failure* const failure = std::get_if<Failure>(&result);
  const bool is_sound =
      failure == nullptr || failure->effect == Effect::kRefused || failure->effect == Effect::kStaleToken;
  if (is_sound) note_contact();
  if (!is_sound && link == link_) abandon(failure->status);
  if (!call->done) return;
  if (failure == nullptr) return finish(call, std::get<std::string_view>(result));

  if (failure->effect == Effect::kStaleToken && !credentials_.user.empty() &&
      !std::exchange(call->logged_in_again, true)) {
    if (link == link_) link_->ready = false;
    return dispatch(call);
  }
  if (is_sound) return finish(call, failure->status);
  if (failure->effect == Effect::kMaybeApplied && !call->repeatable)
    return finish(call, Status(Code::kUnknownOutcome, failure->status.message()));
  retry(call, failure->status);
}

/// Each member gets one attempt, and the first a second one, for a connection that had broken unnoticed.
void Client::retry(const PendingPtr& call, const Status& cause) {
  if (!call->done) return;
  ++call->failures > members_.size() || !is_transient(cause) ? finish(call, cause) : dispatch(call);
}

void Client::finish(const PendingPtr& call, const Result<std::string_view>& result) {
  if (!call->done) return;
  call->timer->cancel();
  calls_.erase(call);
  std::erase(waiting_, call);
  const std::shared_ptr<void> activity = std::move(call->activity);
  std::exchange(call->done,
                nullptr)(result.ok() ? result : in_context("etcd: " + call->purpose.what, result.status()));
}

void Client::connect() {
  if (link_) return link_->ready ? on_ready() : authenticate();
  const HostPort& member = members_[member_];
  opening_.emplace(host_.env, dialer_, credentials_.tls,
                   health::Route{.host = member.host,
                                 .port = member.port,
                                 .tls = credentials_.tls != nullptr,
                                 .tls_server_name = credentials_.server_name,
                                 .protocol = http2::kProtocol},
                   kConnectTimeout,
                   [this](Result<std::unique_ptr<env::Stream>> stream) { on_connected(std::move(stream)); });
}

void Client::on_connected(Result<std::unique_ptr<env::Stream>> stream) {
  opening_.reset();
  if (!stream.ok()) return on_setup_failed({Code::kUnavailable, stream.status().message()});
  member_address_ = (*stream)->remote().address;
  auto connection = http2::ClientConnection::open(
      host_.env,
      std::make_unique<ProgressStream>(*std::move(stream), lifetime_.guard([this] { heard_at_ = now(); })),
      {.max_body_bytes = kMaxResponseBytes, .window_bytes = grpc::kWanWindowBytes});
  if (!connection.ok()) return on_setup_failed(connection.status());
  link_ = std::make_shared<Link>();
  link_->connection = *std::move(connection);
  authenticate();
}

void Client::authenticate() {
  if (credentials_.user.empty()) return on_ready();
  link_->token.clear();
  setup_timer_->start(kStallTimeout, [this] {
    abandon({Code::kDeadlineExceeded, "no response to the login"});
  });
  link_->connection->ask(request_for("/etcdserverpb.Auth/Authenticate",
                                     encode_authenticate(credentials_.user, credentials_.password)),
                         [this](const Result<http2::Response>& response) { on_authenticated(response); });
}

void Client::on_authenticated(const Result<http2::Response>& response) {
  setup_timer_->cancel();
  if (!link_) {  // abandon() has moved on to the next member
    setting_up_ = false;
    for (const PendingPtr& call : std::exchange(waiting_, {}))
      retry(call, {Code::kUnavailable, "the login got no response"});
    return;
  }
  const auto result = unary_result(response);
  const Failure* const failure = std::get_if<Failure>(&result);
  // As in etcd's own client, a user does no harm before authentication is enabled.
  if (failure != nullptr && failure->status.message().ends_with("authentication is not enabled"))
    return on_ready();
  const Result<std::string_view> token =
      failure != nullptr ? failure->status : decode_token(std::get<std::string_view>(result));
  if (!token.ok()) return on_setup_failed(in_context("logging in as " + credentials_.user, token.status()));
  link_->token = *token;
  on_ready();
}

void Client::on_ready() {
  setting_up_ = false;
  link_->ready = true;
  for (const PendingPtr& call : std::exchange(waiting_, {})) {
    call->purpose.stop.stop_requested() ? finish(call, Status(Code::kCancelled, "cancelled"))
                                        : dispatch(call);
  }
}

void Client::on_setup_failed(const Status& cause) {
  setting_up_ = false;
  if (cause.code() == Code::kUnauthenticated || concerns_certificate(cause)) reload_credentials_();
  link_ ? abandon(cause) : void(member_ = (member_ + 1) % members_.size());
  for (const PendingPtr& call : std::exchange(waiting_, {})) retry(call, cause);
}

void Client::abandon(const Status& cause) {
  if (!link_) return;
  member_ = (member_ + 1) % members_.size();
  link_->connection->fail(cause);
  retired_.push_back(link_);
  host_.env.post(lifetime_.guard([this, link = std::weak_ptr(link_)] { std::erase(retired_, link.lock()); }));
  link_.reset();
}

http2::Request Client::request_for(const char* method, std::string_view message) const {
  grpc::CallOptions options{.authority = members_[member_].to_string(),
                            .path = method,
                            .secure = credentials_.tls != nullptr,
                            .metadata = {{"hasleader", "true"}}};
  if (!link_->token.empty()) options.metadata.push_back({"token", link_->token});
  http2::Request request = grpc::request_for(options);
  request.body = grpc::frame(message);
  return request;
}

void Client::note_contact() {
  heard_at_ = now();
  heard_wall_ = host_.env.clock().wall();
}

}  // namespace discovery::backends::etcd
