#pragma once

/// \file
/// Checks that look at nothing themselves: those whose service reports in time
/// (https://developer.hashicorp.com/consul/docs/services/usage/checks#ttl-checks), and those that follow
/// other checks. Pure.

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/health/history.h"
#include "lib/agent/health/probe.h"
#include "lib/model/catalog/records.h"

namespace discovery::health {

/// How much of a check's output is kept unless configured otherwise, in bytes.
inline constexpr std::size_t kDefaultMaxOutput = 4096;

/// The output as it is kept: at most `limit` bytes of it, and then a note on how much there was.
std::string cut_output(std::string_view output, std::size_t limit);

/// The output of a check whose time has run out, with what it last reported.
std::string expired_output(std::string_view last_output);

/// What an alias mirrors (https://developer.hashicorp.com/consul/docs/services/usage/checks#alias-checks).
struct AliasTarget {
  std::string_view node;        ///< where the checks are; empty: all are of the right node
  std::string_view service_id;  ///< empty: the node itself
  std::string_view alias_id;    ///< the alias's own id, which it does not mirror
  bool service_exists = false;
};

/// The state of an alias: the worst of the node's checks and of those of the service. Pure.
ProbeResult evaluate_alias(const AliasTarget& target, std::span<const model::CheckPtr> checks);

// --- call check --------------------------------------------------------------------------------------------
// Checks that are functions of this program.

/// Passing if it returns ok, warning for kResourceExhausted, else critical; the message is the output. What
/// it throws counts as critical. It runs on a thread of its own and may wait; it should end soon once `stop`
/// is requested.
using CallFunction = std::function<Status(std::stop_token stop)>;

/// A function that is a check, and how it is run.
struct CallSpec {
  std::string id;
  CallFunction probe;
  Duration interval{};
  Duration timeout{};  ///< then it is asked to stop, and the run counts as critical
  Thresholds counts{};
};

/// A probe that calls a function, by the world's `callers`, which it makes if there are none. While a
/// function goes on after its timeout, further runs end at once and are critical: there is never more than
/// one of it.
std::unique_ptr<Probe> make_call_probe(ProbeWorld& world, CallFunction function, Duration timeout,
                                       std::size_t max_output);

}  // namespace discovery::health
