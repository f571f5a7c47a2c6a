// A text of a prepared query's template: taken apart, and filled in for a name.

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/hcl/interpolation.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace hcl = discovery::hcl;
  static const std::array<std::pair<std::string_view, std::string_view>, 2> variables{
      {{"name.full", "geo-web"}, {"name.suffix", "web"}}};
  static const std::array<std::string, 2> matches{"geo-web", "12"};
  const auto parsed = hcl::Interpolation::parse({reinterpret_cast<const char*>(data), size});
  if (!parsed.ok()) {
    if (parsed.status().message().empty()) std::abort();
    return 0;
  }
  const auto value = parsed->evaluate({variables, matches});
  if (!value.ok() && value.status().message().empty()) std::abort();
  return 0;
}
