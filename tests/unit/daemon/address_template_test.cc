#include "lib/agent/config/address_template.h"

#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/daemon/config_fixture.h"

namespace discovery::config {
namespace {

using namespace testing;
using Strings = std::vector<std::string>;

std::string expand(const std::string& text) {
  const auto expanded = expand_address_template(text, *machine().interfaces());
  return expanded.ok() ? *expanded : "error: " + std::string(expanded.status().message());
}

TEST_CASE("templates choose among the machine's addresses", "[template]") {
  struct Case {
    const char* text;
    const char* result;
  };
  const Case cases[] = {
      {"no template", "no template"},
      {"{{ GetPrivateIP }}", "10.1.2.3"},
      {"{{GetPrivateIP}}", "10.1.2.3"},
      {"{{ GetPrivateIP }}:8301", "10.1.2.3:8301"},
      {"{{ GetPrivateIPs }}", "192.168.7.8 10.1.2.3 192.168.9.9"},
      {"{{ GetPublicIP }} {{ GetPublicIPs }}", "2a00:db9::1 2a00:db9::1"},
      {"{{ GetInterfaceIP \"eth1\" }}", "192.168.7.8"},
      {"{{ GetInterfaceIP `eth.` }}", "192.168.7.8"},
      {"{{ GetInterfaceIPs \"eth1\" }}", "192.168.7.8 2a00:db9::1"},
      {"{{ GetInterfaceIP \"eth\" }}", "192.168.7.8"},
      {"{{ GetInterfaceIP \"lo\" }}", ""},
      {"{{ GetDefaultInterfaces | attr \"address\" }}", "10.1.2.3"},
      {"{{ GetAllInterfaces | include \"name\" \"^eth\" | exclude \"type\" \"IPv6\" | join \"address\" \",\" "
       "}}",
       "10.1.2.3,192.168.7.8,192.168.9.9"},
      {"{{ GetAllInterfaces | include \"network\" \"192.168.0.0/16\" | sort \"-address\" | attr \"address\" "
       "}}",
       "192.168.9.9"},
      {"{{ GetAllInterfaces | include \"flags\" \"up|forwardable\" | include \"type\" \"ipv4\" | join "
       "\"name\" \" \" }}",
       "lo eth0 eth1 eth2"},
      {"{{ GetAllInterfaces | include \"flag\" \"loopback\" | attr \"network\" }}", "127.0.0.0"},
      {"{{ GetAllInterfaces | include \"rfc\" \"1918\" | sort \"size,address\" | join \"string\" \" \" }}",
       "192.168.7.8/16 10.1.2.3/24 192.168.9.9/24"},
      {"{{ GetAllInterfaces | include \"rfcs\" \"6598|4193\" | attr \"address\" }}", ""},
      {"{{ GetAllInterfaces | sort \"name\" | unique \"name\" | join \"name\" \" \" }}", "eth0 eth1 eth2 lo"},
      {"{{ GetAllInterfaces | sort \"name\" | limit 1 | attr \"name\" }}", "eth0"},
      {"{{ GetAllInterfaces | sort \"name\" | offset 1 | limit 1 | attr \"mask_bits\" }}", "16"},
      {"{{ GetAllInterfaces | sort \"name\" | offset -1 | attr \"type\" }}", "IPv4"},
      {"{{ attr \"address\" (limit 1 GetPrivateInterfaces) }}", "10.1.2.3"},
      {"{{ attr \"address\" (GetPrivateInterfaces | limit 1) }}", "10.1.2.3"},
      {"{{ GetPublicInterfaces | attr \"address\" }}", "2a00:db9::1"},
      {"{{ \"text\" }}", "text"},
  };
  for (const Case& c : cases) {
    INFO(c.text);
    CHECK(expand(c.text) == c.result);
  }
}

TEST_CASE("templates choose as Consul does beside a floating address", "[template]") {
  const std::vector<InterfaceAddress> host = {
      {"lo", "127.0.0.1", 8, true, true}, {"lo", "::1", 128, true, true}, {"eth0", "10.0.0.100", 32, true},
      {"eth0", "10.0.0.5", 24, true},     {"eth0", "fe80::1", 64, true},  {"eth0", "fd00::5", 64, true}};
  const std::pair<const char*, const char*> cases[] = {
      {R"({{ GetInterfaceIP "eth0" }})", "10.0.0.5"},
      {R"({{ . | include "network" "10.0.0.0/8" | sort "size" | attr "address" }})", "10.0.0.5"},
      {R"({{ . | include "address" "^10\\.0\\.0\\.5/24" | attr "address" }})", "10.0.0.5"},
      {R"({{ or (GetInterfaceIP "wg0") (GetInterfaceIP "eth0") (index . 99) }})", "10.0.0.5"},
      {R"(a {{- GetInterfaceIP "eth0" -}} b{{/* }} */}}{{ "}}" }})", "a10.0.0.5b}}"},
      {R"({{ with GetPrivateInterfaces }}{{ attr "address" . }}{{ end }})", "10.0.0.5"},
      {R"({{ . | include "type" "IPv6" | exclude "flags" "link-local unicast|loopback" | attr "host" }})",
       "fd00::5"},
      {R"({{ . | include "network" "10.0.0.0/25" | join "string" "," }})", "10.0.0.100"},
      {R"({{ . | include "size" "24" | math "network" "-2" | attr "address" }})", "10.0.0.254"},
      {R"({{ range $i, $a := . }}{{ if gt $i 2 }}{{ break }}{{ end }}{{ $a.Name }},{{ end }})",
       "lo,lo,eth0,"},
      {R"({{ $x := 1 }}{{ if eq $x 2 3 }}a{{ else if not "" }}{{ $x = 4 }}{{ end }}{{ $x }})", "4"},
      {R"({{ printf "%s:%d" GetPrivateIP 8301 }})", "10.0.0.5:8301"},
  };
  for (const auto& each : cases) {
    const Result<std::string> result = expand_address_template(each.first, host);
    INFO(each.first << ": " << result.status().message());
    REQUIRE(result.ok());
    CHECK(*result == each.second);
  }
}

TEST_CASE("templates sort long lists and bound their work", "[template]") {
  std::vector<InterfaceAddress> host;
  std::string ascending;
  for (int i = 0; i < 61; ++i) {
    host.push_back({"eth0", "10.0.0." + std::to_string(i * 17 % 61), 24});
    ascending += "10.0.0." + std::to_string(i);
  }
  CHECK(*expand_address_template("{{ sort `address` . | join `address` `` }}", host) == ascending);
  for (const char* text : {"{{ $s := `x` }}{{ range . }}{{ $s = print $s $s }}{{ end }}",
                           "{{range $}}{{range $}}{{range $}}{{range $}}{{end}}{{end}}{{end}}{{end}}"})
    CHECK(expand_address_template(text, host).status().message() == "the template takes too many steps");
}

TEST_CASE("templates that make no sense say so", "[template]") {
  for (const char* text : {"{{ GetPrivateIP",
                           "{{ }}",
                           "{{ Nope }}",
                           "{{ GetAllInterfaces }}",
                           "{{ GetPrivateIP | attr \"x\" }}",
                           "{{ GetAllInterfaces | attr \"x\" }}",
                           "{{ GetAllInterfaces | sort \"x\" }}",
                           "{{ GetAllInterfaces | sort \"-\" }}",
                           "{{ GetAllInterfaces | include \"x\" \"y\" }}",
                           "{{ GetAllInterfaces | include \"type\" \"ipx\" }}",
                           "{{ GetAllInterfaces | include \"name\" \"[\" }}",
                           "{{ GetAllInterfaces | include \"network\" \"10.0.0.0\" }}",
                           "{{ GetAllInterfaces | include \"rfc\" \"1\" }}",
                           "{{ GetAllInterfaces | include \"flags\" \"fast\" }}",
                           "{{ GetAllInterfaces | limit \"1\" }}",
                           "{{ GetAllInterfaces | limit -1 }}",
                           "{{ GetInterfaceIP 5 }}",
                           "{{ GetInterfaceIP \"eth0 }}",
                           "{{ (GetPrivateIP }}",
                           "{{ GetPrivateIP ) }}",
                           "{{ | }}",
                           "{{ if 1 }}",
                           "{{ end }}",
                           "{{ break }}",
                           "{{ $x }}",
                           "{{ index . 9 }}",
                           "{{ offset 9 . | len }}",
                           "{{ printf `%` 1 }}",
                           "{{ \"\\.\" }}",
                           "{{ define `x` }}{{ end }}",
                           "{{ ((((((((((((((((((((1)))))))))))))))))))) }}"}) {
    INFO(text);
    CHECK(expand(text).starts_with("error: "));
  }
}

TEST_CASE("addresses of the configuration may be templates", "[template]") {
  const agent::Config config = must_load(
      {"-dev", "-bind={{ GetInterfaceIP \"eth0\" }}", "-client={{ GetPrivateIPs }} 127.0.0.1", "-hcl",
       "advertise_addr_wan = \"{{ GetPublicIP }}\" recursors = [\"{{ GetInterfaceIP `eth1` }}:53\"] "
       "addresses { http = \"{{ GetAllInterfaces | include `flags` `loopback` | join `address` ` ` }}\" }"});
  CHECK(config.bind_addr == "10.1.2.3");
  CHECK(config.advertise_addr == "10.1.2.3");
  CHECK(config.advertise_addr_wan == "2a00:db9::1");
  CHECK(config.client_addr == Strings{"192.168.7.8", "10.1.2.3", "192.168.9.9", "127.0.0.1"});
  CHECK(config.addresses.http == Strings{"127.0.0.1"});
  CHECK(config.recursors == Strings{"192.168.7.8:53"});
}

}  // namespace
}  // namespace discovery::config
