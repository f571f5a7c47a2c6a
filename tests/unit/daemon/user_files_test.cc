// Files as editors and shells save them, through the commands that read them.

#include <filesystem>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/base/tar.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/deflate/gzip.h"
#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli::testing {
namespace {

/// ASCII text in every encoding and with every line end.
std::vector<std::string> saved_forms(const std::string& text) {
  std::vector<std::string> forms;
  for (const std::string end : {"\n", "\r\n", "\r", "\r\r\n"}) {
    std::string narrow, little, big, wide("\xFF\xFE\0\0", 4);
    for (const char c : text) narrow += c == '\n' ? end : std::string(1, c);
    for (const char c : narrow) {
      little += {c, '\0'};
      big += {'\0', c};
      wide += {c, '\0', '\0', '\0'};
    }
    forms.insert(forms.end(), {narrow, "\xEF\xBB\xBF" + narrow, narrow + "\x1A", "\xFF\xFE" + little,
                               "\xFE\xFF" + big, little, big, wide});
  }
  return forms;
}

void check_stderr(const Outcome& run, int code, const std::vector<std::string>& parts) {
  INFO(run.err);
  CHECK(run.code == code);
  for (const std::string& part : parts) {
    INFO(part);
    CHECK(run.err.find(part) != std::string::npos);
  }
}

Outcome validate_file(const std::string& name, const std::string& text) {
  const TemporaryFile base("base.hcl", R"(data_dir = "/x" bind_addr = "127.0.0.1")"), file(name, text);
  return run_cli({"validate", base.path(), file.path()});
}

TEST_CASE("user text decodes to UTF-8 or names the line", "[files]") {
  const auto decode = [](std::string_view bytes) {
    const auto text = base::decode_user_text(bytes);
    return text.ok() ? *text : text.status().message();
  };
  for (const std::string& form : saved_forms("a\n\nb\n")) CHECK(decode(form) == "a\n\nb\n");
  CHECK(decode({"\xFF\xFE\xE9\0\x3D\xD8\x01\xDE", 8}) == "\u00E9\U0001F601");
  CHECK(decode("\uFEFFx\n\uFEFFy\uFEFF") == "x\ny\uFEFF");
  CHECK(decode("\r\ncaf\xE9").starts_with("line 2: byte 0xE9"));
  CHECK(decode({"ab\nc\0", 5}).starts_with("line 2: NUL"));
  CHECK(decode("\xFF\xFEx").starts_with("line 1: invalid or truncated UTF-16"));
  CHECK(decode("\xFF\xFE\x3D\xD8xx").starts_with("line 1: invalid or truncated UTF-16"));
  CHECK(*base::decode_token_file("t", std::string("\n\u00A0x y\u200B\r\n\n")) == "x y");
  CHECK(base::decode_token_file("t", std::string("x\ny")).status().message().starts_with("t: line 2: "));
  CHECK(*base::decode_pem_file(std::string("caf\xE9")) == "caf\xE9");
}

TEST_CASE("JSON bodies may have a byte order mark", "[files]") {
  for (const std::string& form : saved_forms("\"x\"\n")) {
    if (!base::has_byte_order_mark(form)) continue;
    auto tree = codec::parse_json(form);
    REQUIRE(tree.ok());
    CHECK(tree->root().text() == "x");
  }
}

TEST_CASE("every saved form of a file sends the same request", "[files]") {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{"kv", "import", "@"}, "[\n{\"key\": \"a\", \"value\": \"eA==\"}]\n"},
      {{"kv", "put", "-base64", "a", "@"}, "eA==\n"},
      {{"config", "write", ""}, "# web\nKind = \"service-defaults\"\nName = \"web\"\n"},
      {{"services", "register", ""}, "# web\nservice { name = \"web\" }\n"},
      {{"acl", "policy", "create", "-name=p", "-rules=@"}, "# all\noperator = \"read\"\n"},
      {{"intention", "create", "-file", ""}, "{\n\"SourceName\": \"a\"}\n"},
      {{"login", "-method=m", "-token-sink-file=unused", "-bearer-token-file="}, "jwt\n"},
      {{"reload", "-token-file="}, "secret\n"},
  };
  for (const auto& each : cases) {
    INFO(each.second);
    const FakeAgent agent;
    const std::vector<std::string> forms = saved_forms(each.second);
    for (const std::string& form : forms) {
      const TemporaryFile file("input.hcl", form);
      std::vector<std::string> args = each.first;
      args.back() += file.path();
      run_cli(agent, args);
    }
    std::vector<SeenRequest> seen = agent.seen();
    REQUIRE(seen.size() == forms.size());
    for (SeenRequest& request : seen) {
      CHECK(request.line == seen[0].line);
      CHECK(request.body == seen[0].body);
      CHECK(request.headers["x-consul-token"] == seen[0].headers["x-consul-token"]);
    }
  }
}

TEST_CASE("kv put keeps its bytes and explains a redirect", "[files]") {
  FakeAgent agent;
  const std::string bytes = "\xFF\xFE\r\n\x1A";
  run_cli(agent, {"kv", "put", "a", "-"}, bytes);
  CHECK(agent.seen().at(0).body == bytes);
  agent.on("PUT /v1/kv/a//b", "", 301);
  check_stderr(run_cli(agent, {"kv", "put", "a//b", "x"}), 1, {"two slashes"});
}

TEST_CASE("kv import validates everything before it writes", "[files]") {
  FakeAgent agent;
  agent.on("PUT /v1/kv/a", "true");
  for (const auto& [entry, cause] : std::vector<std::pair<std::string, std::string>>{
           {R"({"key": "b", "value": 8080})", "\"value\" must be a string"},
           {R"({"key": "b", "value": "plain text"})", "base64"},
           {R"({"key": "b", "flags": 42.0})", "uint64"},
           {R"({"key": "b", "flags": "42"})", "uint64"},
           {R"({"key": "b", "vaule": "eA=="})", "vaule"},
           {R"({"key": "b", "value": "eA==", "Value": ""})", "twice"},
           {R"({"key": "b", "namespace": "team"})", "team"},
           {R"({"key": "../b"})", "segment"},
           {R"({"value": ""})", "no key"},
           {"{\"key\": \"caf\xE9\"}", "UTF-8"},
           {"", "trailing comma"}}) {
    check_stderr(run_cli(agent, {"kv", "import", "-"}, "[{\"key\": \"a\", \"value\": \"\"},\n" + entry + "]"),
                 1, {"stdin: ", "line 2", cause});
  }
  CHECK(agent.seen().empty());
  const auto run = run_cli(
      agent,
      {"kv", "import", R"([{"LockIndex":0,"Key":"a","Flags":18446744073709551615,"Value":"ODA4MA=="}])"});
  CHECK(run.err.empty());
  CHECK(agent.only_line() == "PUT /v1/kv/a?flags=18446744073709551615");
  CHECK(agent.seen().at(0).body == "8080");
  check_stderr(run_cli(agent, {"kv", "import", R"([{"key":"a"},{"key":"/a","value":null}])"}), 0,
               {"imported with an empty one", "imported as", "appears again"});
}

TEST_CASE("no part of a file is dropped silently", "[files]") {
  FakeAgent agent;
  for (const std::string second : {"Name = \"db\"", "name = \"db\""})
    check_stderr(
        run_cli(agent, {"config", "write", "-"}, "Kind = \"service-defaults\" Name = \"web\"\n" + second), 1,
        {"line 2: Name is set twice", "stdin"});
  CHECK(agent.seen().empty());

  agent.on("PUT /v1/agent/service/register", "");
  const TemporaryFile file("web.hcl", R"(service { name = "web" }
      checks { name = "alive" service_id = "web" ttl = "30s" }
      checks { name = "disk" ttl = "30s" }
      datacenter = "far")");
  check_stderr(run_cli(agent, {"services", "register", file.path()}), 0,
               {":3: the check \"disk\" is not registered", ":4: \"datacenter\""});
  CHECK(agent.seen().at(0).body ==
        R"({"Name":"web","Checks":[{"Name":"alive","TTL":"30s","CheckID":"alive"}]})");

  check_stderr(validate_file("a.json", "{\"service\": {\"name\": \"a\"},\n\"service\": {\"name\": \"b\"}}"),
               0, {"a.json:2: \"service\" is set again"});
  check_stderr(validate_file("a.hcl", "datacenter = \"a\"\nDatacenter = \"b\""), 0, {"line 1 is ignored"});

  const TemporaryFile authority("ca.json", R"({"provider": "consul", "config": {"LeafCertTTL": "9h"}})");
  run_cli(agent, {"connect", "ca", "set-config", "-config-file", authority.path()});
  CHECK(agent.seen().back().body.starts_with(R"({"Provider":"consul","Config":{"LeafCertTTL":"9h"})"));
}

TEST_CASE("validate names the cause of a syntax error", "[files]") {
  check_stderr(validate_file("a.hcl", "\ndatacenter = \u201Clab\u201D"), 1,
               {"a.hcl:2", "U+201C", "straight"});
  check_stderr(validate_file("a.hcl", "server\u00A0= true"), 1, {"U+00A0"});
  check_stderr(validate_file("a.hcl", R"(data_dir = "C:\consul")"), 1, {"backslash"});
  check_stderr(validate_file("a.hcl", "\n# caf\xE9"), 1, {"a.hcl: line 2", "UTF-8"});
  check_stderr(validate_file("a.hcl", "service {}\nservice {}"), 1, {"\"services\""});
  check_stderr(validate_file("a.json", "{\"retry_join\": [\n\"a\",\n]}"), 1, {"comma on line 2"});
  check_stderr(validate_file("a.json", "{ // lab\n}"), 1, {"JSON has no comments"});
  check_stderr(validate_file("a.JSON", "```json\n{}\n```"), 1, {"code fence"});
  CHECK(validate_file("a.json", "\r\n").code == 0);
}

TEST_CASE("validate assumes a client agent, as the agent does", "[files]") {
  check_stderr(validate_file("a.hcl", "bootstrap_expect = 3"), 1, {"server = true"});
  CHECK(validate_file("a.hcl", "advertise_reconnect_timeout = \"1h\"").code == 0);
}

TEST_CASE("validate counts errors beyond the first few", "[files]") {
  std::string text;
  for (int i = 0; i < 5000; ++i) text += "k" + std::to_string(i) + " = 1\n";
  const Outcome run = validate_file("a.hcl", text);
  check_stderr(run, 1, {"5000 errors occurred", "key k0", "and 4990 more"});
  CHECK(run.err.size() < 3000);
}

TEST_CASE("a huge file that is no snapshot is refused by its start", "[files]") {
  const FakeAgent agent;
  for (const auto& [start, cause] : {std::pair<std::string, std::string>{"", "gzip: invalid header"},
                                     {base::gzip(base::tar_header("backup.sql", 1, 0)), "backup.sql"}}) {
    const TemporaryFile file("big.snap", start);
    std::filesystem::resize_file(file.path(), std::uint64_t{64} << 30);  // sparse
    for (const char* command : {"inspect", "restore"})
      check_stderr(run_cli(agent, {"snapshot", command, file.path()}), 1, {"big.snap", cause});
  }
  CHECK(agent.seen().empty());
}

}  // namespace
}  // namespace discovery::cli::testing
