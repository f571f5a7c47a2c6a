#pragma once

/// \file
/// The agents of a secured cluster, and their configuration text. Pure functions.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::cli::secure {

/// One agent's machine.
struct Machine {
  std::string name{};     ///< of its node and its directory
  std::string host{};     ///< a host name or an IP address
  std::string address{};  ///< the IP address to bind; empty: the agent detects it
  bool server = false;
};

/// What all agents share.
struct Settings {
  std::string datacenter{}, domain = "consul", gossip_key{};
  std::vector<std::string> join{};
  int bootstrap_expect = 0;
  std::string initial_management{};  ///< empty: servers do not install one
  std::string dns_token{};           ///< of the servers, and of a client without an agent token
};

/// One agent's tokens.
struct Tokens {
  std::string agent{};  ///< empty: none
  std::string recovery{};
};

/// Reads "[NAME=]HOST". The default name is the first server-N or client-N that none of `others` has.
Result<Machine> parse_machine(std::string_view argument, bool server, std::span<const Machine> others,
                              const std::string& domain);

/// Fails if one of `others` has the same name, host or address.
Status check_unique(const Machine& machine, std::span<const Machine> others);

/// The names that the agent's certificate needs.
std::vector<std::string> certificate_names(const Settings& settings, const Machine& machine);

/// An HCL string literal.
std::string hcl_quote(std::string_view text);

/// The text of agent.hcl, for an agent whose files are in `folder`.
std::string render_config(const Settings& settings, const Machine& machine, const Tokens& tokens,
                          const std::string& folder);

}  // namespace discovery::cli::secure
