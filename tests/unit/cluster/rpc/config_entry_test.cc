#include "lib/cluster/rpc/methods.h"
#include "tests/support/config_entries.h"

namespace discovery::rpc {
namespace {

TEST_CASE("an RPC caller cannot skip the validation of a config entry", "[rpc]") {
  const auto entry = discovery::test::config_entry(R"({"Kind": "service-defaults", "Name": "web"})");
  for (const char* name : {"ConfigEntry.Apply", "ConfigEntry.Delete"}) {
    const ChangeMethod* const method = find_change_method(name);
    std::string arguments;
    method->write_arguments(arguments, model::ConfigEntryCommand{model::ConfigVerb::kSetStatus, entry}, {});
    const auto received = method->read_arguments(arguments);
    REQUIRE(received.ok());
    CHECK(std::get<model::ConfigEntryCommand>(received->command).verb != model::ConfigVerb::kSetStatus);
  }
}

}  // namespace
}  // namespace discovery::rpc
