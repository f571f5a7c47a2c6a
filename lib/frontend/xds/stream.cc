#include "lib/frontend/xds/stream.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/audit/entry.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/frontend/envoy/json.h"
#include "lib/frontend/xds/delta_state.h"
#include "lib/frontend/xds/sotw_state.h"
#include "lib/model/acl/identity.h"
#include "lib/model/acl/share.h"

namespace discovery::xds {
namespace {

constexpr Duration kCheckInterval = std::chrono::seconds(30);
constexpr Duration kCheckRetryDelay = std::chrono::seconds(1);
constexpr Duration kFirstRequestTimeout = std::chrono::seconds(10);
constexpr base::Backoff kContainmentBackoff{std::chrono::seconds(2), kCheckInterval};
/// How long a refused caller has to say what it holds.
constexpr Duration kDenialNotice = std::chrono::milliseconds(250);
/// How long a denial must last before listeners are withdrawn, and then how long the client has to confirm.
constexpr Duration kDenialGrace = std::chrono::seconds(2), kWithdrawalTimeout = std::chrono::seconds(5);
/// How long a warming cluster may hold back intentions.
constexpr Duration kWarmingTimeout = std::chrono::seconds(5);
constexpr std::size_t kMaxNodeFieldBytes = 4096;

std::unique_ptr<AdsState> make_state(Protocol protocol) {
  if (protocol == Protocol::kDelta) return std::make_unique<DeltaState>();
  return std::make_unique<SotwState>();
}

}  // namespace

Stream::Stream(StreamContext& context, grpc::ServerCall& call, Protocol protocol)
    : context_(context),
      call_(call),
      protocol_(protocol),
      state_(make_state(protocol)),
      opened_at_(context.env.clock().monotonic()),
      timer_(context.env.make_timer()) {
  ++context_.streams;
  offer_token(call.metadata("x-consul-token"));
  schedule_check(kFirstRequestTimeout);
}

Stream::~Stream() {
  set_causes({});
  --context_.streams;
  if (!token_.empty()) --context_.streams_with_token;
}

void Stream::offer_token(std::string_view token) {
  if (!token_.empty() || token.empty()) return;
  token_ = token;
  ++context_.streams_with_token;
}

void Stream::on_message(std::string_view message) {
  const Result<Request> request = decode_request(protocol_, message);
  if (!request.ok()) return fail(request.status());
  asked_ = true;
  if (!node_id_ && request->node) read_node(*request->node);
  on_request(*request);
  if (closed_) return;
  if (const Status status = state_->on_request(*request); !status.ok()) return fail(status);
  call_.set_retained_bytes(state_->bytes() + watch_bytes());
  check_token();
}

void Stream::on_half_close() { close(grpc::StatusCode::kOk, {}); }

void Stream::read_node(std::string_view message) {
  const Result<Node> node = decode_node(message);
  if (!node.ok()) return fail(node.status());
  if (std::max({node->id.size(), node->token.size(), node->node_name.size()}) > kMaxNodeFieldBytes)
    return fail(invalid_argument("the node's ID, name or token is too long (limit " +
                                 std::to_string(kMaxNodeFieldBytes) + " bytes)"));
  node_id_ = node->id;
  on_node(*node);
}

void Stream::require_service(const std::string& service) {
  if (std::exchange(service_, service) != service) {
    snapshot_ = nullptr;
    building_.reset();
    resources_ = {};
    state_->set_resources({});
  }
  check_token();
}

void Stream::set_snapshot(const proxycfg::SnapshotPtr& snapshot) {
  snapshot_ = snapshot;
  check_token();
}

void Stream::check_token() {
  if (closed_ || std::exchange(checking_, true)) return;
  model::Read read;
  read.call.token = token_;
  context_.backend.query(model::GetIdentity{}, std::move(read))
      .then(lifetime_.guard([this](const Result<model::Answer>& answer) { on_identity(answer); }));
  if (checking_) call_.set_paused(true);
}

void Stream::on_identity(const Result<model::Answer>& answer) {
  checking_ = false;
  call_.set_paused(false);
  if (closed_) return;
  Status verdict = answer.status();
  bool definite = acl::is_denial(verdict);
  const acl::IdentityPtr caller = answer.ok() ? model::identity_in(*answer) : nullptr;
  if (caller && service_) {
    verdict = caller->require(acl::Resource::kService, acl::Access::kWrite, *service_);
    definite = caller->accessor != acl::kDownPolicyAccessor;
  }
  // While the servers are unreachable, the stream stays open and gets nothing.
  if (!verdict.ok()) return definite ? on_denial(verdict) : schedule_check(kCheckRetryDelay);
  denied_at_.reset();
  if (!node_id_) return;
  if (service_ || acl::share_for(caller) == acl::Share::kWhole) call_.set_authorized();
  if (service_ && !std::exchange(recorded_, true)) record({});
  if (caller && !permissions_)
    permissions_.emplace(context_.backend, token_,
                         [this](const Result<acl::IdentityPtr>&) { check_token(); });
  watch();
  if (snapshot_ && !building_ && call_.writable()) build_resources();
  // A new Envoy would report itself ready with an empty configuration.
  const bool silent = resources_.denied() && !state_->holds(kListeners) && !state_->holds(kClusters);
  const ResourceSet& offered = containment_.offer(resources_.current(), *state_, context_.cache);
  send_due(silent ? ResourceSet() : offered);
  schedule_retry();
  report_outcome();
}

/// A proxy's configuration has the private key of its service.
void Stream::record(const Status& result) const {
  const audit::Origin origin{context_.audit, "grpc", call_.remote_address(), call_.path()};
  if (const auto entry = audit::begin(origin, {.token = token_}, {"xds.stream", node_id_.value_or("")}))
    entry->finish(result);
}

void Stream::on_denial(const Status& denial) {
  const Duration now = context_.env.clock().monotonic();
  if (!denied_at_) record(denial);
  if (!denied_at_) denied_at_ = now;
  const Duration elapsed = now - *denied_at_;
  const bool may_hold_listeners = state_->holds(kListeners) || state_->holds(kClusters);
  if (!asked_ && elapsed < kDenialNotice) return schedule_check(kDenialNotice - elapsed);
  if (protocol_ != Protocol::kDelta || !may_hold_listeners || elapsed >= kDenialGrace + kWithdrawalTimeout)
    return fail(denial);
  schedule_check(kCheckRetryDelay);
  if (elapsed < kDenialGrace) return;
  ResourceSet nothing;
  nothing.fill(std::make_shared<const ResourceMap>());
  send_due(nothing);
}

void Stream::send_due(const ResourceSet& resources) {
  state_->set_resources(resources);
  while (call_.writable()) {
    const std::optional<Response> response = state_->next_response();
    if (!response) break;
    call_.send(encode_response(protocol_, *response));
  }
  limit_warming();
}

void Stream::limit_warming() {
  if (!state_->waits_for_clusters()) {
    warming_timer_.reset();
    warming_overdue_ = false;
    return;
  }
  if (warming_overdue_) state_->stop_waiting();
  if (warming_timer_) return;
  warming_timer_ = context_.env.make_timer();
  warming_timer_->start(kWarmingTimeout, [this] {
    warming_overdue_ = true;
    state_->stop_waiting();
    context_.env.post(lifetime_.guard([this] { check_token(); }));
  });
}

void Stream::schedule_check(Duration delay) {
  timer_->start(delay, [this] {
    if (!node_id_ && !denied_at_ && context_.env.clock().monotonic() - *opened_at_ >= kFirstRequestTimeout)
      return close(grpc::StatusCode::kDeadlineExceeded,
                   "timed out waiting for a request that identifies the node");
    schedule_check(node_id_ ? kCheckInterval : kCheckRetryDelay);
    check_token();
  });
}

void Stream::schedule_retry() {
  if (containment_.empty()) {
    retry_timer_.reset();
    retries_ = 0;
    retry_due_ = false;
  }
  if (containment_.empty() || std::exchange(retry_due_, true)) return;
  if (!retry_timer_) retry_timer_ = context_.env.make_timer();
  retry_timer_->start(kContainmentBackoff.delay(retries_++), [this] {
    retry_due_ = false;
    containment_.retry();
    context_.env.post(lifetime_.guard([this] { check_token(); }));
  });
}

/// On the least busy loop. Snapshots that arrive meanwhile coalesce.
void Stream::build_resources() {
  const env::Dealer::Seat loop = context_.builders.assign();
  auto finish = building_.emplace().guard([this, later = !loop->is_main()](ProxyResources built) {
    building_.reset();
    resources_ = std::move(built);
    if (opened_at_ && !resources_.denied()) {
      context_.metrics.add_since(context_.metrics.series(metrics::Kind::kSample, "xds.server.streamStart"),
                                 *std::exchange(opened_at_, std::nullopt));
    }
    if (later) check_token();
  });
  loop->send([loop, finish, &cache = context_.cache, built = resources_,
              snapshot = std::exchange(snapshot_, nullptr)]() mutable {
    built.update(snapshot, cache);
    loop->send_to_main([finish, built = std::move(built)]() mutable { finish(std::move(built)); });
  });
}

void Stream::report_outcome() {
  proxycfg::Outcome outcome{resources_.failures(), resources_.warnings()};
  std::array<bool, kCauseNames.size()> causes{};
  causes[resources_.denied() ? kDenied : kBadSetting] = !outcome.problems.empty();
  const auto add = [&](Cause cause, std::string problem) {
    causes[cause] = true;
    outcome.problems.push_back(std::move(problem));
  };
  for (std::string& problem : containment_.problems()) add(kRejected, std::move(problem));
  for (const ResourceType type : kTypes) {
    if (const std::string_view reason = state_->rejection(type); !reason.empty())
      add(kRejected, envoy::concat({"the ", kTypeNames[type], " update is rejected: ", reason}));
  }
  if (warming_overdue_)
    add(kUnreadable, "a cluster is still warming; check its name lookup, health checks or EDS server");
  if (const auto& endpoints = resources_.current()[kEndpoints]) {
    for (const auto& [name, resource] : *endpoints) {
      if (resource->provisional)
        add(kUnreadable, envoy::concat({"the instances of ", name, " cannot be read"}));
      if (!resource->warning.empty()) outcome.warnings.push_back(resource->warning);
    }
  }
  if (outcome == reported_) return;
  const auto log_new = [this](Level level, std::string_view what, const auto& now, const auto& before) {
    for (const std::string& line : now) {
      if (std::find(before.begin(), before.end(), line) == before.end()) log(level, what, line);
    }
  };
  log_new(Level::kError, "A part of the proxy's configuration is not in effect", outcome.problems,
          reported_.problems);
  log_new(Level::kWarn, "A proxy setting is not applied", outcome.warnings, reported_.warnings);
  set_causes(causes);
  reported_ = std::move(outcome);
  report(reported_);
}

void Stream::set_causes(const std::array<bool, kCauseNames.size()>& causes) {
  for (std::size_t cause = 0; cause < causes.size(); ++cause) {
    if (std::exchange(causes_[cause], causes[cause])) --context_.degraded[cause];
    if (causes[cause]) ++context_.degraded[cause];
  }
}

void Stream::fail(const Status& status) {
  if (!closed_ && !denied_at_ && acl::is_denial(status)) record(status);
  switch (status.code()) {
    case Code::kUnauthenticated:
      return close(grpc::StatusCode::kUnauthenticated, "unauthenticated: " + status.message());
    case Code::kPermissionDenied:
      return close(grpc::StatusCode::kPermissionDenied, status.message());
    case Code::kResourceExhausted:
      return close(grpc::StatusCode::kResourceExhausted, status.message());
    default:
      return close(grpc::StatusCode::kInvalidArgument, status.message());
  }
}

void Stream::close(grpc::StatusCode code, std::string_view message) {
  if (std::exchange(closed_, true)) return;
  if (code != grpc::StatusCode::kOk) log(Level::kWarn, "Closing an xDS stream", message);
  call_.finish(code, message);
}

void Stream::log(Level level, std::string_view what, std::string_view cause) const {
  env::log_event(context_.env.log(), level, "agent.envoy.xds", what,
                 {{"service_id", node_id_.value_or("")}, {"error", cause}});
}

}  // namespace discovery::xds
