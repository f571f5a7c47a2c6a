#include "lib/frontend/xds/stream.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/foundation/env/log_tap.h"
#include "lib/frontend/xds/delta_state.h"
#include "lib/frontend/xds/sotw_state.h"
#include "lib/model/acl/identity.h"

namespace discovery::xds {
namespace {

constexpr Duration kCheckInterval = std::chrono::seconds(30);
constexpr Duration kCheckRetryDelay = std::chrono::seconds(1);
constexpr std::size_t kMaxNodeFieldBytes = 4096;
/// The accessor of the identity that `acl.down_policy` substitutes for a token that cannot be resolved.
constexpr std::string_view kDownPolicyAccessor = "primary-dc-down";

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
  schedule_check(kCheckInterval);
}

Stream::~Stream() {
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
    return fail(invalid_argument("the node's ID, name or token is too long"));
  node_id_ = node->id;
  on_node(*node);
}

void Stream::require_service(const std::string& service) {
  if (std::exchange(service_, service) != service) {
    snapshot_ = nullptr;
    building_.reset();
    resources_ = {};
    build_status_ = {};
    state_->set_resources({});
  }
  reported_.reset();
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
  bool definite = verdict.code() == Code::kUnauthenticated || verdict.code() == Code::kPermissionDenied;
  if (answer.ok() && service_) {
    for (const acl::IdentityPtr& caller :
         std::get<model::Identities>(answer->value())) {  // none without ACLs
      verdict = caller->require(acl::Resource::kService, acl::Access::kWrite, *service_);
      definite = caller->accessor != kDownPolicyAccessor;
    }
  }
  // While the servers are unreachable, the stream stays open and gets nothing.
  if (!verdict.ok()) return definite ? fail(verdict) : schedule_check(kCheckRetryDelay);
  if (!node_id_) return;
  watch();
  if (snapshot_ && !building_ && call_.writable()) build_resources();
  report_outcome();
  while (call_.writable()) {
    const std::optional<Response> response = state_->next_response();
    if (!response) break;
    call_.send(encode_response(protocol_, *response));
  }
}

void Stream::schedule_check(Duration delay) {
  timer_->start(delay, [this] {
    schedule_check(kCheckInterval);
    state_->retry_rejected();
    check_token();
  });
}

/// On the least busy loop. Snapshots that arrive meanwhile coalesce.
void Stream::build_resources() {
  const env::Dealer::Seat loop = context_.builders.assign();
  auto finish =
      building_.emplace().guard([this, later = !loop->is_main()](ProxyResources built, Status status) {
        building_.reset();
        use_resources(std::move(built), std::move(status));
        if (later) check_token();
      });
  loop->send([loop, finish, &cache = context_.cache, built = resources_,
              snapshot = std::exchange(snapshot_, nullptr)]() mutable {
    Status status = built.update(snapshot, cache);
    loop->send_to_main([finish, built = std::move(built), status = std::move(status)]() mutable {
      finish(std::move(built), std::move(status));
    });
  });
}

void Stream::use_resources(ProxyResources built, Status status) {
  const std::vector<std::string> warned = resources_.warnings();
  resources_ = std::move(built);
  state_->set_resources(resources_.current());
  for (const std::string& warning : resources_.warnings()) {
    if (std::find(warned.begin(), warned.end(), warning) == warned.end())
      log(Level::kWarn, "A proxy setting is not applied", warning);
  }
  if (!status.ok() && status.message() != build_status_.message())
    log(Level::kError, "Cannot build the proxy's configuration", status.message());
  if (status.ok() && opened_at_) {
    context_.metrics.add_since(context_.metrics.series(metrics::Kind::kSample, "xds.server.streamStart"),
                               *opened_at_);
    opened_at_.reset();
  }
  build_status_ = std::move(status);
}

void Stream::report_outcome() {
  Status outcome = build_status_;
  for (const ResourceType type : kTypes) {
    const std::string_view reason = state_->rejection(type);
    const bool is_new = reason != logged_rejections_[type];
    if (is_new) logged_rejections_[type] = reason;
    if (reason.empty()) continue;
    const std::string what = "rejected the " + std::string(kTypeNames[type]) + " update";
    if (is_new) log(Level::kError, "The proxy " + what, reason);
    if (outcome.ok()) outcome = {Code::kFailedPrecondition, "the proxy " + what + ": " + std::string(reason)};
  }
  if ((outcome.ok() && !resources_.current()[kClusters]) || reported_ == outcome.message()) return;
  reported_ = outcome.message();
  report(outcome);
}

void Stream::fail(const Status& status) {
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
