#include "daemon/cli/cli.h"

#include <algorithm>
#include <array>
#include <new>
#include <optional>
#include <system_error>

#include "daemon/agent/flags.h"
#include "daemon/cli/acl_templates.h"
#include "daemon/cli/command_texts.h"
#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cli {
namespace {

using model::AclKind;

/// What kind of row of the table a command is.
enum class Kind {
  kAgent,        ///< runs the agent
  kCommand,      ///< made by its factory
  kGroup,        ///< only has commands below it
  kUnavailable,  ///< a command of Consul's that is refused, with the synopsis as the reason; not listed
};

struct Entry {
  std::string_view name;  ///< words separated by one space
  Kind kind;
  std::string_view synopsis{};
  CommandFactory make = nullptr;
};

/// Every command, sorted by name as it is listed.
constexpr std::array kCommands{
    Entry{"acl", Kind::kGroup, "Manages ACLs"},
    Entry{"acl auth-method", Kind::kGroup, "Manages auth methods"},
    Entry{"acl auth-method create", Kind::kCommand, "Creates an auth method",
          &AclCommands<AclKind::kAuthMethod>::create},
    Entry{"acl auth-method delete", Kind::kCommand, "Deletes an auth method",
          &AclCommands<AclKind::kAuthMethod>::remove},
    Entry{"acl auth-method list", Kind::kCommand, "Lists auth methods",
          &AclCommands<AclKind::kAuthMethod>::list},
    Entry{"acl auth-method read", Kind::kCommand, "Shows an auth method",
          &AclCommands<AclKind::kAuthMethod>::read},
    Entry{"acl auth-method update", Kind::kCommand, "Updates an auth method",
          &AclCommands<AclKind::kAuthMethod>::update},
    Entry{"acl binding-rule", Kind::kGroup, "Manages binding rules"},
    Entry{"acl binding-rule create", Kind::kCommand, "Creates a binding rule",
          &AclCommands<AclKind::kBindingRule>::create},
    Entry{"acl binding-rule delete", Kind::kCommand, "Deletes a binding rule",
          &AclCommands<AclKind::kBindingRule>::remove},
    Entry{"acl binding-rule list", Kind::kCommand, "Lists binding rules",
          &AclCommands<AclKind::kBindingRule>::list},
    Entry{"acl binding-rule read", Kind::kCommand, "Shows a binding rule",
          &AclCommands<AclKind::kBindingRule>::read},
    Entry{"acl binding-rule update", Kind::kCommand, "Updates a binding rule",
          &AclCommands<AclKind::kBindingRule>::update},
    Entry{"acl bootstrap", Kind::kCommand, "Creates the initial management token", &make_acl_bootstrap},
    Entry{"acl explain", Kind::kCommand, "Explains an ACL decision", &make_acl_explain},
    Entry{"acl learn", Kind::kCommand, "Derives policies from recorded token use", &make_acl_learn},
    Entry{"acl policy", Kind::kGroup, "Manages policies"},
    Entry{"acl policy create", Kind::kCommand, "Creates a policy", &AclCommands<AclKind::kPolicy>::create},
    Entry{"acl policy delete", Kind::kCommand, "Deletes a policy", &AclCommands<AclKind::kPolicy>::remove},
    Entry{"acl policy list", Kind::kCommand, "Lists policies", &AclCommands<AclKind::kPolicy>::list},
    Entry{"acl policy read", Kind::kCommand, "Shows a policy", &AclCommands<AclKind::kPolicy>::read},
    Entry{"acl policy update", Kind::kCommand, "Updates a policy", &AclCommands<AclKind::kPolicy>::update},
    Entry{"acl role", Kind::kGroup, "Manages roles"},
    Entry{"acl role create", Kind::kCommand, "Creates a role", &AclCommands<AclKind::kRole>::create},
    Entry{"acl role delete", Kind::kCommand, "Deletes a role", &AclCommands<AclKind::kRole>::remove},
    Entry{"acl role list", Kind::kCommand, "Lists roles", &AclCommands<AclKind::kRole>::list},
    Entry{"acl role read", Kind::kCommand, "Shows a role", &AclCommands<AclKind::kRole>::read},
    Entry{"acl role update", Kind::kCommand, "Updates a role", &AclCommands<AclKind::kRole>::update},
    Entry{"acl set-agent-token", Kind::kCommand, "Sets one of the agent's tokens", &make_acl_set_agent_token},
    Entry{"acl templated-policy", Kind::kGroup, "Shows policy templates"},
    Entry{"acl templated-policy list", Kind::kCommand, "Lists policy templates", &make_acl_template_list},
    Entry{"acl templated-policy preview", Kind::kCommand, "Shows the policy that a template produces",
          &make_acl_template_preview},
    Entry{"acl templated-policy read", Kind::kCommand, "Shows a policy template", &make_acl_template_read},
    Entry{"acl token", Kind::kGroup, "Manages tokens"},
    Entry{"acl token clone", Kind::kCommand, "Clones a token", &make_acl_token_clone},
    Entry{"acl token create", Kind::kCommand, "Creates a token", &AclCommands<AclKind::kToken>::create},
    Entry{"acl token delete", Kind::kCommand, "Deletes a token", &AclCommands<AclKind::kToken>::remove},
    Entry{"acl token list", Kind::kCommand, "Lists tokens", &AclCommands<AclKind::kToken>::list},
    Entry{"acl token read", Kind::kCommand, "Shows a token", &AclCommands<AclKind::kToken>::read},
    Entry{"acl token update", Kind::kCommand, "Updates a token", &AclCommands<AclKind::kToken>::update},
    Entry{"agent", Kind::kAgent, "Runs the agent"},
    Entry{"catalog", Kind::kGroup, "Shows the catalog of nodes and services"},
    Entry{"catalog datacenters", Kind::kCommand, "Lists the datacenters", &make_catalog_datacenters},
    Entry{"catalog nodes", Kind::kCommand, "Lists the nodes of a datacenter", &make_catalog_nodes},
    Entry{"catalog services", Kind::kCommand, "Lists the services of a datacenter", &make_catalog_services},
    Entry{"completion", Kind::kCommand, "Prints a shell completion script", &make_completion},
    Entry{"config", Kind::kGroup, "Reads and writes config entries"},
    Entry{"config delete", Kind::kCommand, "Deletes a config entry", &make_config_delete},
    Entry{"config list", Kind::kCommand, "Lists the config entries of a kind", &make_config_list},
    Entry{"config read", Kind::kCommand, "Shows a config entry", &make_config_read},
    Entry{"config write", Kind::kCommand, "Creates or updates a config entry", &make_config_write},
    Entry{"connect", Kind::kGroup, "Manages the service mesh"},
    Entry{"connect ca", Kind::kGroup, "Manages the Connect CA"},
    Entry{"connect ca get-config", Kind::kCommand, "Shows the CA configuration", &make_connect_ca_get_config},
    Entry{"connect ca set-config", Kind::kCommand, "Updates the CA configuration",
          &make_connect_ca_set_config},
    Entry{"connect envoy", Kind::kCommand, "Runs Envoy as a sidecar or gateway", &make_connect_envoy},
    Entry{"connect explain", Kind::kCommand, "Explains why a service can or cannot reach another",
          &make_connect_explain},
    Entry{"connect expose", Kind::kCommand, "Exposes a service on an ingress gateway", &make_connect_expose},
    Entry{"connect grpc-bootstrap", Kind::kCommand, "Prints the xDS bootstrap for gRPC clients",
          &make_connect_grpc_bootstrap},
    Entry{"connect proxy", Kind::kCommand, "Runs the built-in proxy", &make_connect_proxy},
    Entry{"connect redirect-traffic", Kind::kCommand, "Redirects traffic through a transparent proxy",
          &make_connect_redirect_traffic},
    Entry{"debug", Kind::kCommand, "Records an agent's state, metrics and log", &make_debug},
    Entry{"doctor", Kind::kCommand, "Finds problems in the cluster and names their remedies", &make_doctor},
    Entry{"event", Kind::kCommand, "Sends an event to the nodes of a datacenter", &make_event},
    Entry{"exec", Kind::kUnavailable, "agents never run remote commands; use ssh, or event with a watch"},
    Entry{"force-leave", Kind::kCommand, "Marks a failed member as left", &make_force_leave},
    Entry{"info", Kind::kCommand, "Shows the agent's runtime statistics", &make_info},
    Entry{"intention", Kind::kGroup, "Manages intentions"},
    Entry{"intention check", Kind::kCommand, "Checks whether a connection is allowed", &make_intention_check},
    Entry{"intention create", Kind::kCommand, "Allows or denies connections", &make_intention_create},
    Entry{"intention delete", Kind::kCommand, "Deletes an intention", &make_intention_delete},
    Entry{"intention get", Kind::kCommand, "Shows an intention", &make_intention_get},
    Entry{"intention list", Kind::kCommand, "Lists all intentions", &make_intention_list},
    Entry{"intention match", Kind::kCommand, "Lists the intentions that match a service",
          &make_intention_match},
    Entry{"join", Kind::kCommand, "Joins the agent to a cluster", &make_join},
    Entry{"keygen", Kind::kCommand, "Generates a gossip encryption key", &make_keygen},
    Entry{"keyring", Kind::kCommand, "Manages gossip encryption keys", &make_keyring},
    Entry{"kv", Kind::kGroup, "Reads and writes the key-value store"},
    Entry{"kv delete", Kind::kCommand, "Deletes keys", &make_kv_delete},
    Entry{"kv export", Kind::kCommand, "Prints keys as JSON", &make_kv_export},
    Entry{"kv get", Kind::kCommand, "Reads and lists keys", &make_kv_get},
    Entry{"kv history", Kind::kCommand, "Shows earlier versions of keys", &make_kv_history},
    Entry{"kv history-policy", Kind::kGroup, "Manages the prefixes that have history"},
    Entry{"kv history-policy delete", Kind::kCommand, "Disables history for a prefix",
          &make_kv_history_policy_delete},
    Entry{"kv history-policy list", Kind::kCommand, "Lists the prefixes that have history",
          &make_kv_history_policy_list},
    Entry{"kv history-policy set", Kind::kCommand, "Enables history for a prefix",
          &make_kv_history_policy_set},
    Entry{"kv import", Kind::kCommand, "Writes keys from JSON", &make_kv_import},
    Entry{"kv purge-history", Kind::kCommand, "Drops earlier versions of keys", &make_kv_purge_history},
    Entry{"kv put", Kind::kCommand, "Writes a key", &make_kv_put},
    Entry{"kv rollback", Kind::kCommand, "Restores earlier versions of keys", &make_kv_rollback},
    Entry{"leave", Kind::kCommand, "Leaves the cluster and stops the agent", &make_leave},
    Entry{"lock", Kind::kCommand, "Runs a program while holding a lock", &make_lock},
    Entry{"login", Kind::kCommand, "Obtains a token from an auth method", &make_login},
    Entry{"logout", Kind::kCommand, "Revokes a token obtained by login", &make_logout},
    Entry{"maint", Kind::kCommand, "Shows, enables or disables maintenance mode", &make_maint},
    Entry{"manual", Kind::kCommand, "Prints the manual page", &make_manual},
    Entry{"members", Kind::kCommand, "Lists the members of the cluster", &make_members},
    Entry{"monitor", Kind::kCommand, "Streams the agent's log", &make_monitor},
    Entry{"operator", Kind::kGroup, "Administers the servers"},
    Entry{"operator autopilot", Kind::kGroup, "Manages Autopilot"},
    Entry{"operator autopilot get-config", Kind::kCommand, "Shows the Autopilot configuration",
          &make_autopilot_get_config},
    Entry{"operator autopilot set-config", Kind::kCommand, "Updates the Autopilot configuration",
          &make_autopilot_set_config},
    Entry{"operator autopilot state", Kind::kCommand, "Shows server health", &make_autopilot_state},
    Entry{"operator migrate", Kind::kGroup, "Assists migration from Consul"},
    Entry{"operator migrate check", Kind::kCommand, "Checks a Consul cluster for unsupported features",
          &make_migrate_check},
    Entry{"operator raft", Kind::kGroup, "Manages Raft peers"},
    Entry{"operator raft list-peers", Kind::kCommand, "Lists Raft peers", &make_raft_list_peers},
    Entry{"operator raft remove-peer", Kind::kCommand, "Removes a Raft peer", &make_raft_remove_peer},
    Entry{"operator raft transfer-leader", Kind::kCommand, "Transfers leadership",
          &make_raft_transfer_leader},
    Entry{"operator usage", Kind::kGroup, "Shows usage counts"},
    Entry{"operator usage instances", Kind::kCommand, "Counts services, instances and nodes",
          &make_usage_instances},
    Entry{"peering", Kind::kGroup, "Manages cluster peerings"},
    Entry{"peering delete", Kind::kCommand, "Deletes a peering", &make_peering_delete},
    Entry{"peering establish", Kind::kCommand, "Establishes a peering", &make_peering_establish},
    Entry{"peering exported-services", Kind::kUnavailable, "use `peering read -format=json`"},
    Entry{"peering generate-token", Kind::kCommand, "Generates a peering token",
          &make_peering_generate_token},
    Entry{"peering list", Kind::kCommand, "Lists peerings", &make_peering_list},
    Entry{"peering read", Kind::kCommand, "Shows a peering", &make_peering_read},
    Entry{"protection", Kind::kGroup, "Manages protection against mass check failures"},
    Entry{"protection delete", Kind::kCommand, "Deletes a protection threshold", &make_protection_delete},
    Entry{"protection list", Kind::kCommand, "Lists protection thresholds and their state",
          &make_protection_list},
    Entry{"protection set", Kind::kCommand, "Sets a protection threshold", &make_protection_set},
    Entry{"reload", Kind::kCommand, "Reloads the agent's configuration", &make_reload},
    Entry{"resource", Kind::kUnavailable, "there is no resource API"},
    Entry{"rtt", Kind::kCommand, "Estimates the round-trip time between nodes", &make_rtt},
    Entry{"secure", Kind::kCommand, "Generates certificates, keys and configuration for a cluster",
          &make_secure},
    Entry{"services", Kind::kGroup, "Registers services with the agent"},
    Entry{"services deregister", Kind::kCommand, "Deregisters services", &make_services_deregister},
    Entry{"services export", Kind::kCommand, "Exports a service to cluster peers", &make_services_export},
    Entry{"services exported-services", Kind::kUnavailable, "use `peering read -format=json`"},
    Entry{"services register", Kind::kCommand, "Registers services with the agent", &make_services_register},
    Entry{"session", Kind::kGroup, "Shows, creates and destroys sessions"},
    Entry{"session create", Kind::kCommand, "Creates a session", &make_session_create},
    Entry{"session destroy", Kind::kCommand, "Destroys a session", &make_session_destroy},
    Entry{"session info", Kind::kCommand, "Shows a session", &make_session_info},
    Entry{"session list", Kind::kCommand, "Lists the sessions of a datacenter", &make_session_list},
    Entry{"session renew", Kind::kCommand, "Renews a session that has a TTL", &make_session_renew},
    Entry{"snapshot", Kind::kGroup, "Saves, restores and inspects snapshots of the state"},
    Entry{"snapshot inspect", Kind::kCommand, "Shows the contents of a snapshot", &make_snapshot_inspect},
    Entry{"snapshot restore", Kind::kCommand, "Replaces the state with a snapshot", &make_snapshot_restore},
    Entry{"snapshot save", Kind::kCommand, "Saves the state to a file", &make_snapshot_save},
    Entry{"tls", Kind::kGroup, "Creates TLS certificates"},
    Entry{"tls ca", Kind::kGroup, "Manages the agent CA"},
    Entry{"tls ca create", Kind::kCommand, "Creates a certificate authority", &make_tls_ca_create},
    Entry{"tls cert", Kind::kGroup, "Manages agent certificates"},
    Entry{"tls cert create", Kind::kCommand, "Creates a certificate and its key", &make_tls_cert_create},
    Entry{"troubleshoot", Kind::kUnavailable, "agents do not query Envoy's admin API; use `connect explain`"},
    Entry{"validate", Kind::kCommand, "Checks configuration files", &make_validate},
    Entry{"version", Kind::kCommand, "Prints the version", &make_version},
    Entry{"watch", Kind::kCommand, "Prints a query result, or runs a handler on each change", &make_watch},
};

const Entry* find(std::string_view name) {
  const auto at = std::find_if(kCommands.begin(), kCommands.end(),
                               [&](const Entry& entry) { return entry.name == name; });
  return at == kCommands.end() ? nullptr : &*at;
}

bool is_help(std::string_view arg) { return arg == "-h" || arg == "-help" || arg == "--help"; }
bool is_version(std::string_view arg) { return arg == "-v" || arg == "-version" || arg == "--version"; }

/// What the arguments ask for.
struct Request {
  const Entry* entry = nullptr;         ///< null: no command, or one that is not known
  std::span<const std::string> args{};  ///< behind the command
  bool help = false;                    ///< "-h" anywhere before a "--"
  bool version = false;                 ///< "-v" before the command
  std::optional<std::string> flag{};    ///< another flag before the command
  bool named = false;                   ///< there is a command, known or not
};

Request parse(std::span<const std::string> args) {
  Request request;
  for (std::size_t i = 0; i < args.size() && args[i] != "--"; ++i) {
    const std::string& arg = args[i];
    if (is_help(arg)) {
      request.help = true;
    } else if (request.named || arg.empty()) {
      continue;
    } else if (is_version(arg)) {
      request.version = true;
    } else if (arg[0] == '-') {
      request.flag = arg;
    } else {
      request.named = true;
      request.entry = find(arg);
      request.args = args.subspan(i + 1);
      while (request.entry != nullptr && !request.args.empty()) {
        const Entry* const below = find(std::string(request.entry->name) + " " + request.args[0]);
        if (below == nullptr) break;
        request.entry = below;
        request.args = request.args.subspan(1);
      }
    }
  }
  return request;
}

/// The commands directly below `group` (all top-level ones if it is empty), with their synopses.
std::string listing(std::string_view group) {
  const std::string prefix = group.empty() ? "" : std::string(group) + " ";
  std::vector<std::vector<std::string>> rows;
  for (const Entry& entry : kCommands) {
    if (entry.kind == Kind::kUnavailable || !entry.name.starts_with(prefix)) continue;
    const std::string_view name = entry.name.substr(prefix.size());
    if (name.find(' ') == std::string_view::npos) {
      rows.push_back({"    " + std::string(name), std::string(entry.synopsis)});
    }
  }
  constexpr std::size_t kGap = 4;
  return columns(rows, kGap) + "\n";
}

std::string overview() {
  return "Usage: discoveryd [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n" +
         listing("");
}

std::string group_help(const Entry& group) {
  const std::string name(group.name);
  return "Usage: discoveryd " + name + " <subcommand> [options] [args]\n\n  " + std::string(group.synopsis) +
         ".\n\n  For help on a subcommand, run \"discoveryd " + name +
         " <subcommand> -h\".\n\nSubcommands:\n" + listing(name);
}

std::string command_help(const Command& command, const FlagSet& flags) {
  const std::string help = std::string(command.usage()) + "\n" + flags.usage();
  return std::string(base::trim(help)) + "\n";
}

int run_command(Command& command, bool help, std::span<const std::string> args, Context& context) {
  FlagSet flags;
  command.declare(flags);
  if (help) {
    context.out << command_help(command, flags);
    return kExitSuccess;
  }
  const Result<std::vector<std::string>> positional = flags.parse(args);
  if (!positional.ok()) {
    fail(context, positional.status().message());
    return fail(context, command_help(command, flags));
  }
  try {
    return command.run(context, *positional);
  } catch (const std::bad_alloc&) {
    return fail(context, "Error: out of memory: the input is too large for this process's memory limit");
  } catch (const std::system_error& error) {
    return fail(context, std::string("Error: ") + error.what());
  }
}

int run_entry(const Request& request, Context& context, const AgentRunner& run_agent) {
  const Entry& entry = *request.entry;
  switch (entry.kind) {
    case Kind::kAgent:
      if (request.help) return run_agent(std::array<std::string, 1>{"-help"});
      return run_agent(request.args);
    case Kind::kCommand:
      return run_command(*entry.make(), request.help, request.args, context);
    case Kind::kGroup:
      (request.help ? context.out : context.err) << group_help(entry);
      return request.help ? kExitSuccess : kExitFailure;
    case Kind::kUnavailable:
      return fail(context, "discoveryd: the command \"" + std::string(entry.name) +
                               "\" is not supported: " + std::string(entry.synopsis));
  }
  return kExitFailure;
}

}  // namespace

std::vector<CommandText> command_texts() {
  std::vector<CommandText> texts;
  for (const Entry& entry : kCommands) {
    if (entry.kind == Kind::kUnavailable) continue;
    CommandText& text = texts.emplace_back(CommandText{entry.name, entry.synopsis});
    if (entry.kind == Kind::kAgent) {
      text.usage = config::agent_usage();
      for (const config::FlagTopic& topic : config::agent_flag_topics()) {
        text.flags.insert(text.flags.end(), topic.flags.begin(), topic.flags.end());
      }
    } else if (entry.kind == Kind::kCommand) {
      const std::unique_ptr<Command> command = entry.make();
      FlagSet flags;
      command->declare(flags);
      text.usage = command->usage();
      text.flags = flags.texts();
    }
  }
  return texts;
}

int run(std::span<const std::string> args, Context& context, const AgentRunner& run_agent) {
  const Request request = parse(args);
  if (request.version) return run_command(*make_version(), false, {}, context);
  if (request.help && !request.named) {
    context.out << overview();
    return kExitSuccess;
  }
  if (request.entry == nullptr) {
    context.err << overview();
    return kExitUnknownCommand;
  }
  if (request.flag && !request.help) {
    return fail(context, "Invalid flag before the command: " + *request.flag +
                             ". If it is a flag of the command, put it after the command.");
  }
  return run_entry(request, context, run_agent);
}

}  // namespace discovery::cli
