// Any bytes as a peer's root certificate, in PEM or DER, and as its names and addresses.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "lib/agent/proxycfg/peer_checks.h"
#include "lib/agent/proxycfg/peer_roots.h"
#include "lib/foundation/base/encoding.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace proxycfg = discovery::proxycfg;
  const std::string text(reinterpret_cast<const char*>(data), size);
  for (const std::string& pem :
       {text, "-----BEGIN CERTIFICATE-----" + discovery::base::encode_base64(text)}) {
    const auto roots = proxycfg::normalize_peer_roots({pem});
    if (!roots.ok()) continue;
    const auto again = proxycfg::normalize_peer_roots(*roots);
    if (!again.ok() || *again != *roots) std::abort();
  }
  if (proxycfg::is_peering_server_name(text) && text.find_first_of("*~ \n") != std::string::npos)
    std::abort();
  const auto address = proxycfg::parse_server_address(text);
  if (address && (address->port < 1 || address->port > UINT16_MAX)) std::abort();
  return 0;
}
