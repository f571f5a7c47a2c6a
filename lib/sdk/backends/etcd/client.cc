#include "lib/sdk/backends/etcd/client.h"

#include <algorithm>
#include <utility>

namespace discovery::backends::etcd {
namespace {

constexpr Duration kDefaultTimeout = std::chrono::seconds(20);
constexpr Duration kConnectTimeout = std::chrono::seconds(3);
/// A member that sends nothing for this long after a request is abandoned.
constexpr Duration kStallTimeout = std::chrono::seconds(5);
/// The same for a renewal with a shorter timeout, whose successor must go elsewhere.
constexpr Duration kMinStallTimeout = std::chrono::milliseconds(900);
constexpr Duration kPulseInterval = std::chrono::seconds(5);
/// More would only queue inside etcd, ahead of everybody's renewals.
constexpr std::size_t kMaxCallsInFlight = 128, kMaxBytesInFlight = std::size_t{4} << 20;
/// For one request. Each change of a user or role invalidates all JWT tokens.
constexpr int kMaxLogins = 16;

constexpr std::string_view kRangeMethod = "/etcdserverpb.KV/Range";
constexpr std::string_view kWatchMethod = "/etcdserverpb.Watch/Watch";
constexpr std::string_view kKeepAliveMethod = "/etcdserverpb.Lease/LeaseKeepAlive";

/// A read of this size is more than HTTP/2's own frames, which even a stalled member sends.
constexpr std::size_t kProgressBytes = 1000;

/// Reports the size of each read.
class ProgressStream final : public env::Stream {
 public:
  ProgressStream(std::unique_ptr<env::Stream> stream, std::function<void(std::size_t)> on_progress)
      : stream_(std::move(stream)), on_progress_(std::move(on_progress)) {}

  void read_some(std::span<char> buffer, ReadDone done) override {
    stream_->read_some(
        buffer, [on_progress = on_progress_, done = std::move(done)](Result<std::size_t> size) mutable {
          if (size.ok()) on_progress(*size);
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
  const std::unique_ptr<env::Stream> stream_;
  const std::function<void(std::size_t)> on_progress_;
};

}  // namespace

/// A connection, from the lookup of its address on. Owned by the client while it is current, and by its
/// calls.
struct Client::Link {
  std::size_t member = 0;
  std::string name;
  std::string address;
  std::shared_ptr<const tls::Context> tls;
  Duration heard_at{};
  bool has_spoken = false;
  bool is_ready = false;             // false during the setup, and during a later login
  std::size_t calls = 0, bytes = 0;  // in flight
  std::unique_ptr<health::Dialer::Attempt> lookup;
  std::optional<health::Opening> opening;
  std::unique_ptr<http2::ClientConnection> connection;
  std::optional<Rpc> greeting;

  Status silence() const {
    return base::failure(Code::kDeadlineExceeded, base::Reason::kNoResponse, name + " does not respond");
  }
};

struct Client::Pending {
  std::uint64_t number = 0;
  std::string_view method;
  std::string message;
  bool repeatable = false;
  Purpose purpose;
  Callback<std::string_view> done;  // empty once it is finished
  std::shared_ptr<void> activity;
  std::unique_ptr<env::Timer> timer;
  Duration deadline{};
  std::size_t failures = 0;
  int logins = 0;

  // While it is with a member.
  LinkPtr link{};
  std::unique_ptr<Rpc> rpc{};
  Duration sent_at{};
  std::uint64_t login = 0;

  std::pair<bool, std::uint64_t> rank() const { return {purpose.work != Work::kRenewal, number}; }

  void detach() {
    if (!link) return;
    rpc.reset();
    --link->calls;
    link->bytes -= message.size();
    link.reset();
  }
};

Client::Client(const Host& host, Cluster& cluster, StalledWrites stalled_writes)
    : host_(host),
      cluster_(cluster),
      stalled_writes_(stalled_writes),
      dialer_(host.env),
      watches_([this] { note_contact(*link_); }),
      audit_(*this, watches_),
      setup_timer_(host.env.make_timer()),
      pulse_timer_(host.env.make_timer()) {}

Client::~Client() {
  lifetime_.end();
  // Their callbacks may own objects that refer to this one.
  for (const auto& [number, call] : std::exchange(calls_, {})) call->done = nullptr;
}

void Client::range(const RangeRequest& request, Purpose purpose, Callback<RangeResponse> done) {
  call(kRangeMethod, encode(request), true, std::move(purpose),
       [this, watched = request.serializable ? 0 : watches_.revision(),
        done = std::move(done)](const Result<std::string_view>& message) mutable {
         Result<RangeResponse> response = message.ok() ? decode_range(*message) : message.status();
         if (response.ok()) check_history(response->revision, watched);
         done(std::move(response));
       });
}

void Client::txn(const TxnRequest& request, bool writes, Purpose purpose, Callback<TxnResponse> done) {
  call("/etcdserverpb.KV/Txn", request.message(), !writes, std::move(purpose),
       [this, writes, watched = watches_.revision(),
        done = std::move(done)](const Result<std::string_view>& message) mutable {
         if (!message.ok()) return done(message.status());
         Result<TxnResponse> response = decode_txn(*message);
         if (response.ok()) check_history(response->revision, watched);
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
  call(kKeepAliveMethod, encode_lease_request(lease), true, std::move(purpose),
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
  range({.span = {cluster_.probe_key}, .keys_only = true}, std::move(purpose),
        [done = std::move(done)](const Result<RangeResponse>& response) mutable {
          response.ok() || response.status().code() == Code::kPermissionDenied ? done(Unit{})
                                                                               : done(response.status());
        });
}

FollowerPtr Client::watch(WatchPosition from, OnWatch on_watch) {
  if (!link_ || !link_->is_ready) return nullptr;
  // etcd authorizes each new watch with the token that its stream began with.
  if (std::exchange(watch_login_, logins_) != logins_ || !watches_.is_open())
    watches_.open(*link_->connection, request_for(kWatchMethod, {}, true));
  if (watches_.empty()) pulse();
  audit_.start();
  return watches_.add(std::move(from), std::move(on_watch));
}

/// A quiet watch cannot tell a healthy member from one that is paused or cut off.
void Client::pulse() {
  pulse_timer_->start(kPulseInterval, [this] {
    if (watches_.empty()) return;
    pulse();
    if (now() - link_->heard_at >= kPulseInterval / 2) probe();
  });
}

/// The result is not needed: as with any request, a stall or a missing leader ends the connection.
void Client::probe() {
  if (std::exchange(probing_, true)) return;
  confirm_quorum({.what = "checking the member", .work = Work::kRenewal},
                 [this](const Result<Unit>&) { probing_ = false; });
}

void Client::call(std::string_view method, std::string message, bool repeatable, Purpose purpose,
                  Callback<std::string_view> done) {
  const Duration timeout = purpose.timeout > Duration::zero() ? purpose.timeout : kDefaultTimeout;
  const Duration deadline = now() + std::min<Duration>(timeout, model::kMaxSessionTtl);
  std::shared_ptr<void> activity = purpose.work == Work::kChange ? host_.begin_request() : nullptr;
  const auto pending = std::make_shared<Pending>(
      Pending{++last_call_, method, std::move(message), repeatable, std::move(purpose), std::move(done),
              std::move(activity), host_.env.make_timer(), deadline});
  calls_.emplace(pending->number, pending);
  enqueue(pending);
}

void Client::enqueue(const PendingPtr& call) {
  call->detach();
  arm(call);
  queued_.emplace(call->rank(), call);
  send_queued();
}

/// Runs no callback.
void Client::send_queued() {
  if (queued_.empty()) return;
  if (!link_) return connect();
  if (!link_->is_ready) return;
  if (!link_->connection->accepts_requests()) {
    return host_.env.post(lifetime_.guard([this, link = std::weak_ptr(link_)] {
      leave(link.lock(), {Code::kUnavailable, "the member closes the connection"});
    }));
  }
  while (!queued_.empty() && has_room(*queued_.begin()->second)) {
    const PendingPtr call = std::move(queued_.extract(queued_.begin()).mapped());
    if (call->purpose.stop.stop_requested()) call->deadline = now();
    now() < call->deadline ? send(call) : arm(call);
  }
}

/// One stream is reserved for the watches, and one for renewals.
bool Client::has_room(const Pending& call) const {
  const std::size_t calls = link_->calls, limit = link_->connection->stream_limit();
  if (calls == 0) return true;
  if (call.purpose.work == Work::kRenewal) return calls + 1 < limit;
  return calls + 2 < limit && calls < kMaxCallsInFlight && link_->bytes < kMaxBytesInFlight;
}

void Client::send(const PendingPtr& call) {
  call->link = link_;
  call->sent_at = now();
  call->login = logins_;
  ++link_->calls;
  link_->bytes += call->message.size();
  arm(call);
  // The gRPC proxy cancels a keep-alive whose request stream ends before the response.
  call->rpc = std::make_unique<Rpc>(
      *link_->connection, request_for(call->method, call->message, call->purpose.needs_leader),
      call->method == kKeepAliveMethod ? Rpc::Kind::kStreaming : Rpc::Kind::kUnary,
      [this, weak = std::weak_ptr(call)](std::string_view message) { on_message(weak.lock(), message); },
      [this, weak = std::weak_ptr(call)](const Failure& failure) { on_failure(weak.lock(), failure); });
}

void Client::arm(const PendingPtr& call) {
  call->timer->start(std::clamp(call->deadline - now(), Duration::zero(), kStallTimeout),
                     [this, weak = std::weak_ptr(call)] { on_timer(weak.lock()); });
}

void Client::on_timer(const PendingPtr& call) {
  if (now() >= call->deadline) return on_timeout(call);
  arm(call);
  if (!call->link || now() - std::max(call->sent_at, call->link->heard_at) < kStallTimeout) return;
  const Status cause = call->link->silence();
  if (!call->repeatable && stalled_writes_ == StalledWrites::kAwait) return leave(call->link, cause);
  on_failure(call, {Effect::kMaybeApplied, cause});
}

/// A program's timeout says nothing about the member, so it only starts a probe.
void Client::on_timeout(const PendingPtr& call) {
  const bool is_renewal = call->purpose.work == Work::kRenewal;
  if (!call->link) {
    if (call->failures > 0 && link_ && !link_->is_ready) host_.report_connection(link_->silence());
    if (is_renewal && link_ && !link_->has_spoken && address_count() > 1 &&
        now() - link_->heard_at >= kMinStallTimeout)
      leave(link_, link_->silence());
    return finish(call, call->purpose.stop.stop_requested() ? Status(Code::kCancelled, "cancelled")
                                                            : Status(Code::kDeadlineExceeded, "timed out"));
  }
  if (call->link == link_ && link_->heard_at <= call->sent_at)
    is_renewal&& now() - call->sent_at >= kMinStallTimeout ? leave(link_, link_->silence()) : probe();
  finish(call, base::failure(call->repeatable ? Code::kDeadlineExceeded : Code::kUnknownOutcome,
                             base::Reason::kNoResponse, "timed out"));
}

void Client::on_message(const PendingPtr& call, std::string_view message) {
  if (Status status = check_cluster(*call->link, message); !status.ok())
    return on_failure(call, {Effect::kMaybeApplied, std::move(status)});
  note_contact(*call->link);
  causes_.note_success();
  finish(call, message);
}

void Client::on_failure(const PendingPtr& call, const Failure& failure) {
  const Status& cause = failure.status;
  if (failure.effect == Effect::kWrongMember || failure.effect == Effect::kMaybeApplied) {
    leave(call->link, cause);
    const bool in_doubt = failure.effect == Effect::kMaybeApplied && !call->repeatable;
    return in_doubt ? finish(call, with_code(Code::kUnknownOutcome, cause)) : retry(call, cause);
  }
  note_contact(*call->link);
  const bool has_user = !cluster_.credentials.user.empty();
  if (failure.effect == Effect::kStaleToken && has_user && ++call->logins <= kMaxLogins) {
    needs_login_ = needs_login_ || call->login == logins_;
    if (needs_login_ && link_ && link_->is_ready) begin_greeting();
    return enqueue(call);
  }
  // Without a login, the certificate names the user, and a new one may have the permission.
  if (cause.code() == Code::kPermissionDenied && !has_user) {
    cluster_.refresh_credentials();
    if (call->link->tls != cluster_.credentials.tls) {
      leave(call->link, {Code::kUnavailable, "the certificate has changed"});
      return enqueue(call);
    }
  }
  finish(call, cause);
}

/// Each address gets one attempt, and the first a second one, for a connection that had broken unnoticed.
void Client::retry(const PendingPtr& call, const Status& cause) {
  if (!call->done) return;
  if (++call->failures <= address_count() && base::is_outage(cause)) return enqueue(call);
  host_.report_connection(cause);
  finish(call, cause);
}

void Client::finish(const PendingPtr& call, const Result<std::string_view>& result) {
  if (!call->done) return;
  call->timer->cancel();
  call->detach();
  calls_.erase(call->number);
  queued_.erase(call->rank());
  const std::shared_ptr<void> activity = std::move(call->activity);
  std::exchange(call->done,
                nullptr)(result.ok() ? result : in_context("etcd: " + call->purpose.what, result.status()));
  send_queued();
}

void Client::connect() {
  link_ = std::make_shared<Link>();
  link_->member = next_member_.value_or(cluster_.preferred);
  link_->heard_at = now();
  const HostPort& name = cluster_.members[link_->member].name;
  link_->name = name.to_string();
  link_->lookup =
      dialer_.find(name.host, kConnectTimeout, [this](const Result<health::Dialer::Addresses>& addresses) {
        setup_timer_->start({}, [this, addresses] { dial(addresses); });
      });
}

void Client::dial(const Result<health::Dialer::Addresses>& addresses) {
  if (!addresses.ok()) return leave(link_, with_code(Code::kUnavailable, addresses.status()));
  cluster_.addresses_per_member = std::max(cluster_.addresses_per_member, addresses->size());
  cluster_.refresh_credentials();
  const Cluster::Member& member = cluster_.members[link_->member];
  const std::string& server_name = cluster_.credentials.server_name;
  link_->address = member.addresses.choose(*addresses);
  link_->tls = cluster_.credentials.tls;
  link_->opening.emplace(
      host_.env, dialer_, link_->tls,
      health::Route{.host = link_->address,
                    .port = member.name.port,
                    .tls = link_->tls != nullptr,
                    .tls_server_name = server_name.empty() ? member.name.host : server_name,
                    .protocol = http2::kProtocol},
      kConnectTimeout,
      [this](Result<std::unique_ptr<env::Stream>> stream) { on_connected(std::move(stream)); });
}

void Client::on_connected(Result<std::unique_ptr<env::Stream>> stream) {
  link_->opening.reset();
  if (base::is_tls_failure(stream.status())) cluster_.loaded_versions.reset();
  if (!stream.ok()) return leave(link_, with_code(Code::kUnavailable, stream.status()));
  const auto on_read = [this, weak = std::weak_ptr(link_)](std::size_t size) {
    const LinkPtr link = weak.lock();
    if (!link) return;
    link->has_spoken = true;
    if (size >= kProgressBytes) link->heard_at = now();
  };
  auto connection = http2::ClientConnection::open(
      host_.env, std::make_unique<ProgressStream>(*std::move(stream), on_read),
      {.max_body_bytes = kMaxResponseBytes, .window_bytes = grpc::kWanWindowBytes});
  if (!connection.ok()) return leave(link_, connection.status());
  link_->connection = *std::move(connection);
  begin_greeting();
}

void Client::begin_greeting() {
  link_->is_ready = false;
  setup_timer_->start(kStallTimeout, [this] {
    // A restored cluster holds a request until it reaches the index in the token.
    needs_login_ = needs_login_ || link_->has_spoken;
    leave(link_, link_->silence());
  });
  greet();
}

/// A login or a read precedes all other requests. Its response shows that the member runs, that it accepts
/// our certificate (which TLS 1.3 says only after the handshake), its cluster, and its stream limit.
void Client::greet() {
  const Credentials& credentials = cluster_.credentials;
  const bool logs_in = needs_login_ && !credentials.user.empty();
  if (logs_in) {
    token_.clear();
    cluster_.refresh_credentials();
  }
  const auto on_message = [this, logs_in](std::string_view message) {
    if (const Status status = check_cluster(*link_, message); !status.ok()) return leave(link_, status);
    if (!logs_in) return on_ready();
    const Result<std::string_view> token = decode_token(message);
    if (!token.ok()) return leave(link_, token.status());
    token_ = *token;
    needs_login_ = false;
    ++logins_;
    on_ready();
  };
  link_->greeting.emplace(
      *link_->connection,
      logs_in ? request_for("/etcdserverpb.Auth/Authenticate",
                            encode_authenticate(credentials.user, credentials.password), true)
              : request_for(kRangeMethod,
                            encode({.span = {cluster_.probe_key}, .serializable = true, .keys_only = true}),
                            false),
      Rpc::Kind::kUnary, on_message,
      [this, logs_in](const Failure& failure) { on_greeting_failed(logs_in, failure); });
}

void Client::on_greeting_failed(bool was_login, const Failure& failure) {
  const std::string& user = cluster_.credentials.user;
  // As in etcd's own client, a user does no harm before authentication is enabled.
  const bool is_open = was_login && base::reason_of(failure.status) == base::Reason::kAclsDisabled;
  if (is_open || (failure.effect == Effect::kStaleToken && !user.empty())) {
    needs_login_ = !is_open;
    return greet();
  }
  if (was_login) return leave(link_, in_context("logging in as " + user, failure.status));
  failure.effect == Effect::kRefused ? on_ready() : leave(link_, failure.status);
}

void Client::on_ready() {
  setup_timer_->cancel();
  link_->is_ready = true;
  cluster_.preferred = link_->member;
  member_address_ = link_->address;
  send_queued();
}

void Client::leave(LinkPtr link, const Status& cause) {  // NOLINT(performance-*): it may be link_ itself
  if (!link || link != link_) return;
  link_.reset();
  setup_timer_->cancel();
  link->greeting.reset();
  cluster_.members[link->member].addresses.note_failure(link->address);
  next_member_ = (link->member + 1) % cluster_.members.size();
  watches_.fail(cause);
  if (link->is_ready) return send_queued();
  // A call returns only the last address's failure.
  if (address_count() > 1 && causes_.note_failure(cause))
    host_.env.log().write(Level::kWarn, "etcd", in_context("cannot use " + link->name, cause).message());
  for (const auto& [rank, call] : std::exchange(queued_, {})) retry(call, cause);
}

/// A restore or a rebuild changes the ID, so the agent follows once most hosts of the URL agree.
Status Client::check_cluster(const Link& link, std::string_view message) {
  const std::uint64_t id = decode_cluster_id(message);
  if (id == 0) return {};
  cluster_.members[link.member].cluster_id = id;
  if (cluster_.id == 0) cluster_.id = id;
  if (cluster_.id == id) return {};
  const std::string change = link.name + " belongs to another cluster: its ID is " + lease_text(id) +
                             ", not " + lease_text(cluster_.id);
  if (2 * std::ranges::count(cluster_.members, id, &Cluster::Member::cluster_id) <=
      std::ssize(cluster_.members))
    return {Code::kUnavailable, change};
  cluster_.id = id;
  host_.env.log().write(Level::kWarn, "etcd",
                        change + "; using it from now on, so indexes and fences may fall");
  return {};
}

/// A proxy keeps watches open while etcd is restored, and they then wait for revisions of the old history.
/// `watched` is their revision from before the request whose response has `current`.
void Client::check_history(Index current, Index watched) {
  if (std::exchange(watch_cluster_, cluster_.id) != cluster_.id ||
      current < std::min(watched, watches_.revision()))
    watches_.fail({Code::kUnavailable, "the cluster was restored or replaced"});
}

http2::Request Client::request_for(std::string_view method, std::string_view message,
                                   bool needs_leader) const {
  grpc::CallOptions options{
      .authority = link_->name, .path = std::string(method), .secure = link_->tls != nullptr};
  if (needs_leader) options.metadata.push_back({"hasleader", "true"});
  if (!token_.empty()) options.metadata.push_back({"token", token_});
  http2::Request request = grpc::request_for(options);
  if (method != kWatchMethod) request.body = grpc::frame(message);
  return request;
}

void Client::note_contact(Link& link) {
  link.heard_at = now();
  heard_wall_ = host_.env.clock().wall();
  host_.report_connection({});
}

}  // namespace discovery::backends::etcd
