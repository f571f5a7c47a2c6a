#pragma once

/// \file
/// Estimates of the encoded size of a value. They decide whether it is encoded off the event loop, or
/// refused.

#include <cstddef>
#include <cstdint>
#include <span>

#include "lib/model/agent/local_agent.h"
#include "lib/model/query.h"

namespace discovery::model {

enum class Encoding : std::uint8_t { kJson, kMsgpack };

/// The approximate size in bytes, long strings and lists included. Counting stops once it exceeds `enough`.
/// Pure; any thread.
std::size_t encoded_size(const Value& value, Encoding encoding, std::size_t enough);
std::size_t encoded_size(std::span<const AgentService> services, Encoding encoding, std::size_t enough);
std::size_t encoded_size(std::span<const CheckPtr> checks, Encoding encoding, std::size_t enough);

}  // namespace discovery::model
