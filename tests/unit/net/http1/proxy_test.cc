#include "lib/net/http1/proxy.h"

#include <map>
#include <string>

#include <catch2/catch.hpp>

namespace discovery::http1 {
namespace {

TEST_CASE("NO_PROXY and loopback bypass the proxy") {
  const ProxySettings settings{
      "proxy", "",
      "A.test, .b.test,*.c.test,,d.test:81,10.1.0.0/17,10.2.0.1,[fd00::1]:80,fd01::/16,10.3.0.0/33"};
  for (const char* host : {"localhost", "127.0.0.9", "::1", "a.test", "X.a.TEST", "x.b.test", "x.c.test",
                           "10.1.127.1", "10.2.0.1", "fd00:0::1", "fd01::5"}) {
    CAPTURE(host);
    CHECK_FALSE(select_proxy(settings, false, host, 80)->has_value());
  }
  for (const char* host :
       {"xa.test", "b.test", "c.test", "d.test", "10.1.128.1", "10.3.0.0", "fd02::1", "127.test"}) {
    CAPTURE(host);
    CHECK(select_proxy(settings, false, host, 80)->has_value());
  }
  CHECK_FALSE(select_proxy(settings, false, "d.test", 81)->has_value());
  CHECK_FALSE(select_proxy(settings, true, "e.test", 443)->has_value());
  CHECK_FALSE(select_proxy({"proxy", "", "x,*"}, false, "e.test", 80)->has_value());
}

TEST_CASE("a proxy's URL is parsed, or refused without being shown") {
  const Proxy proxy = **select_proxy({.https_proxy = "https://us%65r:pass@[fd00::1]:3128/"}, true, "a", 443);
  CHECK(proxy.tls);
  CHECK(proxy.host == "fd00::1");
  CHECK(proxy.port == 3128);
  CHECK(proxy.authorization == "Basic dXNlcjpwYXNz");
  for (const char* url : {"socks5://u:secret@p", "u:secret@", "p:65536", "p:secret", "[::1"}) {
    const Status status = select_proxy({url}, false, "a", 80).status();
    CHECK(status.message().starts_with("HTTP_PROXY: "));
    CHECK(status.message().find("secret") == std::string::npos);
  }
}

TEST_CASE("upper-case proxy variables take precedence unless empty") {
  std::map<std::string, const char*> variables{
      {"HTTP_PROXY", "a"}, {"http_proxy", "b"}, {"NO_PROXY", ""}, {"no_proxy", "c"}};
  const ProxySettings settings = read_proxy_settings([&](const char* name) { return variables[name]; });
  CHECK(settings.http_proxy == "a");
  CHECK(settings.https_proxy.empty());
  CHECK(settings.no_proxy == "c");
}

}  // namespace
}  // namespace discovery::http1
