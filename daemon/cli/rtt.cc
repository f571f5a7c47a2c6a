#include <array>
#include <chrono>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/records.h"

namespace discovery::cli {
namespace {

/// Where a node is, in one of the networks that distances are known of.
struct Located {
  std::string network;  ///< a segment, or an area with all its datacenters
  model::Coordinate coordinate;
};
using AllLocated = std::vector<Located>;

model::Coordinate coordinate_of(const rapidjson::Value& entry) {
  model::Coordinate coordinate;
  const rapidjson::Value* const from = find_member(entry, "Coord");
  if (from == nullptr) return coordinate;
  const auto number = [from](const char* name) {
    const rapidjson::Value* const value = find_member(*from, name);
    return value != nullptr && value->IsNumber() ? value->GetDouble() : 0;
  };
  coordinate.error = number("Error");
  coordinate.adjustment = number("Adjustment");
  coordinate.height = number("Height");
  if (const rapidjson::Value* const vec = find_member(*from, "Vec"); vec != nullptr && vec->IsArray()) {
    for (const rapidjson::Value& part : vec->GetArray())
      coordinate.vec.push_back(part.IsNumber() ? part.GetDouble() : 0);
  }
  return coordinate;
}

/// The places of the node of this name among the entries of a list.
void find_places(const rapidjson::Value* entries, const std::string& node, const std::string& area,
                 AllLocated& places) {
  if (entries == nullptr || !entries->IsArray()) return;
  for (const rapidjson::Value& entry : entries->GetArray()) {
    if (base::equal_ignoring_case(text_of(entry, "Node"), node))
      places.push_back({area + text_of(entry, "Segment"), coordinate_of(entry)});
  }
}

/// As milliseconds with three digits behind the point.
std::string in_milliseconds(Duration rtt) {
  std::array<char, 64> text{};
  const double value = std::chrono::duration<double, std::milli>(rtt).count();
  std::snprintf(text.data(), text.size(), "%.3f", value);
  return text.data();
}

class Rtt final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd rtt [options] NODE1 [NODE2]\n"
           "\n"
           "  Estimates the round-trip time between two nodes. NODE2 defaults to the agent's node.\n"
           "  With -wan, nodes are servers, named NODE.DATACENTER as in \"n1.dc1\".\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"wan", "", "Use WAN coordinates."}, wan_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.empty() || args.size() > 2)
      return fail_with_help(context, *this, "One or two node names must be specified");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    std::vector<std::string> nodes = args;
    if (nodes.size() < 2) {
      const Result<std::string> self = own_name(*client);
      if (!self.ok()) return fail(context, "Unable to look up agent info: ", self.status());
      nodes.push_back(*self);
    }
    if (wan_) {
      for (const std::string& node : nodes) {
        if (base::split(node, '.').size() != 2)
          return fail(context, "Node names must be specified as <node name>.<datacenter> with -wan");
      }
    }
    const Result<std::string> body =
        client->call({.path = wan_ ? "/v1/coordinate/datacenters" : "/v1/coordinate/nodes"});
    if (!body.ok()) return fail(context, "Error getting coordinates: ", body.status());
    const Result<rapidjson::Document> reply = parse_reply(*body);
    if (!reply.ok()) return fail(context, "Error getting coordinates: ", reply.status());

    const std::array<AllLocated, 2> places = {places_of(*reply, nodes[0]), places_of(*reply, nodes[1])};
    for (const Located& a : places[0]) {
      for (const Located& b : places[1]) {
        if (a.network != b.network) continue;
        const Duration rtt = model::estimate_rtt(a.coordinate, b.coordinate);
        if (format_.is_json()) return print_json_text(context, as_json(nodes, rtt));
        context.out << "Estimated " << nodes[0] << " <-> " << nodes[1] << " rtt: " << in_milliseconds(rtt)
                    << " ms (using " << (wan_ ? "WAN" : "LAN") << " coordinates)\n";
        return kExitSuccess;
      }
    }
    const std::string& missing = places[0].empty() ? nodes[0] : nodes[1];
    return fail(context, "Could not find a coordinate for node " + base::go_quote(missing));
  }

 private:
  std::string as_json(const std::vector<std::string>& nodes, Duration rtt) const {
    std::string json;
    codec::JsonWriter writer(json);
    writer.begin_object();
    writer.field("From", nodes[0]);
    writer.field("To", nodes[1]);
    writer.field("Pool", std::string_view(wan_ ? "WAN" : "LAN"));
    writer.field("Milliseconds", std::chrono::duration<double, std::milli>(rtt).count());
    writer.end_object();
    return json;
  }

  /// As the lists have it.
  Result<std::string> own_name(ApiClient& client) const {
    const Result<std::string> body = client.call({.path = "/v1/agent/self"});
    if (!body.ok()) return body.status();
    const Result<rapidjson::Document> reply = parse_reply(*body);
    if (!reply.ok()) return reply.status();
    const rapidjson::Value* const config = find_member(*reply, "Config");
    if (config == nullptr) return Status(Code::kDataLoss, "the agent did not report its node name");
    const std::string name = text_of(*config, "NodeName");
    return wan_ ? name + "." + text_of(*config, "Datacenter") : name;
  }

  AllLocated places_of(const rapidjson::Value& reply, const std::string& node) const {
    AllLocated places;
    if (!wan_) {
      find_places(&reply, node, "", places);
      return places;
    }
    if (!reply.IsArray()) return places;
    const std::size_t dot = node.find('.');
    for (const rapidjson::Value& datacenter : reply.GetArray()) {
      if (text_of(datacenter, "Datacenter") != node.substr(dot + 1)) continue;
      find_places(find_member(datacenter, "Coordinates"), node.substr(0, dot),
                  text_of(datacenter, "AreaID") + "/", places);
    }
    return places;
  }

  HttpOptions http_;
  OutputFormat format_;
  bool wan_ = false;
};

}  // namespace

std::unique_ptr<Command> make_rtt() { return std::make_unique<Rtt>(); }

}  // namespace discovery::cli
