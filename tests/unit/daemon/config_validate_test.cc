#include <string>

#include "lib/agent/config/validate.h"
#include "tests/unit/daemon/config_fixture.h"

namespace discovery::config {
namespace {

using agent::Config;
using agent::kPortOff;

/// What a host program that knows nothing of files would write.
Config minimal_config() {
  Config config;
  config.node_name = "host";
  config.data_dir = "/var/lib/host";
  config.bind_addr = "127.0.0.1";
  return config;
}

std::string validation_error(const Config& config) {
  return std::string(without_explanation(validate(config).status().message()));
}

TEST_CASE("a configuration made by hand is checked like one from files") {
  const auto warnings = validate(minimal_config());
  REQUIRE(warnings.ok());
  CHECK(warnings->empty());

  Config config = minimal_config();
  config.node_name.clear();
  CHECK(validation_error(config) == "node_name cannot be empty");
  config = minimal_config();
  config.data_dir.clear();
  CHECK(validation_error(config) == "data_dir cannot be empty");
  config.dev_mode = true;
  CHECK(validation_error(config).empty());
  config.ports.http = 0;
  CHECK(validation_error(config) == "ports.http: invalid port: 0");
  config.ports.http = 65536;
  CHECK(validation_error(config) == "ports.http: invalid port: 65536");
  config.ports.http = kPortOff;
  CHECK(validation_error(config).empty());
  config.addresses.http = {"unix://"};
  CHECK(validation_error(config) == "addresses.http: invalid ip address: unix://");
  config.addresses.http = {"unix:///run/a.sock", "unix:///run/a.sock"};
  CHECK(validation_error(config).empty());
  config.ports.http = 8500;
  CHECK(validation_error(config) == "HTTP address /run/a.sock already configured for HTTP");
  config = minimal_config();
  config.client_addr = {"unix:///run/a.sock"};
  CHECK(validation_error(config) == "client_addr cannot be a unix socket");
  config = minimal_config();
  config.bind_addr = "somewhere";
  CHECK(validation_error(config) == "bind_addr must be an ip address");
  config = minimal_config();
  config.client_addr = {"::1"};
  config.ports.dns = 8500;
  CHECK(validation_error(config) == "HTTP address [::1]:8500 already configured for DNS");
  config = minimal_config();
  config.dns_config.service_ttl["web"] = -std::chrono::seconds(1);
  CHECK(validation_error(config) == "dns_config.service_ttl[\"web\"] cannot be negative");
}

}  // namespace
}  // namespace discovery::config
