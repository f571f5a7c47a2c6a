#pragma once

/// \file
/// Types that the whole API shares: indexes, durations, and the options of reads and writes.

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>

#include <discovery/export.h>

namespace discovery::inline v0 {

/// A span of time. A timeout must not be negative.
using Duration = std::chrono::nanoseconds;

/// A position in the history of the replicated state. It increases with every write; 0 means none.
using Index = std::uint64_t;

/// How fresh a read must be (https://developer.hashicorp.com/consul/api-docs/features/consistency).
enum class Consistency : std::uint8_t {
  kDefault,     ///< the leader answers from its own state
  kConsistent,  ///< the leader first confirms its leadership with a quorum
  kStale,       ///< any server answers, also without a leader
};

/// The options of any call.
struct Call {
  std::string token{};       ///< the ACL token; empty: AgentOptions::token, or else the anonymous token
  std::string datacenter{};  ///< the target datacenter; empty: the instance's own
  Duration timeout{};        ///< 0: the instance's default
  std::stop_token stop{};    ///< cancels the call
};

/// The options of a read.
struct Read {
  Consistency consistency = Consistency::kDefault;
  /// An expression that each result must match, such as `Service.Meta.version == "2"`
  /// (https://developer.hashicorp.com/consul/api-docs/features/filtering). Not supported for keys.
  std::string filter{};
  Call call{};
};

/// The metadata of a result.
struct Meta {
  Index index = 0;  ///< the index of the result, which a blocking query waits to exceed
  /// Changes when a snapshot is restored; indexes of different epochs are not comparable.
  std::uint64_t epoch = 0;
  Duration last_contact{};    ///< the time since the answering server heard from the leader
  bool known_leader = false;  ///< whether the answering server knows a leader
  /// Whether the result is current. If false, the source is unreachable and this is its last known state,
  /// from `as_of`.
  bool live = true;
  /// If not `live`: when the source last confirmed the result.
  std::chrono::system_clock::time_point as_of{};
  /// Whether results were left out because the token lacks permission to read them.
  bool filtered_by_acls = false;
};

/// A value at one moment, with its metadata. Threads: a value; the data that it points to is immutable.
template <class T>
struct View {
  Meta meta{};
  std::shared_ptr<const T> value{};
};

}  // namespace discovery::inline v0
