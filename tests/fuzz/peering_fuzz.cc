// What a peer can send: a token, an exchange request, or stream messages in gRPC frames. Whatever is accepted
// must be readable from the log, leave all other records alone, and be gone after the peering's removal.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/cluster/peering/token.h"
#include "lib/net/grpc/framing.h"
#include "tests/unit/cluster/peering/catalog.h"

namespace discovery::peering {
namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

void read_stream(std::string_view input) {
  Catalog catalog;
  for (const char* owner : {"", "other"})
    require(catalog.apply(instance("n", "web", "web", "passing", owner)).ok());
  const std::string before = catalog.dump("") + catalog.dump("other");
  Importer importer(catalog.snapshot(), "east");
  while (const auto prefix = grpc::read_prefix(input)) {
    const std::string_view bytes = input.substr(grpc::Prefix::kBytes, prefix->message_bytes);
    input.remove_prefix(grpc::Prefix::kBytes + bytes.size());
    const Result<Message> message = decode_message(bytes);
    if (!message.ok()) continue;
    require(decode_message(encode_message(*message)).ok());
    const auto* const response = std::get_if<Response>(&*message);
    if (response == nullptr) continue;
    const Result<Commands> plan = importer.plan(catalog.snapshot(), catalog.east(), response->resource);
    if (plan.ok()) require(catalog.apply_all(*plan).code() != Code::kDataLoss);
    require(catalog.apply_all(importer.plan_unused_nodes(catalog.snapshot())).ok());
    require(importer.plan_unused_nodes(catalog.snapshot()).empty());
  }
  require(catalog.apply_all(importer.plan_removal(catalog.snapshot(), catalog.east())).ok());
  require(catalog.dump("east").empty() && catalog.dump("") + catalog.dump("other") == before);
}

}  // namespace
}  // namespace discovery::peering

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace peering = discovery::peering;
  const std::string input(data, data + size);
  if (const auto token = peering::decode_token(input); token.ok())
    peering::require(peering::decode_token(peering::encode_token(*token)).ok());
  (void)peering::decode_exchange(input);
  peering::read_stream(input);
  return 0;
}
