#include "daemon/cli/cli.h"

#include <regex>

#include <catch2/catch.hpp>

#include <discovery/version.h>

#include "daemon/agent/flags.h"
#include "daemon/cli/command_texts.h"
#include "lib/foundation/base/strings.h"
#include "tests/unit/daemon/cli_fake_agent.h"

namespace discovery::cli {
namespace {

using testing::run_cli;
using testing::Surroundings;

TEST_CASE("cli: help of the whole", "[cli]") {
  for (const std::string flag : {"-h", "-help", "--help"}) {
    const auto run = run_cli({flag});
    CHECK(run.code == 0);
    CHECK(run.err == "");
    CHECK(run.out.starts_with(
        "Usage: discoveryd [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n"));
    CHECK(run.out.find("    kv             Reads and writes the key-value store\n") != std::string::npos);
    CHECK(run.out.find("    kv get") == std::string::npos);
    CHECK(run.out.find("troubleshoot") == std::string::npos);
  }
}

TEST_CASE("cli: no command or one that nobody knows", "[cli]") {
  for (const std::vector<std::string>& args :
       std::vector<std::vector<std::string>>{{}, {"bogus"}, {"bogus", "-h"}, {"--", "kv"}, {""}}) {
    const auto run = run_cli(args);
    CHECK(run.code == 127);
    CHECK(run.out == "");
    CHECK(run.err.find("Available commands are:\n") != std::string::npos);
  }
}

TEST_CASE("cli: commands of Consul's that are not there yet", "[cli]") {
  for (const std::string name : {"troubleshoot", "exec"}) {
    for (const std::vector<std::string>& args :
         std::vector<std::vector<std::string>>{{name}, {name, "-x", "y"}, {name, "-h"}}) {
      const auto run = run_cli(args);
      CHECK(run.code == 1);
      CHECK(run.out == "");
      CHECK(run.err.starts_with("discoveryd: the command \"" + name + "\" is not supported: agents "));
    }
  }
  CHECK(run_cli({"services", "exported-services"}).err ==
        "discoveryd: the command \"services exported-services\" is not supported: use `peering read "
        "-format=json`\n");
  CHECK(run_cli({"login", "-aws-region=x"}).err.starts_with("flag -aws-region is not supported: "));
}

TEST_CASE("cli: a group", "[cli]") {
  const auto alone = run_cli({"kv"});
  CHECK(alone.code == 1);
  CHECK(alone.out.empty());
  CHECK(alone.err.find("Subcommands:\n    delete            Deletes keys\n    export    ") !=
        std::string::npos);
  const auto help = run_cli({"kv", "-h"});
  CHECK(help.code == 0);
  CHECK(help.out == alone.err);
  CHECK(help.err.empty());
  const auto unknown = run_cli({"kv", "bogus"});
  CHECK(unknown.code == 1);
  CHECK(unknown.err == alone.err);
}

TEST_CASE("cli: help of a command", "[cli]") {
  for (const std::vector<std::string>& args : std::vector<std::vector<std::string>>{
           {"kv", "get", "-h"}, {"kv", "get", "-recurse", "a", "--help"}, {"-help", "kv", "get"}}) {
    const auto run = run_cli(args);
    CHECK(run.code == 0);
    CHECK(run.err == "");
    CHECK(run.out.starts_with("Usage: discoveryd kv get [options] [KEY_OR_PREFIX]\n"));
    CHECK(run.out.find("\nCommand Options\n\n  -base64\n") != std::string::npos);
    CHECK(run.out.find("\nHTTP API Options\n\n  -ca-file=<path>\n") != std::string::npos);
    CHECK(run.out.back() == '\n');
    CHECK_FALSE(run.out.ends_with("\n\n"));
  }
}

TEST_CASE("cli: no line of a help text is longer than 90 columns", "[cli]") {
  for (const CommandText& command : command_texts()) {
    std::vector<std::string> args;
    for (const std::string_view word : base::split(command.name, ' ')) args.emplace_back(word);
    args.emplace_back("-h");
    const std::string help = command.name == "agent" ? config::agent_help() : run_cli(args).out;
    CAPTURE(command.name);
    CHECK(help.starts_with("Usage: discoveryd "));
    for (const std::string_view line : base::split(help, '\n')) {
      CAPTURE(line);
      CHECK(line.size() <= 90);
    }
  }
}

TEST_CASE("cli: every listed command explains itself", "[cli]") {
  for (const std::vector<std::string>& args :
       std::vector<std::vector<std::string>>{{"catalog", "datacenters"},
                                             {"catalog", "nodes"},
                                             {"catalog", "services"},
                                             {"kv", "delete"},
                                             {"kv", "get"},
                                             {"kv", "put"},
                                             {"services", "deregister"},
                                             {"services", "register"},
                                             {"version"}}) {
    auto with_help = args;
    with_help.emplace_back("-h");
    const auto run = run_cli(with_help);
    std::string name;
    for (const std::string& word : args) name += word + " ";
    INFO(name);
    CHECK(run.code == 0);
    CHECK(run.out.starts_with("Usage: discoveryd " + name));
    std::istringstream lines(run.out);
    for (std::string line; std::getline(lines, line);) CHECK(line.size() <= 90);
  }
}

TEST_CASE("cli: the manual page tells of every command, and of its flags", "[cli]") {
  const auto page = run_cli({"manual"});
  CHECK(page.code == 0);
  CHECK(page.out.starts_with(".TH DISCOVERYD 1 "));
  for (const CommandText& command : command_texts()) {
    if (command.usage.empty()) continue;
    INFO(command.name);
    CHECK(page.out.find(".SS discoveryd " + std::regex_replace(std::string(command.name), std::regex("-"),
                                                               "\\-")) != std::string::npos);
  }
  CHECK(
      page.out.find(
          "\n.BI \\-retry\\-interval= duration\nTime between attempts of \\-retry\\-join. Default: 30s.\n") !=
      std::string::npos);
}

TEST_CASE("cli: completion for three shells", "[cli]") {
  for (const std::string shell : {"bash", "zsh", "fish"}) {
    const auto run = run_cli({"completion", shell});
    INFO(shell);
    CHECK(run.code == 0);
    CHECK(run.out.find("'kv get'") != std::string::npos);
    CHECK(run.out.find("retry-join-wan") != std::string::npos);
  }
  CHECK(run_cli({"completion", "csh"}).err == "Must specify a shell: bash, zsh or fish\n");
}

TEST_CASE("cli: an unknown flag", "[cli]") {
  const auto run = run_cli({"kv", "get", "-bogus", "a"});
  CHECK(run.code == 1);
  CHECK(run.out == "");
  CHECK(run.err.starts_with("flag provided but not defined: -bogus\nUsage: discoveryd kv get "));
}

TEST_CASE("cli: a flag before the command", "[cli]") {
  const auto run = run_cli({"-token=x", "kv", "get", "a"});
  CHECK(run.code == 1);
  CHECK(run.err.starts_with("Invalid flag before the command: -token=x"));
}

TEST_CASE("cli: version", "[cli]") {
  const std::string expected = "discoveryd v" + std::string(version()) +
                               "\nSpeaks as Consul v1.16.4\nProtocol 2 spoken by default, understands 2 to 3 "
                               "(agent will automatically "
                               "use protocol >2 when speaking to "
                               "compatible agents)\n";
  for (const std::vector<std::string>& args : std::vector<std::vector<std::string>>{
           {"version"}, {"-v"}, {"--version"}, {"-version"}, {"version", "-format=pretty"}, {"-v", "kv"}}) {
    const auto run = run_cli(args);
    CHECK(run.code == 0);
    CHECK(run.out == expected);
    CHECK(run.err == "");
  }
  CHECK(run_cli({"version", "-format", "json"}).out ==
        "{\n   \"Version\": \"1.16.4\",\n   \"Revision\": \"\",\n   \"Prerelease\": \"\",\n"
        "   \"BuildDate\": \"1970-01-01T00:00:01Z\",\n   \"Discoveryd\": \"" +
            std::string(version()) +
            "\",\n   \"RPC\": {\n"
            "      \"Default\": 2,\n      \"Min\": 2,\n      \"Max\": 3\n   }\n}\n");
  const auto bad = run_cli({"version", "-format=xml"});
  CHECK(bad.code == 1);
  CHECK(bad.err.starts_with("invalid value \"xml\" for flag -format: must be pretty or json\n"));
}

TEST_CASE("cli: the agent gets its own arguments", "[cli]") {
  std::vector<std::string> got;
  Surroundings around;
  around.run_agent = [&](std::span<const std::string> args) {
    got.assign(args.begin(), args.end());
    return 42;
  };
  CHECK(run_cli({"agent", "-dev", "-v", "kv"}, around).code == 42);
  CHECK(got == std::vector<std::string>{"-dev", "-v", "kv"});
  CHECK(run_cli({"agent", "-dev", "-h"}, around).code == 42);
  CHECK(got == std::vector<std::string>{"-help"});
}

}  // namespace
}  // namespace discovery::cli
