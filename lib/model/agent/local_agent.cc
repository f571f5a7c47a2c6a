#include "lib/model/agent/local_agent.h"

#include <cstddef>
#include <utility>

namespace discovery::model {

CheckKind CheckSpec::kind() const {
  if (!alias_node.empty() || !alias_service.empty()) return CheckKind::kAlias;
  if (!http.empty()) return CheckKind::kHttp;
  if (!tcp.empty()) return CheckKind::kTcp;
  if (!udp.empty()) return CheckKind::kUdp;
  if (!grpc.empty()) return CheckKind::kGrpc;
  if (!args.empty()) return docker_container_id.empty() ? CheckKind::kScript : CheckKind::kDocker;
  if (!h2ping.empty()) return CheckKind::kH2Ping;
  if (!os_service.empty()) return CheckKind::kOsService;
  return CheckKind::kTtl;
}

bool CheckSpec::runs() const {
  return !args.empty() || !http.empty() || !tcp.empty() || !udp.empty() || !grpc.empty() || !h2ping.empty() ||
         !os_service.empty();
}

std::string_view type_name(CheckKind kind) {
  switch (kind) {
    case CheckKind::kTtl:
      return "ttl";
    case CheckKind::kHttp:
      return "http";
    case CheckKind::kTcp:
      return "tcp";
    case CheckKind::kUdp:
      return "udp";
    case CheckKind::kScript:
      return "script";
    case CheckKind::kDocker:
      return "docker";
    case CheckKind::kAlias:
      return "alias";
    case CheckKind::kGrpc:
      return "grpc";
    case CheckKind::kH2Ping:
      return "h2ping";
    case CheckKind::kOsService:
      return "os_service";
    case CheckKind::kMaintenance:
      return "maintenance";
  }
  return {};
}

Status validate(const CheckSpec& spec) {
  const bool runs = spec.runs();
  const bool alias = spec.kind() == CheckKind::kAlias;
  if (spec.interval > Duration::zero() && spec.ttl > Duration::zero()) {
    return invalid_argument("Interval and TTL cannot both be specified");
  }
  if (runs && spec.interval <= Duration::zero()) {
    return invalid_argument("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks");
  }
  if (runs && alias) return invalid_argument("Interval cannot be set for Alias checks");
  if (alias && spec.ttl > Duration::zero())
    return invalid_argument("TTL must be not be set for Alias checks");
  if (!runs && !alias && spec.ttl <= Duration::zero()) {
    return invalid_argument("TTL must be > 0 for TTL checks");
  }
  if (spec.output_max_size < 0) return invalid_argument("MaxOutputMaxSize must be positive");
  if (spec.failures_before_warning > spec.failures_before_critical) {
    return invalid_argument("FailuresBeforeWarning can't be higher than FailuresBeforeCritical");
  }
  return {};
}

// --- local agent -------------------------------------------------------------------------------------------

namespace {

/// Services on their way to an agent, one after another.
class OneByOne : public std::enable_shared_from_this<OneByOne> {
 public:
  OneByOne(LocalAgent& agent, std::vector<ServiceSpec> specs, Call call, Async<Unit>::Callback done)
      : agent_(agent), specs_(std::move(specs)), call_(std::move(call)), done_(std::move(done)) {}

  void go_on() {
    if (next_ == specs_.size()) return done_(Unit{});
    agent_.register_service(specs_[next_], call_)
        .then([self = shared_from_this()](const Result<Unit>& result) {
          if (!result.ok()) return self->take_back(result.status());
          ++self->next_;
          self->go_on();
        });
  }

 private:
  void take_back(const Status& failure) {
    if (next_ == 0) return done_(failure);
    const ServiceSpec& spec = specs_[--next_];
    std::string id = spec.service.id.empty() ? spec.service.name.str() : spec.service.id.str();
    // What cannot be taken back stays: the failure that led here is what the caller must know of.
    agent_.deregister_service(std::move(id), call_)
        .then([self = shared_from_this(), failure](const Result<Unit>&) { self->take_back(failure); });
  }

  LocalAgent& agent_;
  std::vector<ServiceSpec> specs_;
  const Call call_;
  Async<Unit>::Callback done_;
  std::size_t next_ = 0;
};

}  // namespace

Async<Unit> LocalAgent::register_services(std::vector<ServiceSpec> specs, Call call) {
  return Async<Unit>::pending(
      [this, specs = std::move(specs), call = std::move(call)](Async<Unit>::Callback done) mutable {
        std::make_shared<OneByOne>(*this, std::move(specs), std::move(call), std::move(done))->go_on();
      });
}

}  // namespace discovery::model
