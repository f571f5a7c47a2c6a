#include "daemon/cli/secure/directory.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <set>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/key_files.h"
#include "daemon/cli/secure/plan.h"
#include "lib/agent/config/load.h"
#include "lib/agent/config/production.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/env/random.h"
#include "lib/net/tls/trial.h"

namespace discovery::cli::secure {
namespace {

/// The directory of a client without a name or agent token, which existing scripts complete themselves.
constexpr const char* kBareClient = "client";

struct Cluster {
  std::string root{};
  KeyPair authority{};
  std::string trusted{};  ///< the agents' ca.pem, which has two CAs while one is replaced
  Settings settings{};
  std::vector<Machine> machines{};
};

std::string new_secret() {
  env::SystemRandom random;
  return env::random_uuid(random);
}

/// The first IPv4 address of a host, or else the first IPv6 address; empty if it has none.
std::string resolve(const std::string& host) {
  for (const int family : {AF_INET, AF_INET6}) {
    addrinfo hints{};
    hints.ai_family = family;
    addrinfo* found = nullptr;
    if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) continue;
    std::array<char, NI_MAXHOST> text{};
    ::getnameinfo(found->ai_addr, found->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
    ::freeaddrinfo(found);
    if (base::is_ip_address(text.data())) return text.data();
  }
  return {};
}

bool is_on_loopback(const Machine& machine) {
  return machine.address.starts_with("127.") || machine.address == "::1";
}

Result<std::vector<Machine>> plan_machines(Context& context, const Cluster& cluster, bool server,
                                           std::span<const std::string> arguments) {
  std::vector<Machine> all = cluster.machines, added;
  for (const std::string& argument : arguments) {
    Result<Machine> machine = parse_machine(argument, server, all, cluster.settings.domain);
    if (!machine.ok()) return machine.status();
    if (machine->address.empty()) machine->address = resolve(machine->host);
    if (Status status = check_unique(*machine, all); !status.ok()) return status;
    if (const std::string key = cluster.root + "/" + machine->name + "/agent-key.pem"; is_taken(key))
      return invalid_argument(key + " already exists.");
    all.push_back(*machine);
    added.push_back(*std::move(machine));
  }
  const bool is_local =
      std::ranges::all_of(all, [](const Machine& each) { return !each.server || is_on_loopback(each); });
  for (Machine& machine : added) {
    if (machine.host == machine.address) continue;
    // Debian maps a machine's own name to 127.0.1.1.
    if (is_on_loopback(machine) && !is_local) machine.address.clear();
    if (is_on_loopback(machine))
      warn(context, machine.host + " resolves to " + machine.address + ", which other machines cannot reach");
    if (machine.address.empty())
      warn(context,
           machine.host + " does not resolve to a network address here; " + machine.name +
               " will use its machine's private IPv4 address, and needs bind_addr if there are several");
  }
  return added;
}

/// Issues a certificate, and verifies it as an agent would that trusts these CAs.
Result<KeyPair> issue(const KeyPair& authority, const std::vector<std::string>& names,
                      const std::string& trusted) {
  Result<KeyPair> pair = certify(authority, names, kCertificateDays);
  if (!pair.ok()) return pair;
  const auto client = tls::Context::create({.ca_text = trusted});
  if (!client.ok()) return client.status();
  const auto server = tls::Context::create(
      {.verify = false, .identity_text = pair->certificate + "\n" + pair->private_key, .serves = true});
  const Status status = server.ok() ? tls::try_handshake(**client, **server, "") : server.status();
  if (status.ok()) return pair;
  return invalid_argument("the agents' ca.pem would refuse a certificate from this CA: " + status.message());
}

/// What a failed command may remove: those of `folder` and its entries `names` that do not exist yet.
std::vector<std::string> absent_paths(const std::string& folder, const std::vector<std::string>& names) {
  std::vector<std::string> paths{folder};
  for (const std::string& name : names) paths.push_back(std::filesystem::path(folder) / name);
  std::erase_if(paths, [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::symlink_status(path, ignored).type() != std::filesystem::file_type::not_found;
  });
  return paths;
}

void remove_paths(const std::vector<std::string>& paths) {
  std::error_code ignored;
  for (const std::string& path : paths) std::filesystem::remove_all(path, ignored);
}

Status write_agent(Context& context, const Cluster& cluster, const Machine& machine,
                   const TokenSource& token_for) {
  const Result<KeyPair> pair =
      issue(cluster.authority, certificate_names(cluster.settings, machine), cluster.trusted);
  if (!pair.ok()) return pair.status();
  const std::string folder = cluster.root + "/" + (machine.name.empty() ? kBareClient : machine.name);
  const Result<std::string> token = token_for(machine.name, cluster.settings.datacenter);
  if (!token.ok()) return token.status();
  const Tokens tokens{*token, new_secret()};
  const std::vector<std::string> fresh = absent_paths(folder, {});
  Status status = env::PosixFiles().make_directory(folder);
  if (status.ok()) status = save_new(context, folder + "/ca.pem", cluster.trusted);
  if (status.ok()) status = save_pair(context, folder + "/agent", pair);
  if (status.ok()) status = save_new(context, folder + "/recovery.token", tokens.recovery + "\n");
  if (status.ok() && machine.server)
    status = save_new(context, folder + "/management.token", tokens.agent + "\n");
  if (status.ok())
    status =
        save_new(context, folder + "/agent.hcl", render_config(cluster.settings, machine, tokens, folder));
  if (!status.ok()) remove_paths(fresh);
  return status;
}

TokenSource always(const std::string& token) {
  return [token](const std::string&, const std::string&) { return token; };
}

Result<KeyPair> read_authority(const std::string& root) {
  const Result<std::string> certificate = base::decode_pem_file(read_bytes(root + "/ca.pem"));
  if (!certificate.ok()) return certificate.status();
  const Result<std::string> key = base::decode_pem_file(read_bytes(root + "/ca-key.pem"));
  if (!key.ok())
    return invalid_argument("the CA's key is needed to sign certificates: " + key.status().message());
  return KeyPair{*certificate, *key};
}

Result<std::set<std::string>> agent_names(const std::string& root) {
  std::set<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator at(root, error), end; !error && at != end; at.increment(error)) {
    if (is_taken(at->path() / "agent.hcl") || is_taken(at->path() / "agent.pem"))
      names.insert(at->path().filename());
  }
  if (error) return invalid_argument("cannot list " + root + ": " + error.message());
  if (names.empty()) return invalid_argument(root + " has no directories of agents");
  return names;
}

/// The host follows the role's name in a certificate.
std::string host_in_certificate(const std::string& path) {
  std::vector<std::string> names = names_in_file(path);
  std::erase_if(names, [](const std::string& name) { return name == "localhost" || name == "127.0.0.1"; });
  return names.size() > 1 ? names[1] : "";
}

Status take_server_settings(const std::string& folder, const agent::Config& config, Cluster& cluster) {
  Settings& settings = cluster.settings;
  if (!settings.datacenter.empty()) {
    if (settings.datacenter == config.datacenter && settings.gossip_key == config.encrypt) return {};
    return invalid_argument(folder +
                            " has another datacenter or gossip key (encrypt) than the other servers");
  }
  const Result<std::string> trusted = base::decode_pem_file(read_bytes(folder + "/ca.pem"));
  if (!trusted.ok()) return trusted.status();
  if (config.encrypt.empty()) return invalid_argument(folder + " has no gossip key (encrypt)");
  cluster.trusted = *trusted;
  // The loader has turned bootstrap_expect = 1 into 0, so a second server does not elect itself.
  settings = {.datacenter = config.datacenter,
              .domain = config.domain.substr(0, config.domain.find_last_not_of('.') + 1),
              .gossip_key = config.encrypt,
              .join = config.lan.retry_join,
              .bootstrap_expect = config.bootstrap_expect,
              .initial_management = config.acl.tokens.initial_management,
              .dns_token = config.acl.tokens.dns};
  return {};
}

Result<Cluster> read_cluster(const std::string& root) {
  const Result<KeyPair> authority = read_authority(root);
  if (!authority.ok()) return authority.status();
  const Result<std::set<std::string>> names = agent_names(root);
  if (!names.ok()) return names.status();
  Cluster cluster{.root = root, .authority = *authority};
  for (const std::string& name : *names) {
    const std::string folder = std::filesystem::path(root) / name;
    const Result<agent::Config> config = read_agent_config(folder);
    if (!config.ok()) return config.status();
    const std::string host = host_in_certificate(folder + "/agent.pem");
    cluster.machines.push_back({name, host, config->bind_addr, config->server});
    if (!config->server) continue;
    if (Status status = take_server_settings(folder, *config, cluster); !status.ok()) return status;
    std::vector<std::string>& join = cluster.settings.join;
    if (!host.empty() && std::ranges::find(join, host) == join.end()) join.push_back(host);
  }
  if (cluster.settings.datacenter.empty())
    return invalid_argument(root + " has no server's directory to take the cluster's settings from");
  return cluster;
}

}  // namespace

Result<agent::Config> read_agent_config(const std::string& folder) {
  config::Sources sources{.config_paths = {folder}};
  sources.defaults.data_dir = config::kDataDirectory;
  config::Host host = config::this_host();
  host.private_ipv4 = [] { return std::vector<std::string>{"127.0.0.1"}; };
  const Result<config::LoadedConfig> loaded = config::load_agent_config(sources, host);
  if (!loaded.ok()) return loaded.status();
  return loaded->config;
}

Result<std::string> read_management_token(const std::string& root) {
  const std::string path = root + "/management.token";
  Result<std::string> token = base::decode_token_file(path, read_bytes(path));
  if (token.ok() && token->empty()) return invalid_argument(path + " is empty");
  return token;
}

Status create_cluster(Context& context, const std::string& root, const std::string& datacenter,
                      std::span<const std::string> servers) {
  for (const char* file : {"/ca.pem", "/ca-key.pem", "/management.token"}) {
    if (is_taken(root + file))
      return invalid_argument(
          root + file + " already exists. To change that cluster, use -add-server, -add-client or -renew.");
  }
  const std::string token = new_secret();
  const Result<KeyPair> authority = make_authority({}, "consul", kAuthorityDays);
  if (!authority.ok()) return authority.status();
  Cluster cluster{.root = root,
                  .authority = *authority,
                  .trusted = authority->certificate,
                  .settings = {.datacenter = datacenter,
                               .gossip_key = new_gossip_key(),
                               .bootstrap_expect = static_cast<int>(servers.size()),
                               .initial_management = token,
                               .dns_token = new_secret()},
                  .machines = {Machine{.name = kBareClient}}};
  const Result<std::vector<Machine>> machines = plan_machines(context, cluster, true, servers);
  if (!machines.ok()) return machines.status();
  std::vector<std::string> entries{"ca.pem", "ca-key.pem", "management.token", kBareClient};
  for (const Machine& machine : *machines) {
    cluster.settings.join.push_back(machine.host);
    entries.push_back(machine.name);
  }
  const std::vector<std::string> fresh = absent_paths(root, entries);
  Status status = env::PosixFiles().make_directory(root);
  if (status.ok()) status = save_pair(context, root + "/ca", authority);
  if (status.ok()) status = save_new(context, root + "/management.token", token + "\n");
  if (status.ok()) status = write_agent(context, cluster, {}, always(""));
  for (const Machine& machine : *machines) {
    if (status.ok()) status = write_agent(context, cluster, machine, always(token));
  }
  if (status.ok()) return status;
  remove_paths(fresh);
  return {status.code(), status.message() + "; the new files were removed"};
}

Status add_agents(Context& context, const std::string& root, bool server, std::span<const std::string> hosts,
                  const TokenSource& token_for) {
  const Result<Cluster> cluster = read_cluster(root);
  if (!cluster.ok()) return cluster.status();
  const Result<std::vector<Machine>> machines = plan_machines(context, *cluster, server, hosts);
  if (!machines.ok()) return machines.status();
  if (server && cluster->settings.dns_token.empty())
    warn(context,
         "the first server has no acl.tokens.dns to copy; set one if the new server is to answer DNS");
  for (const Machine& machine : *machines) {
    if (Status status = write_agent(context, *cluster, machine, token_for); !status.ok()) return status;
  }
  return {};
}

Status renew_certificates(Context& context, const std::string& root, std::span<const std::string> names) {
  const Result<KeyPair> authority = read_authority(root);
  if (!authority.ok()) return authority.status();
  const Result<std::set<std::string>> known = agent_names(root);
  if (!known.ok()) return known.status();
  std::map<std::string, KeyPair> renewed;
  for (const std::string& name : names.empty() ? *known : std::set<std::string>(names.begin(), names.end())) {
    const std::string folder = std::filesystem::path(root) / name;
    if (!known->contains(name))
      return invalid_argument(folder + " is not the directory of an agent of this cluster");
    const std::vector<std::string> hosts = names_in_file(folder + "/agent.pem");
    if (hosts.empty())
      return invalid_argument("cannot read the names of the certificate " + folder + "/agent.pem");
    const Result<std::string> trusted = base::decode_pem_file(read_bytes(folder + "/ca.pem"));
    const Result<KeyPair> pair = trusted.ok() ? issue(*authority, hosts, *trusted) : trusted.status();
    if (!pair.ok()) return invalid_argument(name + ": " + pair.status().message());
    renewed.emplace(folder + "/agent", *pair);
  }
  for (const auto& [stem, pair] : renewed) {
    if (Status status = replace_pair(context, stem, pair); !status.ok()) return status;
  }
  return {};
}

}  // namespace discovery::cli::secure
