#pragma once

/// \file
/// The arguments of RPC methods that read: the common options, and the members of the query.

#include <string>
#include <type_traits>
#include <utility>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/query.h"

namespace discovery::rpc {

/// Who asks, as those who sort by distance want to know.
struct Source {
  std::string node;
  std::string address;
  std::string datacenter{};  ///< distances from a node of another one are not known
  bool operator==(const Source&) const = default;
};
template <class Archive, codec::Described<Source> R>
void describe(Archive& archive, R& source) {
  archive.field("Node", source.node);
  archive.field("Ip", source.address);
  archive.field("Datacenter", source.datacenter);
}

/// What all reads have.
struct ReadOptions {
  std::string datacenter{};
  std::string token{};
  std::string filter{};
  Index min_index = 0;
  Duration wait{};
  bool stale = false;
  bool consistent = false;
  Source source{};
};
template <class Archive, codec::Described<ReadOptions> R>
void describe(Archive& archive, R& options) {
  const codec::FieldOptions optional{.omit_empty = true};
  archive.field("AllowStale", options.stale, optional);
  archive.field("Datacenter", options.datacenter, optional);
  archive.field("Filter", options.filter, optional);
  archive.duration("MaxQueryTime", options.wait, optional);
  archive.field("MinQueryIndex", options.min_index, optional);
  archive.field("RequireConsistent", options.consistent, optional);
  archive.field("Source", options.source, optional);
  archive.field("Token", options.token, optional);
}

/// The wire names of a query's members. Specialised in the file of the RPC service that carries the query, or
/// below if several services do.
template <class Q>
struct QueryFields {
  static_assert(std::is_empty_v<Q>, "a query with members needs a specialisation of QueryFields");
  template <class Archive, class R>
  static void describe(Archive&, R&) {}
};

template <model::OneOf<model::ListServiceInstances, model::ListServiceHealth> Q>
struct QueryFields<Q> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    bool connect = query.role == model::ServiceRole::kConnect;
    bool ingress = query.role == model::ServiceRole::kIngress;
    bool by_tags = !query.tags.empty();
    archive.field("Connect", connect, {.omit_empty = true});
    archive.field("Ingress", ingress, {.omit_empty = true});
    archive.field("MergeCentralConfig", query.merged, {.omit_empty = true});
    archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
    archive.field("PeerName", query.peer, {.omit_empty = true});
    archive.field("ServiceName", query.service);
    archive.field("ServiceTags", query.tags, {.omit_empty = true});
    archive.field("TagFilter", by_tags, {.omit_empty = true});
    if constexpr (!std::is_const_v<R>) {
      std::string tag;  // what older agents send, who know one only
      archive.field("ServiceTag", tag);
      if (!by_tags) query.tags.clear();
      if (by_tags && query.tags.empty()) query.tags = {std::move(tag)};
      if (connect) query.role = model::ServiceRole::kConnect;
      if (ingress) query.role = model::ServiceRole::kIngress;
    }
  }
};

/// A question and how it is asked: what a read method takes. Either is const where it is written.
template <class Q, class O>
struct Arguments {
  Q& query;
  O& options;
};
template <class T>
inline constexpr bool kIsArguments = false;
template <class Q, class O>
inline constexpr bool kIsArguments<Arguments<Q, O>> = true;

template <class Archive, class R>
requires kIsArguments<std::remove_const_t<R>>
void describe(Archive& archive, R& arguments) {
  describe(archive, arguments.options);
  QueryFields<std::remove_cvref_t<decltype(arguments.query)>>::describe(archive, arguments.query);
}

}  // namespace discovery::rpc
