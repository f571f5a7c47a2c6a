#pragma once

/// \file
/// Which checks the servers accept, and which server runs each. Pure.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/health/passive_checks.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::agentless {

/// The gossip feature of servers with `agentless.enabled`.
inline constexpr const char* kGossipFeature = "al";

/// The status of an observation whose target is outside the reporter's networks.
inline constexpr std::string_view kRefusedStatus = "refused";

/// What checks cost, or by how much a change raises that.
struct Load {
  static constexpr std::int64_t kRateScale = 1000;

  std::int64_t checks = 0;
  std::int64_t rate = 0;  ///< probes in kRateScale seconds

  static Load of(const model::CheckSpec& spec);
  Load operator+(const Load& other) const { return {checks + other.checks, rate + other.rate}; }
  Load operator-(const Load& other) const { return {checks - other.checks, rate - other.rate}; }
};

/// The operator's settings.
struct Policy {
  std::vector<base::Cidr> allowed_networks{};
  Load limit{};
  std::size_t max_output = health::kDefaultMaxOutput;
  bool discard_output = false;
  /// A check's new output alone is written at most this often.
  Duration output_interval = std::chrono::minutes(5);

  /// kInvalidArgument for a kind of check that servers do not run, or a target that is certainly not
  /// allowed. Names and redirects are judged when they are dialed.
  Status permit(const model::CheckSpec& spec) const;
  /// kResourceExhausted if `added` raises `current` over the limit.
  Status permit(const Load& current, const Load& added) const;
  std::size_t output_limit(const model::CheckSpec& spec) const;
};

/// Validates a request as an agent would, and fills in its defaults. Idempotent. kInvalidArgument.
Status complete(model::AgentlessChange& change);

/// The server that probes the instance of `check`, by rendezvous hashing: when a server leaves, only its own
/// share moves. Empty if there is none.
std::string_view server_for(const model::HealthCheck& check, std::span<const std::string> servers);

/// Identifies this version of a check's record at every server.
std::uint64_t fingerprint(const model::HealthCheck& check);

inline constexpr std::string_view kUncheckedOutput =
    "Not checked, because no server with agentless.enabled leads";
/// Whether the check is critical only because no server has run it. Its next result counts at once.
inline bool is_unchecked(const model::HealthCheck& check) {
  return check.status == model::kCritical && check.output == kUncheckedOutput;
}

}  // namespace discovery::agentless
