// Arbitrary bytes as a URL and as where a redirection leads: what is accepted fits into a request.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/foundation/base/url_parts.h"
#include "lib/net/dial/url.h"
#include "lib/net/http1/proxy.h"

namespace {

void check(const discovery::health::Url& url) {
  if (url.host.empty() || url.port == 0 || !url.target.starts_with('/')) std::abort();
  for (const char c : url.target + url.host) {
    if (static_cast<unsigned char>(c) <= ' ' || c == 0x7f) std::abort();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::size_t line = text.find('\n');
  if (const auto url = discovery::health::parse_url(text.substr(0, line)); url.ok()) {
    check(*url);
    if (line != std::string_view::npos) {
      const auto next = discovery::health::resolve_url(*url, text.substr(line + 1));
      if (next.ok()) check(*next);
    }
  }
  (void)discovery::base::split_host_port(text);
  // The same two lines as HTTP_PROXY and NO_PROXY.
  const discovery::http1::ProxySettings settings{std::string(text.substr(0, line)), "",
                                                 std::string(text.substr(line + 1))};
  for (const char* host : {"a.test", "10.0.0.1", "fd00::1"}) {
    const auto proxy = discovery::http1::select_proxy(settings, false, host, 80);
    if (proxy.ok() && *proxy && ((*proxy)->host.empty() || (*proxy)->port == 0)) std::abort();
  }
  return 0;
}
