#include "daemon/agent/grpc_services.h"

#include <mutex>
#include <optional>

#include "lib/frontend/dataplane/dns_service.h"
#include "lib/frontend/dataplane/service.h"
#include "lib/frontend/xds/schema.h"
#include "lib/frontend/xds/service.h"
#include "lib/node/serving/grpc_parts.h"

namespace discovery {
namespace {

class GrpcServices {
 public:
  explicit GrpcServices(const node::GrpcParts& parts)
      : xds_({parts.env, parts.server, parts.backend, parts.directory, parts.manager, parts.metrics,
              parts.view, &parts.loops, parts.audit}),
        dns_(parts.env, parts.server, parts.dns) {
    if (parts.view.read)
      dataplane_.emplace(
          parts.env, parts.server, parts.backend,
          dataplane::Context{parts.limited_backend, parts.view, parts.manager.settings().datacenter},
          parts.audit);
  }

 private:
  xds::Service xds_;
  dataplane::DnsService dns_;
  std::optional<dataplane::Service> dataplane_;
};

}  // namespace

std::shared_ptr<void> add_grpc_services(const node::GrpcParts& parts) {
  return std::make_shared<GrpcServices>(parts);
}

model::OverrideCheck make_override_check() {
  struct Loaded {
    std::once_flag once;
    std::optional<xds::Schema> schema;
  };
  return [loaded = std::make_shared<Loaded>()](std::string_view type, std::string_view json) {
    std::call_once(loaded->once, [&] { loaded->schema.emplace(); });
    return loaded->schema->check_override(type, json);
  };
}

}  // namespace discovery
