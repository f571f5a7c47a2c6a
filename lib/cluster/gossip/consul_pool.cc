#include "lib/cluster/gossip/consul_pool.h"

#include <array>
#include <charconv>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/deflate/crc32.h"

namespace discovery::gossip {
namespace {

constexpr std::string_view kServerRole = "consul", kClientRole = "node";
constexpr std::string_view kFeature = "ft_";
/// Since this version each node has an id of its own.
constexpr std::array<unsigned, 3> kUniqueIds = {0, 8, 5};

std::string_view tag(const base::Labels& tags, std::string_view name) {
  const base::Text* value = tags.find(name);
  return value == nullptr ? std::string_view() : value->view();
}

template <class Number>
bool parse(std::string_view text, Number& out) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
  return !text.empty() && error == std::errc() && end == text.data() + text.size();
}

/// A tag that may be missing, but not wrong.
template <class Number>
bool parse_optional(std::string_view text, Number& out) {
  return text.empty() || parse(text, out);
}

/// "1.16.1:1a2b3c4d", also with something behind the numbers: "1.16.1-dev:".
std::optional<std::array<unsigned, 3>> parse_version(std::string_view build) {
  std::array<unsigned, 3> version{};
  const char* at = build.data();
  const char* const end = build.data() + build.size();
  for (std::size_t i = 0; i < version.size(); ++i) {
    const auto [next, error] = std::from_chars(at, end, version[i]);
    if (error != std::errc() || (i < 2 && (next == end || *next != '.'))) return std::nullopt;
    at = next + 1;
  }
  return version;
}

/// Who is met in a LAN pool.
class LanDoor {
 public:
  explicit LanDoor(const PoolAgent& self) : self_(self) {}

  Status operator()(std::span<const Node> nodes) const {
    std::map<std::string, base::Text, std::less<>> ids;
    for (const Node& node : nodes) {
      const base::Labels tags = decode_tags(node.meta);
      if (node.state != Node::State::kLeft) {
        if (Status status = check_id(node, tags, ids); !status.ok()) return status;
      }
      const std::string_view role = tag(tags, "role"), datacenter = tag(tags, "dc");
      if ((role == kServerRole || role == kClientRole) && datacenter != self_.datacenter)
        return refuse(node, " part of wrong datacenter '" + std::string(datacenter) + "'");
      if (!tag(tags, "fips").empty())
        return refuse(node, " is FIPS Consul; FIPS Consul is only available in Consul Enterprise");
      if (const std::string partition(tag(tags, "ap")); !partition.empty())
        return refuse(node,
                      " part of partition '" + partition + "'; Partitions are a Consul Enterprise feature");
      if (const std::string segment(tag(tags, "segment")); !segment.empty())
        return refuse(node,
                      " part of segment '" + segment + "'; Network Segments are a Consul Enterprise feature");
    }
    return {};
  }

 private:
  static Status refuse(const Node& node, const std::string& why) {
    return {Code::kPermissionDenied, "Member '" + node.name + "'" + why};
  }
  Status check_id(const Node& node, const base::Labels& tags,
                  std::map<std::string, base::Text, std::less<>>& ids) const {
    const std::string_view id = tag(tags, "id");
    if (id.empty()) return {};
    const std::string conflict = " has conflicting node ID '" + std::string(id) + "' with ";
    if (id == self_.id && !base::equal_ignoring_case(node.name, self_.name))
      return refuse(node, conflict + "this agent's ID");
    if (const auto other = ids.find(id); other != ids.end())
      return refuse(node, conflict + "member '" + other->second + "'");
    const auto version = parse_version(tag(tags, "build"));
    if (version && *version >= kUniqueIds) ids.emplace(id, node.name);
    return {};
  }

  const PoolAgent self_;
};

Status admit_servers(std::span<const Node> nodes) {
  for (const Node& node : nodes) {
    if (!read_server(node.name, decode_tags(node.meta)))
      return {Code::kPermissionDenied, "Member '" + node.name + "' is not a server"};
  }
  return {};
}

std::string member_hash(std::string_view node_id) {
  constexpr std::uint32_t kSmallest = 10'000;  // of five digits
  return '.' + std::to_string(kSmallest + base::crc32(node_id) % (9 * kSmallest));
}

}  // namespace

void set_cluster_id(base::Labels& tags, const std::string& id, const std::vector<std::string>& members) {
  constexpr std::size_t kMaxListedMembers = 12;  // all tags share 512 bytes
  const std::string_view release = tag(tags, kReleaseTag);
  std::string value = std::string(release.substr(0, release.find('+'))) + '+' + id;
  if (members.size() <= kMaxListedMembers)
    for (const std::string& member : members) value += member_hash(member);
  tags.set(kReleaseTag, value);
}

bool lists_member(const PoolAgent& server, std::string_view node_id) {
  return server.members.empty() || server.members.find(member_hash(node_id)) != std::string::npos;
}

std::string pool_name(const PoolAgent& agent, PoolKind pool) {
  return pool == PoolKind::kWan ? agent.name + "." + agent.datacenter : agent.name;
}

base::Labels pool_tags(const PoolAgent& agent, PoolKind pool) {
  base::Labels tags{{"role", agent.server ? kServerRole : kClientRole},
                    {"dc", agent.datacenter},
                    {"segment", ""},
                    {"id", agent.id},
                    {"vsn", "2"},
                    {"vsn_min", "2"},
                    {"vsn_max", "3"},
                    {"build", agent.build}};
  if (!agent.release.empty()) tags.set(kReleaseTag, agent.release);
  if (!agent.server) {
    if (agent.reconnect_timeout) tags.set("rc_tm", base::format_go_duration(*agent.reconnect_timeout));
    return tags;
  }
  const auto set_port = [&tags](const char* name, std::uint16_t port) {
    if (port != 0) tags.set(name, std::to_string(port));
  };
  const auto set_flag = [&tags](const char* name, bool flag) {
    if (flag) tags.set(name, "1");
  };
  tags.set("raft_vsn", std::to_string(agent.raft_version));
  tags.set("acls", agent.acls);
  set_port("port", agent.port);
  set_port("grpc_port", agent.grpc_port);
  set_port("grpc_tls_port", agent.grpc_tls_port);
  if (pool == PoolKind::kLan) set_port("wan_join_port", agent.wan_join_port);
  set_flag("bootstrap", agent.bootstrap || agent.expect == 1);
  if (agent.expect > 1) tags.set("expect", std::to_string(agent.expect));
  set_flag("nonvoter", !agent.voter);
  set_flag("read_replica", !agent.voter);
  set_flag("use_tls", agent.tls);
  for (const auto& [feature, version] : agent.features)
    tags.set(std::string(kFeature) + feature, std::to_string(version));
  return tags;
}

std::optional<PoolAgent> read_server(const Member& member) {
  if (member.meta.view().find("consul") == std::string_view::npos) return std::nullopt;  // their role
  return read_server(member.name, member.tags());
}

std::optional<PoolAgent> read_server(std::string_view name, const base::Labels& tags) {
  PoolAgent agent{.name = std::string(name), .server = true};
  agent.datacenter = tag(tags, "dc");
  agent.id = tag(tags, "id");
  agent.build = tag(tags, "build");
  const std::string_view release = tag(tags, kReleaseTag);
  agent.release = release.substr(0, release.find('+'));
  if (agent.release.size() < release.size()) {
    const std::string_view metadata = release.substr(agent.release.size() + 1);
    agent.cluster = metadata.substr(0, metadata.find('.'));
    agent.members = metadata.substr(agent.cluster.size());
  }
  agent.acls = tag(tags, "acls");
  agent.bootstrap = tags.find("bootstrap") != nullptr;
  agent.voter = tags.find("nonvoter") == nullptr && tags.find("read_replica") == nullptr;
  agent.tls = tags.find("use_tls") != nullptr;
  int protocol = 0;
  const bool understood = tag(tags, "role") == kServerRole && parse(tag(tags, "port"), agent.port) &&
                          parse(tag(tags, "vsn"), protocol) && parse_version(agent.build) &&
                          parse_optional(tag(tags, "expect"), agent.expect) &&
                          parse_optional(tag(tags, "raft_vsn"), agent.raft_version) &&
                          parse_optional(tag(tags, "wan_join_port"), agent.wan_join_port) &&
                          parse_optional(tag(tags, "grpc_port"), agent.grpc_port) &&
                          parse_optional(tag(tags, "grpc_tls_port"), agent.grpc_tls_port);
  if (!understood) return std::nullopt;
  for (const auto& [key, value] : tags) {
    if (!key.view().starts_with(kFeature)) continue;
    if (!parse(value.view(), agent.features[key.str().substr(kFeature.size())])) return std::nullopt;
  }
  return agent;
}

std::vector<std::string> missing_from_wan(const Serf& lan, const Serf& wan) {
  std::vector<std::string> missing;
  for (const auto& [name, member] : lan.members()) {
    if (member.status != Member::Status::kAlive) continue;
    const auto server = read_server(member);
    if (!server || server->wan_join_port == 0) continue;
    const std::string wan_name = pool_name(*server, PoolKind::kWan);
    const auto known = wan.members().find(wan_name);
    if (known != wan.members().end() && known->second.status == Member::Status::kAlive) continue;
    Address address = member.address;
    address.port = server->wan_join_port;
    missing.push_back(wan_name + "/" + to_endpoint(address).to_string());
  }
  return missing;
}

SerfOptions consul_pool(const PoolAgent& self, PoolKind pool) {
  SerfOptions options;
  if (pool == PoolKind::kWan) {
    options.swim = SwimOptions::wan();
    options.swim.gossip_nodes = 3;
    options.swim.admit = admit_servers;
    options.remember_places = true;
  } else {
    options.swim.admit = LanDoor(self);
    options.reconnect_tag = "rc_tm";
  }
  options.swim.name = pool_name(self, pool);
  options.swim.dead_node_reclaim = std::chrono::seconds(30);
  options.tags = pool_tags(self, pool);
  options.reconnect_timeout = std::chrono::hours(72);
  options.leave_propagate_delay = std::chrono::seconds(3);
  return options;
}

}  // namespace discovery::gossip
