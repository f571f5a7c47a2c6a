// A remedy belongs to the check that failed, whatever words the message or the user's values contain.

#include <algorithm>
#include <string>
#include <string_view>

#include "daemon/agent/console_log.h"
#include "daemon/agent/pid_file.h"
#include "tests/unit/daemon/config_fixture.h"

namespace discovery::config {
namespace {

/// The error of a development agent with this HCL fragment.
std::string explained_error(const std::string& hcl) {
  return testing::load({"-dev", "-hcl", hcl}).status().message();
}

/// Everything after the first "to do:".
std::string remedy_in(const std::string& message) {
  const std::size_t at = message.find(agent::kRemedyPrefix);
  return at == std::string::npos ? "" : message.substr(at + agent::kRemedyPrefix.size());
}

TEST_CASE("each configuration error has the remedy of its own check") {
  const auto [hcl, remedy] = GENERATE(table<const char*, const char*>({
      {"server = false auto_encrypt { tls = true }",
       "set tls.defaults.ca_file to the CA that signed the servers' certificates"},
      {"auto_encrypt { allow_tls = true }",
       "set tls.defaults.cert_file and key_file, and connect.enabled = true"},
      {"auto_encrypt { tls = true }", "on a server, set auto_encrypt.allow_tls instead"},
      {R"(encrypt = "abcd")",
       "use 16, 24 or 32 random bytes in base64; `discoveryd keygen` prints such a key"},
      {R"(connect { ca_provider = "other" })", "use consul or vault"},
      {R"(client_addr = "unix:///x")",
       "put unix:// paths into addresses.http, addresses.https, addresses.grpc or addresses.grpc_tls"},
      {R"(telemetry { prometheus_retention_time = "-1s" })", "use a duration of 0s or more"},
      {"telemetry { certificate { warning_threshold_days = -1 } }",
       "use 0 to report only certificates that have expired"},
      {"retry_interval = 30", R"(write a duration in quotes, such as "300ms", "10s", "5m" or "72h")"},
      {R"(service = [{ name = "a" }, { name = "b" }])", R"(use "services" for several services)"},
      // The message states the limit.
      {R"(reconnect_timeout = "1ms")", ""},
      // The values look like other keys.
      {R"(log_level = "encrypt")", "use trace, debug, info, warn or err"},
      {R"(datacenter = "bind_addr!")", "use a name such as dc1 or us-east-1"},
      {R"(acl { down_policy = "domain" })",
       "set acl.down_policy to allow, deny, extend-cache or async-cache"},
  }));
  const std::string message = explained_error(hcl);
  CAPTURE(hcl, message);
  CHECK_FALSE(message.empty());
  CHECK(remedy_in(message) == remedy);
}

TEST_CASE("backups on a client agent with ACLs get a warning") {
  const testing::TemporaryDirectory directory;
  const auto warnings = testing::warnings_of({"-data-dir", directory.path(), "-hcl=acl { enabled = true }",
                                              "-hcl=snapshot_dir = \"" + directory.path() + "/backups\""});
  CHECK(std::ranges::any_of(warnings, [](const auto& text) { return text.ends_with("only on servers"); }));
}

TEST_CASE("the place stands between the message and the remedy") {
  CHECK(explained_error("\nbind_addr = \"localhost\"") ==
        "bind_addr must be an ip address\n    where: flags-0.hcl:2\n"
        "    to do: use an IP address of this host, or 0.0.0.0 for all");
}

TEST_CASE("a key that only the remedy names is not listed as a place") {
  CHECK(explained_error("client_addr = \"unix:///x\"\naddresses { http = \"::1\" }").find("flags-0.hcl:2") ==
        std::string::npos);
}

TEST_CASE("several errors list each remedy once") {
  CHECK(remedy_in(explained_error(R"(ports { http = 70000 dns = 70001 } advertise_addr = "name")")) ==
        "use a port from 1 to 65535, or -1 to disable it\n    to do: use an IP address, not a host name");
}

TEST_CASE("the first remedy is kept, and success gets none") {
  CHECK(remedy_in(with_remedy(invalid_config("wrong", "first"), "second").message()) == "first");
  CHECK(with_remedy(Status(), "remedy").ok());
}

TEST_CASE("a file that the daemon cannot create names its key") {
  const testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/none/file";
  CHECK(remedy_in(PidFile::create(path).status().message()).starts_with("set pid_file"));
  LogFile::Options options;
  options.path = path;
  CHECK(remedy_in(ConsoleLog(Level::kInfo, false).open(options).message()).starts_with("set log_file"));
}

}  // namespace
}  // namespace discovery::config
