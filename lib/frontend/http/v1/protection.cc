// /v1/protection: the protection thresholds of services.

#include "lib/model/catalog/protection.h"

#include <string>
#include <utility>

#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/v1/strict.h"

namespace discovery::http::v1 {
namespace {

constexpr View kProtections{.render = render_as<model::Protections>, .meta_with_errors = false};

/// GET /v1/protection; GET, PUT, DELETE /v1/protection/:service
void protection(Request& request, Reply reply) {
  const std::string service(request.tail);
  if (request.method != Method::kPut && request.method != Method::kDelete) {
    ReadParams params;
    if (!parse_strictly(request, reply, {}, &params)) return;
    return show(request, std::move(reply), model::ListProtections{service}, std::move(params), kProtections);
  }
  if (!parse_strictly(request, reply, {})) return;
  model::ProtectionCommand command{request.method == Method::kDelete, {service}};
  if (!command.deletes && !decode_policy(request, reply, command.policy, "MaxDuration")) return;
  if (command.policy.service != service)
    return std::move(reply).text(400, "Service in the body differs from the one in the URL");
  apply_setting(request, std::move(reply), std::move(command));
}

constexpr Route kProtectionRoutes[] = {
    {"/v1/protection", kGet, protection},
    {"/v1/protection/", kGetPutDelete, protection},
};

}  // namespace

std::span<const Route> protection_routes() { return kProtectionRoutes; }

}  // namespace discovery::http::v1
