// The options of the C API, one for each line of the input: they are read, or refused with a message that
// names an option.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "lib/sdk/c_api/boundary.h"
#include "lib/sdk/c_api/options.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace c_api = discovery::c_api;
  std::istringstream input(std::string(data, data + size));
  std::vector<std::string> lines;
  for (std::string line; std::getline(input, line);) lines.push_back(line);
  std::vector<const char*> options(lines.size() + 1);
  for (std::size_t i = 0; i < lines.size(); ++i) options[i] = lines[i].c_str();

  discovery::Lookup lookup;
  discovery::ServiceSpec service;
  const discovery_code code = c_api::guarded([&] {
    c_api::read_options(options.data(), [&](const c_api::Option& option) {
      return option.read(lookup) || option.read_number("port", service.port) ||
             option.read("ttl_ms", service.lease) || option.read("meta", service.meta);
    });
  });
  if (code == DISCOVERY_OK) return 0;
  if (code != DISCOVERY_INVALID_ARGUMENT || !std::string_view(discovery_last_error()).starts_with("option"))
    std::abort();
  return 0;
}
