#pragma once

/// \file
/// Intentions: which services may speak to which, in the mesh
/// (https://developer.hashicorp.com/consul/docs/connect/intentions). They are kept as the sources of a
/// service-intentions entry; here is how one of them is shown, changed and judged.

#include <cstdint>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/records.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/query.h"

namespace discovery::model {

inline constexpr std::string_view kAllow = "allow";
inline constexpr std::string_view kDeny = "deny";

/// One intention: a source of an entry, and its destination.
struct Intention {
  std::string id;  ///< only of one that was made by its ID
  std::string description;
  std::string source_peer;
  std::string source;
  std::string source_type;
  std::string destination;
  std::string action;           ///< "allow" or "deny"; empty: `permissions` decide
  codec::Opaque permissions{};  ///< what requests may be, if they are told apart
  codec::Opaque jwt{};
  Labels meta;
  std::int64_t precedence = 0;
  std::string created_at{};  ///< RFC 3339; only with an ID
  std::string updated_at{};
  std::string hash{};  ///< a digest of what it says; likewise
  RaftIndexes index;
};

/// How exact an intention is, from 9 (both names) to 5 (neither): the most exact one that fits decides.
std::int64_t precedence_of(std::string_view source, std::string_view destination);

/// The intentions of a service-intentions entry, in its order.
Intentions intentions_of(const ConfigEntry& entry);

/// Puts the most exact first, as they are shown; among equals by name.
void sort_by_precedence(Intentions& intentions);

/// What decides about connections from a source; null: nothing, so that the default counts. `matches` is
/// sorted, and about the destination. Names match in any letter case, as in the catalog.
const Intention* find_decisive(const Intentions& matches, std::string_view source,
                               std::string_view peer = {});
/// The same for connections to a destination, where `matches` is about the source.
const Intention* find_decisive_towards(const Intentions& matches, std::string_view destination);

/// Whether `a` decides instead of `b` if both match. Of two spellings of one source, the stricter wins.
bool outranks(const Intention& a, const Intention& b);

/// Whether it admits a connection of which no request is known: it allows, and requires no JWT.
bool allows_connections(const Intention& intention);

enum class IntentionVerb : std::uint8_t {
  kCreate,     ///< one with an ID
  kUpdate,     ///< the one of that ID
  kDelete,     ///< by ID, or by its names
  kUpsert,     ///< by its names
  kDeleteAll,  ///< of the old form, which no longer exists: the first thing that a new leader writes
};

/// A change of one intention.
struct IntentionChange {
  IntentionVerb verb = IntentionVerb::kUpsert;
  std::string id{};
  std::string source{};
  std::string destination{};
  hcl::Value value{};  ///< the source as it stands in the entry; null where it is deleted
};

/// The change that an intention asks for, as clients send it. kInvalidArgument: its permissions are none.
Result<IntentionChange> to_change(const Intention& intention, IntentionVerb verb);

/// The shape of an entry's sources.
const Shape& source_shape();

template <class Archive, codec::Described<Intention> R>
void describe(Archive& archive, R& intention) {
  const codec::FieldOptions optional{.omit_empty = true};
  std::string name_space = "default";
  if constexpr (codec::TellsNone<Archive> || !std::is_const_v<R>) {  // as Go's bytes
    if (!std::is_const_v<R> || !intention.created_at.empty()) archive.time("CreatedAt", intention.created_at);
    if (!std::is_const_v<R> || !intention.updated_at.empty()) archive.time("UpdatedAt", intention.updated_at);
  } else {
    archive.field("CreatedAt", intention.created_at, {.omit_empty = true, .hidden_from_filter = true});
    archive.field("UpdatedAt", intention.updated_at, {.omit_empty = true, .hidden_from_filter = true});
  }
  archive.field("ID", intention.id, optional);
  archive.field("Description", intention.description, optional);
  archive.field("SourceNS", name_space);
  archive.field("SourceName", intention.source);
  archive.field("DestinationNS", name_space);
  archive.field("DestinationName", intention.destination);
  archive.field("SourcePeer", intention.source_peer, optional);
  archive.field("SourceType", intention.source_type);
  archive.field("Action", intention.action, optional);
  archive.field("Permissions", intention.permissions, optional);
  archive.field("JWT", intention.jwt, optional);
  archive.field("Meta", intention.meta, optional);
  archive.field("Precedence", intention.precedence);
  archive.bytes("Hash", intention.hash, {.omit_empty = true, .hidden_from_filter = true});
  archive.field("CreateIndex", intention.index.create, {.hidden_from_filter = true});
  archive.field("ModifyIndex", intention.index.modify, {.hidden_from_filter = true});
}

}  // namespace discovery::model
