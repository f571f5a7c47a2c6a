#include "lib/agent/config/host.h"

#include <catch2/catch.hpp>

namespace discovery::config {
namespace {

using Texts = std::vector<std::string>;

InterfaceAddress at(std::string name, std::string address) {
  InterfaceAddress made;
  made.loopback = name == "lo";
  made.name = std::move(name);
  made.address = std::move(address);
  made.up = true;
  return made;
}

TEST_CASE("an agent advertises a private address of the machine", "[config]") {
  CHECK(private_ipv4({at("lo", "127.0.0.1"), at("eth0", "10.1.2.3"), at("eth0", "fe80::1")}) ==
        Texts{"10.1.2.3"});
  CHECK(private_ipv4({at("lo", "127.0.0.1"), at("eth0", "8.8.8.8")}).empty());
  InterfaceAddress down = at("eth1", "10.9.9.9");
  down.up = false;
  CHECK(private_ipv4({at("eth0", "172.31.0.1"), down}) == Texts{"172.31.0.1"});
  CHECK(private_ipv4({at("eth0", "172.32.0.1")}).empty());
}

TEST_CASE("it also starts where there is nothing but a loopback, link-local or documentation address",
          "[config]") {
  InterfaceAddress down = at("eth0", "10.1.2.3");
  down.up = false;
  CHECK(private_ipv4({at("lo", "127.0.0.1"), at("lo", "::1"), down}) == Texts{"127.0.0.1"});
  CHECK(private_ipv4({at("lo", "127.0.0.1"), at("eth0", "169.254.7.7")}) == Texts{"169.254.7.7"});
  CHECK(private_ipv4({at("lo", "127.0.0.1"), at("eth0", "192.0.2.5")}) == Texts{"192.0.2.5"});
}

}  // namespace
}  // namespace discovery::config
