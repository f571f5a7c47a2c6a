#pragma once

/// \file
/// Prepared queries: questions for healthy instances of a service that are kept under a name
/// (https://developer.hashicorp.com/consul/api-docs/query). A template is one that answers to all names that
/// begin with its own, and is filled in from the rest of them.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"

namespace discovery::model {

/// \name The parts of a query. Errors of those who read them name these types.
/// @{
struct QueryFailoverTarget {
  std::string peer{};
  std::string datacenter{};
};

/// Where else to look if nothing is found here.
struct QueryFailoverOptions {
  std::int64_t nearest_n = 0;  ///< in so many of the nearest datacenters
  std::optional<std::vector<std::string>> datacenters{};
  std::optional<std::vector<QueryFailoverTarget>> targets{};  ///< instead of the former two
};

/// Which instances are wanted. Lists that are not there and empty ones mean the same, but are shown as they
/// were given.
struct ServiceQuery {
  std::string service{};
  std::string sameness_group{};  ///< there are none: must be empty
  QueryFailoverOptions failover{};
  bool only_passing = false;                                   ///< not those with a warning either
  std::optional<std::vector<std::string>> ignore_check_ids{};  ///< checks that do not count
  std::string near{};  ///< the node whose nearest come first; "_agent": who asks, "_ip": where it asks from
  std::optional<std::vector<std::string>> tags{};  ///< all of these, and none of those behind a "!"
  std::optional<Labels> node_meta{};
  std::optional<Labels> service_meta{};
  bool connect = false;  ///< those that speak for the service in the mesh
  std::string peer{};    ///< the cluster that the service is imported from
};

struct QueryTemplateOptions {
  std::string type{};  ///< kNamePrefixMatch; empty: it is no template
  std::string regexp{};
  bool remove_empty_tags = false;
};

struct QueryDNSOptions {
  std::string ttl{};  ///< as it was given, such as "10s"; empty: that of the service
};
/// @}

inline constexpr std::string_view kNamePrefixMatch = "name_prefix_match";

/// A prepared query. A value; once it is in the state it is shared and immutable.
struct PreparedQuery {
  std::string id{};       ///< a UUID, chosen by the server
  std::string name{};     ///< what it is found by; without one it lives as long as its session
  std::string session{};  ///< the session that it ends with
  std::string token{};    ///< what it is executed with, whoever asks
  QueryTemplateOptions template_options{};
  ServiceQuery service{};
  QueryDNSOptions dns{};
  RaftIndexes index{};

  bool is_template() const noexcept { return !template_options.type.empty(); }
};

/// Says what is wrong with a query by itself, but for its template: see check_template(). kInvalidArgument
/// with Consul's text.
Status validate(const PreparedQuery& query);

/// Whether a template can be filled in, with the shortest name that it takes. kFailedPrecondition with
/// Consul's text.
Status check_template(const PreparedQuery& query);

/// A template as it is for a name, asked from an agent in a network segment. kInvalidArgument.
Result<PreparedQuery> fill_in(const PreparedQuery& query, std::string_view name, std::string_view segment);

/// Whether an instance has all the tags that are wanted, and none of the others.
bool matches_tags(const ServiceQuery& query, const ServiceInstance& instance);
/// Whether the checks that count let an instance be used.
bool is_healthy(const ServiceQuery& query, const std::vector<CheckPtr>& checks);

/// What executing a query found.
struct QueryExecution {
  std::string service{};
  CheckServiceNodes nodes{};
  QueryDNSOptions dns{};
  std::string datacenter{};    ///< where they are; empty: in the one that was asked
  std::string peer{};          ///< or the cluster that they are imported from
  std::int64_t failovers = 0;  ///< in how many other places it was looked
  /// The node that was to be near; empty: none.
  std::string near{};
  bool by_client = false;  ///< that node is the one that the question came from
  /// The nodes are in the order of their distance: how many of them are equally far, the nearest first. Those
  /// come by turns; see in_turn().
  std::vector<std::size_t> ties{};
  /// For who fails over to other datacenters; null where that is somebody else. Never shown.
  PreparedQueryPtr executed{};
};

/// The order in which one client is to try what was found: among equals another one for each `draw`, a random
/// number, and the instance on the near node first. At most `limit` of them; 0: all. The pointers are into
/// `found`. Pure.
std::vector<const CheckServiceNode*> in_turn(const QueryExecution& found, std::uint64_t draw,
                                             std::size_t limit = 0);

template <class Archive, codec::Described<QueryFailoverTarget> R>
void describe(Archive& archive, R& target) {
  archive.field("Peer", target.peer);
  archive.field("Datacenter", target.datacenter);
}

template <class Archive, codec::Described<QueryFailoverOptions> R>
void describe(Archive& archive, R& failover) {
  archive.field("NearestN", failover.nearest_n);
  archive.field("Datacenters", failover.datacenters);
  archive.field("Targets", failover.targets);
}

template <class Archive, codec::Described<ServiceQuery> R>
void describe(Archive& archive, R& query) {
  archive.field("Service", query.service);
  archive.field("SamenessGroup", query.sameness_group);
  archive.field("Failover", query.failover);
  archive.field("OnlyPassing", query.only_passing);
  archive.field("IgnoreCheckIDs", query.ignore_check_ids);
  archive.field("Near", query.near);
  archive.field("Tags", query.tags);
  archive.field("NodeMeta", query.node_meta);
  archive.field("ServiceMeta", query.service_meta);
  archive.field("Connect", query.connect);
  archive.field("Peer", query.peer);
}

template <class Archive, codec::Described<QueryTemplateOptions> R>
void describe(Archive& archive, R& options) {
  archive.field("Type", options.type);
  archive.field("Regexp", options.regexp);
  archive.field("RemoveEmptyTags", options.remove_empty_tags);
}

template <class Archive, codec::Described<QueryDNSOptions> R>
void describe(Archive& archive, R& options) {
  archive.field("TTL", options.ttl);
}

template <class Archive, codec::Described<PreparedQuery> R>
void describe(Archive& archive, R& query) {
  archive.field("ID", query.id);
  archive.field("Name", query.name);
  archive.field("Session", query.session);
  archive.field("Token", query.token);
  archive.field("Template", query.template_options);
  archive.field("Service", query.service);
  archive.field("DNS", query.dns);
  archive.field("CreateIndex", query.index.create);
  archive.field("ModifyIndex", query.index.modify);
}

/// Only written.
template <class Archive>
void describe(Archive& archive, const QueryExecution& found) {
  archive.field("Service", found.service);
  archive.field("Nodes", found.nodes);
  archive.field("DNS", found.dns);
  archive.field("Datacenter", found.datacenter);
  archive.field("PeerName", found.peer);
  archive.field("Failovers", found.failovers);
}

}  // namespace discovery::model
