#include "lib/cluster/rpc/unknown_fields.h"

#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/message.h"
#include "lib/cluster/rpc/methods.h"
#include "lib/foundation/codec/msgpack.h"
#include "tests/unit/cluster/rpc/calls.h"
#include "tests/unit/cluster/rpc/captures.h"

namespace discovery::rpc {
namespace {

std::vector<std::string> unknown_in(std::string_view method, std::string_view arguments) {
  std::vector<std::string> skipped;
  if (const QueryMethod* query = find_query_method(method))
    (void)query->read_arguments({arguments, &skipped});
  if (const ChangeMethod* change = find_change_method(method))
    (void)change->read_arguments({arguments, &skipped});
  std::erase_if(skipped, [&](const std::string& field) { return is_expected_field(method, field); });
  return skipped;
}

TEST_CASE("No field of Consul 1.16 is unknown, and an added one is in every method", "[rpc][unknown]") {
  int extended = 0;
  for (const auto& [name, ways] : captures()) {
    if (!ways.contains("request")) continue;
    std::string_view arguments = ways.at("request");
    RequestHead head;
    REQUIRE(take(arguments, head).ok());
    INFO(name);
    CHECK(unknown_in(head.method, arguments).empty());
    if (find_query_method(head.method) == nullptr && find_change_method(head.method) == nullptr) continue;
    std::string members, longer;
    std::size_t count = 0;
    codec::MsgpackReader reader(arguments);
    const bool is_map = reader.each_member([&](std::string_view field) {
      const std::string_view value = reader.rest();
      ++count;
      reader.skip();
      members += codec::to_msgpack(field).append(value.substr(0, value.size() - reader.rest().size()));
      return true;
    });
    if (!is_map) continue;
    codec::MsgpackWriter writer(longer);
    writer.map(count + 2);
    writer.field("Novel", true);
    writer.field("Unset", false);
    CHECK(unknown_in(head.method, longer + members) == std::vector<std::string>{"Novel"});
    ++extended;
  }
  CHECK(extended > 30);
}

TEST_CASE("A field is expected only in the methods that have it", "[rpc][unknown]") {
  const std::string token = codec::to_msgpack(codec::Opaque{R"({"ACLToken": {"Name": "new"}})"});
  CHECK(unknown_in("ACL.TokenSet", token) == std::vector<std::string>{"Name"});
  CHECK_FALSE(is_expected_field("KVS.Get", "Datacenter Token"));
}

TEST_CASE("Unknown fields are always counted, and logged once within limits", "[rpc][unknown]") {
  Calls calls;
  std::size_t count = 0;
  UnknownFields fields(calls.other, [&] { ++count; });
  const auto& lines = calls.other.log_lines();
  const std::vector<std::string> hostile{"a\nb\x1b" + std::string(100'000, 'x')};
  fields.note("KVS.Get", hostile);
  fields.note("KVS.Get", hostile);
  REQUIRE(lines.size() == 1);
  CHECK_THAT(lines[0].message, Catch::Contains(R"(method=KVS.Get field="a\nb\x1bxx)"));
  CHECK(lines[0].message.size() < 256);
  for (int more = 0; more < 1000; ++more) fields.note("KVS.Get", std::vector{std::to_string(more)});
  CHECK(count == 1002);
  CHECK(lines.size() == UnknownFields::kMaxLogged + 1);
}

}  // namespace
}  // namespace discovery::rpc
