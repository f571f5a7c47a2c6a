// /v1/internal/service-virtual-ip: manually assigned virtual IPs.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/config/shape.h"

namespace discovery::http::v1 {
namespace {

/// A service, and the addresses that are to be its own.
struct AddressesBody {
  std::string datacenter;
  std::string service;
  std::vector<std::string> addresses;
};
template <class Archive>
void describe(Archive& archive, AddressesBody& body) {
  archive.field("Datacenter", body.datacenter);
  archive.field("Service", body.service);
  archive.field("ManualVIPs", body.addresses);
}

/// A service that lost an address.
struct Loser {
  const std::string& name;
};
template <class Archive>
void describe(Archive& archive, const Loser& loser) {
  archive.field("ServiceName", model::ServiceKey{loser.name});
  archive.field("Peer", std::string_view());
}

std::string show_losers(const model::Outcome& outcome, codec::JsonStyle style) {
  const auto* names = outcome.details ? std::get_if<model::Names>(&outcome.details->value()) : nullptr;
  std::vector<Loser> losers;
  if (names != nullptr) {
    for (const std::string& name : *names) losers.push_back({name});
  }
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.field("Found", outcome.result);
  writer.field("UnassignedFrom", losers, {.null_if_empty = true});
  writer.end_object();
  return json;
}

/// PUT /v1/internal/service-virtual-ip: further addresses of a service in the mesh.
void service_virtual_ip(Request& request, Reply reply) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  AddressesBody body;
  if (Status status = decode_body(request, body); !status.ok()) return std::move(reply).refuse(status);
  Call call{.token = request.token(), .datacenter = std::move(body.datacenter)};
  request.context.backend
      .apply(model::VirtualAddressCommand{std::move(body.service), std::move(body.addresses)},
             std::move(call))
      .then([reply = std::move(reply)](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) return std::move(reply).fail(outcome.status());
        std::string json = show_losers(*outcome, reply.style());
        std::move(reply).json(std::move(json));
      });
}

constexpr Route kVirtualIpRoutes[] = {
    {"/v1/internal/service-virtual-ip", kPut, service_virtual_ip},
};

}  // namespace

std::span<const Route> virtual_ip_routes() { return kVirtualIpRoutes; }

}  // namespace discovery::http::v1
