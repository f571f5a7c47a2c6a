// Requests and responses of the PeeringService. An accepted request is forwarded to the same method.

#include <cstdint>
#include <cstdlib>

#include "lib/cluster/rpc/peering_calls.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace discovery;  // NOLINT: a program of its own
  const std::string_view message(reinterpret_cast<const char*>(data), size);
  for (const char* method : {"GenerateToken", "Establish", "PeeringDelete", "PeeringRead", "PeeringList",
                             "TrustBundleRead", "TrustBundleListByService"}) {
    const std::string path = std::string("/hashicorp.consul.internal.peering.PeeringService/") + method;
    const auto request = rpc::parse_peering_call(path, message);
    if (!request.ok()) continue;
    const auto call = std::visit([](const auto& parsed) { return rpc::peering_call(parsed); }, *request);
    if (!call || call->path != path) std::abort();
  }
  (void)rpc::parse_peering_answer(model::ListPeerings{}, message);
  (void)rpc::parse_peering_answer(model::ListTrustBundles{}, message);
  (void)rpc::parse_peering_outcome(message);
  return 0;
}
