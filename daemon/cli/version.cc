#include <rapidjson/prettywriter.h>
#include <rapidjson/stringbuffer.h>

#include <discovery/version.h>

#include "daemon/cli/commands.h"
#include "daemon/cli/output.h"
#include "lib/model/agent/consul_version.h"

namespace discovery::cli {
namespace {

// The agent-to-agent protocol, numbered as Consul numbers it.
constexpr int kProtocolDefault = 2;
constexpr int kProtocolMin = 2;
constexpr int kProtocolMax = 3;

std::string pretty() {
  return "discoveryd v" + std::string(version()) + "\nSpeaks as Consul v" +
         std::string(model::kConsulVersion) + "\nProtocol " + std::to_string(kProtocolDefault) +
         " spoken by default, understands " + std::to_string(kProtocolMin) + " to " +
         std::to_string(kProtocolMax) +
         " (agent will automatically use protocol >2 when speaking to compatible agents)";
}

std::string json() {
  rapidjson::StringBuffer buffer;
  rapidjson::PrettyWriter<rapidjson::StringBuffer> writer(buffer);
  writer.SetIndent(' ', 3);
  const auto text = [&](const char* name, std::string_view value) {
    writer.Key(name);
    writer.String(value.data(), static_cast<rapidjson::SizeType>(value.size()));
  };
  const auto number = [&](const char* name, int value) {
    writer.Key(name);
    writer.Int(value);
  };
  writer.StartObject();
  // What programs decide by is the behaviour; our own version has a name of its own.
  text("Version", model::kConsulVersion);
  text("Revision", "");
  text("Prerelease", "");
  text("BuildDate", model::kBuildDate);
  text("Discoveryd", version());
  writer.Key("RPC");
  writer.StartObject();
  number("Default", kProtocolDefault);
  number("Min", kProtocolMin);
  number("Max", kProtocolMax);
  writer.EndObject();
  writer.EndObject();
  return buffer.GetString();
}

class Version final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd version [options]\n"
           "\n"
           "  Prints the version of this program and of its protocol.\n";
  }

  void declare(FlagSet& flags) override { format_.declare(flags); }

  int run(Context& context, const std::vector<std::string>&) override {
    context.out << (format_.is_json() ? json() : pretty()) << '\n';
    return kExitSuccess;
  }

 private:
  OutputFormat format_;
};

}  // namespace

std::unique_ptr<Command> make_version() { return std::make_unique<Version>(); }

}  // namespace discovery::cli
