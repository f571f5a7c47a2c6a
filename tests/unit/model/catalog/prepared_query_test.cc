#include "lib/model/catalog/prepared_query.h"

#include <map>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/command.h"

namespace discovery::model {
namespace {

PreparedQuery query_of(std::string_view json) {
  PreparedQuery query;
  const Status status = codec::from_json(json, query);
  INFO(status.to_string());
  REQUIRE(status.ok());
  return query;
}
std::string problem_of(std::string_view json) { return std::string(validate(query_of(json)).message()); }

TEST_CASE("a prepared query says what is wrong with it", "[query]") {
  CHECK(problem_of(R"({"Name":"q","Service":{"Service":"web"}})").empty());
  CHECK(problem_of(R"({"Session":"s","Service":{"Service":"web"}})").empty());
  CHECK(problem_of(R"({"Template":{"Type":"zz"},"Service":{"Service":"web"}})").empty());  // the state looks
  CHECK(problem_of("{}") == "Invalid prepared query: Must be bound to a session");
  CHECK(problem_of(R"({"Name":"q"})") == "Invalid prepared query: Must provide a Service name to query");
  CHECK(problem_of(R"({"Name":"q","Service":{"Service":"w","NodeMeta":{"consul-version":"1","a":"b"}}})")
            .empty());
  CHECK(
      problem_of(R"({"Name":"q","Token":"<hidden>","Service":{"Service":"w"}})") ==
      "Invalid prepared query: Bad Token '<hidden>', it looks like a query definition with a redacted token "
      "was submitted");
  CHECK(problem_of(R"({"Name":"q","Service":{"Service":"w"},"DNS":{"TTL":"-5s"}})") ==
        "Invalid prepared query: DNS TTL '-5000000000', must be >=0");
}

TEST_CASE("a body that is no prepared query names the field", "[query]") {
  PreparedQuery query;
  CHECK(codec::from_json(R"({"Service":{"Near":5}})", query).message() ==
        "json: cannot unmarshal number into Go struct field ServiceQuery.Service.Near of type string");
  CHECK(codec::from_json(R"({"Service":"web"})", query).message() ==
        "json: cannot unmarshal string into Go struct field PreparedQuery.Service of type "
        "structs.ServiceQuery");
}

TEST_CASE("a template is filled in from the name that is asked for", "[query]") {
  const PreparedQuery made = query_of(
      R"({"Name":"tag-","Template":{"Type":"name_prefix_match","Regexp":"^tag-(.+)-of-(.+)$","RemoveEmptyTags":true},)"
      R"("Service":{"Service":"${match(2)}","Tags":["${match(1)}","${match(3)}"],"NodeMeta":{"k":"${name.suffix}"}}})");
  REQUIRE(check_template(made).ok());
  const auto filled = fill_in(made, "tag-v1-of-web", "");
  REQUIRE(filled.ok());
  CHECK(filled->service.service == "web");
  CHECK(filled->service.tags == std::vector<std::string>{"v1"});
  CHECK(filled->service.node_meta == Labels{{"k", "v1-of-web"}});
  CHECK(fill_in(made, "tag-x", "")->service.tags == std::vector<std::string>());
  const auto wrong = [](std::string_view options, std::string_view service) {
    return std::string(check_template(query_of(R"({"Template":)" + std::string(options) +
                                               R"(,"Service":{"Service":")" + std::string(service) + "\"}}"))
                           .message());
  };
  const std::string failed = "failed compiling template: ";
  CHECK(wrong(R"({"Type":"nope"})", "web") == failed + "Bad Template.Type 'nope'");
  CHECK(wrong(R"({"Type":"name_prefix_match","Regexp":"("})", "web") ==
        failed + "Bad Regexp: error parsing regexp: missing closing ): `(`");
  CHECK(wrong(R"({"Type":"name_prefix_match"})", "${bad.var}") ==
        failed +
            "Bad evaluation for '${bad.var}' in Service.Service: 1:3: unknown variable accessed: bad.var");
}

QueryExecution found_on(const std::vector<std::string>& nodes) {
  QueryExecution found;
  for (const std::string& name : nodes) {
    auto node = std::make_shared<Node>();
    node->name = name;
    found.nodes.push_back({node, std::make_shared<const ServiceInstance>(), {}});
  }
  found.ties = {nodes.size()};
  return found;
}

std::string order_of(const QueryExecution& found, std::uint64_t draw, std::size_t limit = 0) {
  std::string order;
  for (const CheckServiceNode* node : in_turn(found, draw, limit)) order += node->node->name.str();
  return order;
}

TEST_CASE("equals come by turns, each as often as the others", "[query]") {
  const QueryExecution found = found_on({"a", "b", "c"});
  std::map<std::string, int> first;
  for (std::uint64_t draw = 0; draw < 3000; ++draw) ++first[order_of(found, draw, 1)];
  REQUIRE(first.size() == 3);
  for (const auto& [node, times] : first) CHECK(times == Approx(1000).margin(150));
}

TEST_CASE("what is near comes first, and the near node before all", "[query]") {
  QueryExecution found = found_on({"a", "b", "c", "d"});
  found.ties = {1, 1, 2};
  for (std::uint64_t draw = 0; draw < 20; ++draw) CHECK(order_of(found, draw).starts_with("ab"));
  found.near = "B";
  for (std::uint64_t draw = 0; draw < 20; ++draw) CHECK(order_of(found, draw).starts_with("ba"));
  CHECK(in_turn(found, 1, 9).size() == 4);
}

std::string bytes_of_digits(std::string_view digits) {
  std::string bytes;
  for (std::size_t at = 0; at + 1 < digits.size(); at += 2)
    bytes += static_cast<char>(std::stoi(std::string(digits.substr(at, 2)), nullptr, 16));
  return bytes;
}

TEST_CASE("prepared queries have Consul's form in the log", "[query][command]") {
  // The request of a Consul agent, as a server puts it into its log.
  const std::string request = bytes_of_digits(
      "84aa4461746163656e746572a3646331a24f70a6637265617465a5517565727989ab437265617465496e64657800a3444e5381"
      "a354544ca0a24944a0ab4d6f64696679496e64657800a44e616d65a171a7536572766963658ba7436f6e6e656374c2a84661"
      "696c6f76657283ab4461746163656e74657273c0a84e6561726573744e00a754617267657473c0ae49676e6f726543686563"
      "6b494473c0a44e656172a0a84e6f64654d657461c0ab4f6e6c7950617373696e67c2a450656572a0ad53616d656e657373"
      "47726f7570a0a753657276696365a3776562ab536572766963654d657461c0a454616773c0a753657373696f6ea0a85465"
      "6d706c61746583a6526567657870a0af52656d6f7665456d70747954616773c2a454797065a0a5546f6b656ea0a5546f6b"
      "656ea0");
  std::vector<std::string> ignored;
  const auto command = decode_command("\x07" + request, &ignored);
  REQUIRE(command.ok());
  CHECK(ignored.empty());
  const auto& made = std::get<PreparedQueryCommand>(*command);
  CHECK_FALSE(made.deletes);
  CHECK(made.query->name == "q");
  CHECK(made.query->service.service == "web");
  CHECK_FALSE(made.query->service.tags);
  const auto back = decode_command(encode(*command));
  REQUIRE(back.ok());
  CHECK(codec::to_json(*std::get<PreparedQueryCommand>(*back).query) == codec::to_json(*made.query));
}

}  // namespace
}  // namespace discovery::model
