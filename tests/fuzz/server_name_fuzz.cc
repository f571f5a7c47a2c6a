// The first TLS record of a client. A server name is always a part of it.

#include <cstdint>
#include <cstdlib>

#include "lib/net/tls/server_name.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view record(reinterpret_cast<const char*>(data), size);
  if (record.find(discovery::tls::server_name_in(record)) == std::string_view::npos) std::abort();
  return 0;
}
