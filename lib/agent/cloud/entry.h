#pragma once

/// \file
/// The `provider=NAME key=value ...` entries of `retry_join` (docs/operators/cloud-join.md). Pure.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>

namespace discovery::cloud {

/// A validated entry of a supported provider.
struct Entry {
  std::vector<std::pair<std::string, std::string>> pairs{};  ///< the provider's keys, in the order given
  std::vector<std::string> warnings{};                       ///< one for each other key

  /// The value of `key`; empty if it is not given.
  std::string operator[](std::string_view key) const;
  /// The entry for display, without credentials.
  std::string redacted() const;
};

/// Whether `text` is meant as a provider entry. No address contains '=', so a mistyped entry is never sent to
/// a name server or logged as a host name.
inline bool is_provider_entry(std::string_view text) { return text.find('=') != std::string_view::npos; }

/// kInvalidArgument, with a message that quotes no value but the provider's name.
Result<Entry> parse_entry(std::string_view text);

/// The first error of parse_entry() in a list that may also hold addresses.
Status check_entries(const std::vector<std::string>& list);

/// For a list that another machine has sent. kInvalidArgument if it has a provider entry, or a template that
/// may expand to one: an entry can name a kubeconfig, and so a program to run.
Status check_only_addresses(const std::vector<std::string>& list);

/// kInvalidArgument unless the provider is supported.
Status check_provider(std::string_view name);

/// `list` for display: addresses are unchanged, provider entries are redacted.
std::vector<std::string> redact_entries(std::vector<std::string> list);

/// For messages that quote unparsed input: cuts each line off where it assigns a credential.
std::string hide_credentials(std::string_view message);

/// A port from 1 to 65535; 0 for any other text.
std::uint16_t port_number(std::string_view text);

/// Whether `text` has 1 to 63 lower-case letters, digits and hyphens, as namespaces and regions do.
bool is_dns_label(std::string_view text);

}  // namespace discovery::cloud
