#pragma once

/// \file
/// Queries and responses of a stub resolver. Pure.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/dns/wire.h"

namespace discovery::backends {

/// The response size that queries offer over UDP; it avoids fragmentation.
inline constexpr std::uint16_t kUdpPayloadBytes = 1232;

/// A recursive query, with EDNS or without.
std::string encode_query(std::uint16_t id, const dns::QuestionEntry& question, bool edns);

/// The response to that query; nothing if `bytes` is something else. A truncated one has no records.
std::optional<dns::Message> decode_response(const std::string& bytes, std::uint16_t id,
                                            const dns::QuestionEntry& question);

struct RecordSet {
  std::vector<dns::Record> records{};
  /// In seconds: the shortest TTL on the way to the records or, if there are none, that of their absence.
  std::uint32_t ttl = 0;
  /// Set if the response ends with an alias for this name, and says nothing about it.
  std::optional<dns::DomainName> unresolved{};
};

/// The answers to `question`, after following aliases.
RecordSet answers_of(const dns::Message& response, const dns::QuestionEntry& question);

/// The settings of resolv.conf(5) that apply to absolute names, with glibc's defaults and limits.
struct ResolverConfig {
  std::vector<std::string> servers{};  ///< at least one; an IPv6 address may have a zone
  std::chrono::seconds timeout{5};     ///< of one attempt
  std::size_t attempts = 2;            ///< for each server
  bool rotate = false;
  bool use_tcp = false;
  bool no_aaaa = false;
};
ResolverConfig read_resolver_config(std::string_view text);

}  // namespace discovery::backends
