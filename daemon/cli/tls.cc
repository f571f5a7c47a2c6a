// Certificates for agents, and all that a secured cluster needs.

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "lib/agent/local/config.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/env/random.h"
#include "lib/net/tls/certificate.h"

namespace discovery::cli {
namespace {

constexpr int kAuthorityDays = 1825, kCertificateDays = 365;

/// A certificate with its key.
using KeyPair = tls::Issuer;

tls::Terms terms_for(int days) {
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  // Other machines' clocks may be behind.
  return {env::SystemRandom().next() / 2 + 1, now - std::chrono::minutes(5), now + std::chrono::days(days)};
}

Result<KeyPair> make_authority(const std::string& name, const std::string& trust_domain, int days,
                               const std::vector<std::string>& permitted_domains = {}) {
  const Result<std::string> key = tls::make_private_key("ec", 256);
  if (!key.ok()) return key.status();
  const tls::Terms terms = terms_for(days);
  const Result<std::string> certificate = tls::make_root_certificate(
      {name.empty() ? "Consul Agent CA " + std::to_string(terms.serial_number) : name,
       "spiffe://" + trust_domain, terms.serial_number, terms.not_before, terms.not_after, permitted_domains},
      *key);
  if (!certificate.ok()) return certificate.status();
  return KeyPair{*certificate, *key};
}

/// For host names and IP addresses, and for loopback.
Result<KeyPair> certify(const KeyPair& authority, std::vector<std::string> hosts, int days) {
  const auto issuer = tls::load_issuer(authority);
  if (!issuer.ok()) return issuer.status();
  hosts.insert(hosts.end(), {"localhost", "127.0.0.1"});
  std::set<std::string> seen;
  std::erase_if(hosts, [&](const std::string& host) { return !seen.insert(host).second; });
  const auto request = tls::make_signing_request("dns:" + hosts.front(), hosts);
  if (!request.ok()) return request.status();
  const auto certificate =
      tls::sign_leaf(request->request, **issuer, terms_for(days), [](tls::RequestedNames& names) {
        names.uris.clear();
        return Status();
      });
  if (!certificate.ok()) return certificate.status();
  return KeyPair{*certificate, request->private_key};
}

bool is_taken(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

/// For its owner only, and never over another one.
Status save_new(Context& context, const std::string& path, const std::string& content) {
  if (is_taken(path)) return {Code::kFailedPrecondition, path + " already exists."};
  Status status = env::PosixFiles().replace(path, content);
  if (status.ok()) context.out << "==> Saved " << path << '\n';
  return status;
}

Status save_pair(Context& context, const std::string& stem, const Result<KeyPair>& pair) {
  if (!pair.ok()) return pair.status();
  if (is_taken(stem + "-key.pem") && !is_taken(stem + ".pem"))
    return {Code::kFailedPrecondition, stem + "-key.pem already exists."};
  const Status status = save_new(context, stem + ".pem", pair->certificate);
  return status.ok() ? save_new(context, stem + "-key.pem", pair->private_key) : status;
}

/// The DNS names and addresses in a certificate file; none if there is no such certificate.
std::vector<std::string> names_in_file(const std::string& path) {
  const Result<std::string> pem = base::decode_pem_file(read_bytes(path));
  const Result<tls::CertificateFacts> facts = pem.ok() ? tls::inspect_certificate(*pem) : pem.status();
  if (!facts.ok()) return {};
  std::vector<std::string> names(facts->hosts.begin() + 1, facts->hosts.end());
  names.insert(names.end(), facts->addresses.begin(), facts->addresses.end());
  return names;
}

/// Copies the files of a pair into a subdirectory, which -config-dir does not read.
Status keep_previous(Context& context, const std::string& stem) {
  const std::string folder = stem + "-previous";
  std::string copy;
  for (int number = 1; copy.empty() || is_taken(copy + ".pem") || is_taken(copy + "-key.pem"); ++number)
    copy = folder + "/" + std::to_string(number);
  for (const char* suffix : {".pem", "-key.pem"}) {
    if (!is_taken(stem + suffix)) continue;
    const Result<std::string> bytes = read_bytes(stem + suffix);
    Status status = bytes.ok() ? env::PosixFiles().make_directory(folder) : bytes.status();
    if (status.ok()) status = save_new(context, copy + suffix, *bytes);
    if (!status.ok()) return status;
  }
  return {};
}

/// Replaces the files of a pair. An agent refuses to reload while only one of them is new.
Status replace_pair(Context& context, const std::string& stem, const Result<KeyPair>& pair) {
  if (!pair.ok()) return pair.status();
  Status status = keep_previous(context, stem);
  if (status.ok()) status = env::PosixFiles().replace(stem + "-key.pem", pair->private_key);
  if (status.ok()) status = env::PosixFiles().replace(stem + ".pem", pair->certificate);
  if (status.ok()) context.out << "==> Saved " << stem << ".pem\n==> Saved " << stem << "-key.pem\n";
  return status;
}

int exit_by(Context& context, const Status& status) {
  return status.ok() ? kExitSuccess : fail(context, status.message());
}

class TlsCaCreate final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd tls ca create [options]\n"
           "\n"
           "  Creates a certificate authority for agents in the current directory. Anyone with its key\n"
           "  can become a server, so keep the key outside the cluster.\n";
  }
  void declare(FlagSet& flags) override {
    flags.add({"additional-name-constraint", "domain", "Additional domain for -name-constraint. Repeatable."},
              permitted_);
    flags.add({"cluster-id", "id", "The cluster's ID, for the URI spiffe://ID.DOMAIN in the certificate."},
              cluster_id_);
    flags.add({"name-constraint", "", "Restrict the CA to names in -domain and localhost."}, constrained_);
    flags.add({"common-name", "name", "Common name of the CA."}, name_);
    flags.add({"days", "number", "Validity in days. Default: five years."}, days_);
    flags.add({"domain", "name", "The cluster's DNS domain. Default: consul."}, domain_);
  }
  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (!constrained_ && !permitted_.empty())
      return fail(context, "-additional-name-constraint requires -name-constraint");
    if (constrained_) permitted_.insert(permitted_.end(), {domain_, "localhost"});
    const std::string trust_domain =
        cluster_id_.empty() ? domain_ : base::to_lower(cluster_id_ + "." + domain_);
    return exit_by(context, save_pair(context, domain_ + "-agent-ca",
                                      make_authority(name_, trust_domain, days_, permitted_)));
  }

 private:
  std::string name_, cluster_id_, domain_ = "consul";
  std::vector<std::string> permitted_;
  bool constrained_ = false;
  int days_ = kAuthorityDays;
};

class TlsCertCreate final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd tls cert create -server|-client|-cli [options]\n"
           "\n"
           "  Creates a certificate and its key in the current directory. A server certificate gives\n"
           "  access to all data of the cluster, so give it only to servers.\n";
  }
  void declare(FlagSet& flags) override {
    flags.add({"additional-dnsname", "name", "Additional DNS name. Repeatable."}, hosts_);
    flags.add({"additional-ipaddress", "address", "Additional IP address. Repeatable."}, hosts_);
    flags.add({"ca", "path", "CA certificate. Default: DOMAIN-agent-ca.pem."}, ca_);
    flags.add({"cli", "", "Create a certificate for the CLI and other programs."}, cli_);
    flags.add({"client", "", "Create a client agent's certificate."}, client_);
    flags.add({"days", "number", "Validity in days. Default: one year."}, days_);
    flags.add({"dc", "name", "Name of the datacenter. Default: dc1."}, datacenter_);
    flags.add({"domain", "name", "The cluster's DNS domain. Default: consul."}, domain_);
    flags.add({"key", "path", "CA key. Default: DOMAIN-agent-ca-key.pem."}, key_);
    flags.add({"node", "name", "With -server, add the name NODE.server.DC.DOMAIN."}, node_);
    flags.add({"output", "stem",
               "Write or renew STEM.pem and STEM-key.pem. A renewal keeps the names, and saves the old files "
               "in STEM-previous."},
              output_);
    flags.add({"server", "", "Create a server certificate."}, server_);
  }
  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (int{server_} + int{client_} + int{cli_} != 1)
      return fail(context, "Please provide either -server, -client, or -cli");
    if (!node_.empty() && !server_) return fail(context, "-node requires -server");
    const Result<std::string> ca =
        base::decode_pem_file(read_bytes(ca_.empty() ? domain_ + "-agent-ca.pem" : ca_));
    if (!ca.ok()) return fail(context, "Error reading CA: ", ca.status());
    const Result<std::string> key =
        base::decode_pem_file(read_bytes(key_.empty() ? domain_ + "-agent-ca-key.pem" : key_));
    if (!key.ok()) return fail(context, "Error reading CA key: ", key.status());
    const std::string role = server_ ? "server" : client_ ? "client" : "cli";
    add_names(role);
    if (!node_.empty()) hosts_.push_back(node_ + "." + hosts_.front());
    if (!output_.empty()) {
      const auto holds = [this](const char* suffix, const std::string& pem) {
        const Result<std::string> old = base::decode_pem_file(read_bytes(output_ + suffix));
        return old.ok() && *old == pem;
      };
      if (holds(".pem", *ca) || holds("-key.pem", *key)) return fail(context, "-output would replace the CA");
      for (const std::string& name : names_in_file(output_ + ".pem")) {
        if (name != "localhost" && name != "127.0.0.1" && std::ranges::find(hosts_, name) == hosts_.end())
          warn(context, "the new certificate lacks the name " + base::go_quote(name));
      }
      return exit_by(context, replace_pair(context, output_, certify({*ca, *key}, hosts_, days_)));
    }
    const std::string stem = datacenter_ + "-" + role + "-" + domain_ + "-";
    int number = 0;
    while (is_taken(stem + std::to_string(number) + ".pem")) ++number;
    return exit_by(context,
                   save_pair(context, stem + std::to_string(number), certify({*ca, *key}, hosts_, days_)));
  }

 private:
  /// A certificate that is replaced supplies the datacenter and the other names, where no flag does.
  void add_names(const std::string& role) {
    std::vector<std::string> old =
        output_.empty() ? std::vector<std::string>() : names_in_file(output_ + ".pem");
    const auto previous = std::ranges::find_if(old, [&](const std::string& name) {
      return name.starts_with(role + ".") && name.ends_with("." + domain_);
    });
    const bool keeps_name = previous != old.end() && datacenter_.empty();
    const bool names_datacenter = !datacenter_.empty();
    if (!names_datacenter) datacenter_ = "dc1";
    const std::string own = keeps_name ? *previous : role + "." + datacenter_ + "." + domain_;
    // A server's name gives access to Raft.
    if (!server_ || (names_datacenter && std::ranges::find(old, own) == old.end()))
      std::erase_if(old, [](const std::string& name) {
        return name.starts_with('*') || ("." + base::to_lower(name)).find(".server.") != std::string::npos;
      });
    if (hosts_.empty() && node_.empty()) hosts_ = std::move(old);
    hosts_.insert(hosts_.begin(), own);
  }

  std::string ca_, key_, node_, output_, datacenter_, domain_ = "consul";
  std::vector<std::string> hosts_;
  int days_ = kCertificateDays;
  bool server_ = false, client_ = false, cli_ = false;
};

class Secure final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd secure [options] DIR SERVER...\n"
           "\n"
           "  Generates the files of a secured cluster: a certificate authority, certificates, a\n"
           "  gossip key, the initial management token, and configurations with a default-deny ACL\n"
           "  policy. Each SERVER is an IP address and gets a directory in DIR; client agents share\n"
           "  one. Each directory has a recovery.token, which reloads its agent during an outage.\n"
           "\n"
           "      $ discoveryd secure /etc/discoveryd/cluster 10.0.0.1 10.0.0.2 10.0.0.3\n";
  }
  void declare(FlagSet& flags) override {
    flags.add({"dc", "name", "Name of the datacenter. Default: dc1."}, datacenter_);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.size() < 2)
      return fail_with_help(context, *this, "Must specify a directory and the address of each server");
    if (!agent::is_valid_datacenter(datacenter_))
      return fail(context, "-dc takes lower-case letters, digits, '-' and '_'");
    gossip_key_ = new_gossip_key();
    servers_.assign(args.begin() + 1, args.end());
    for (const std::string& server : servers_)
      if (agent::ip_version(server) == 0)
        return fail(context, base::go_quote(server) + " is not an IP address");
    std::error_code ignored;
    const std::string root = std::filesystem::absolute(args.front(), ignored).lexically_normal();
    if (Status status = write_all(context, root); !status.ok()) return fail(context, status.message());
    context.out << "\nCopy each directory to the same path on its host, and keep ca-key.pem off all of those "
                   "hosts. Then:\n\n"
                << "  discoveryd agent -config-dir=" << root << "/server-1 -data-dir=/var/lib/discoveryd\n"
                << "  export CONSUL_HTTP_TOKEN_FILE=" << root << "/management.token\n"
                << "  discoveryd members\n\n"
                << "Give each client agent its own token with `acl token create -node-identity=NAME:"
                << datacenter_ << "`\nand `acl set-agent-token agent`.\n";
    return kExitSuccess;
  }

 private:
  Status write_all(Context& context, const std::string& root) const {
    env::SystemRandom random;
    const std::string token = env::random_uuid(random);
    const Result<KeyPair> authority = make_authority({}, "consul", kAuthorityDays);
    Status status = env::PosixFiles().make_directory(root);
    if (status.ok()) status = save_pair(context, root + "/ca", authority);
    if (status.ok()) status = save_new(context, root + "/management.token", token + "\n");
    if (status.ok())
      status =
          write_agent(context, root + "/client", *authority, {"client." + datacenter_ + ".consul"}, "", "");
    for (std::size_t i = 0; status.ok() && i < servers_.size(); ++i) {
      status = write_agent(context, root + "/server-" + std::to_string(i + 1), *authority,
                           {"server." + datacenter_ + ".consul", servers_[i]},
                           "server = true\nbootstrap_expect = " + std::to_string(servers_.size()) +
                               "\nbind_addr = \"" + servers_[i] + "\"\n",
                           "    initial_management = \"" + token + "\"\n    agent = \"" + token + "\"\n");
    }
    return status;
  }

  Status write_agent(Context& context, const std::string& folder, const KeyPair& authority,
                     std::vector<std::string> hosts, std::string config, const std::string& tokens) const {
    env::SystemRandom random;
    const std::string recovery = env::random_uuid(random);
    config += "datacenter = \"" + datacenter_ + "\"\nretry_join = [";
    for (const std::string& server : servers_)
      config += (config.ends_with('[') ? "" : ", ") + base::go_quote(server);
    config += "]\nencrypt = \"" + gossip_key_ + "\"\nports { https = 8501 }\n";
    config += "acl {\n  enabled = true\n  default_policy = \"deny\"\n  conceal = true\n";
    config += "  enable_token_persistence = true\n  tokens {\n" + tokens;
    config += "    agent_recovery = \"" + recovery + "\"\n  }\n}\n";
    config += "http_config {\n  refuse_browser_writes = true\n}\n";
    config += "tls {\n  defaults {\n    ca_file = " + base::go_quote(folder + "/ca.pem");
    config += "\n    cert_file = " + base::go_quote(folder + "/agent.pem");
    config += "\n    key_file = " + base::go_quote(folder + "/agent-key.pem") + "\n  }\n";
    config +=
        "  internal_rpc {\n    verify_incoming = true\n    verify_outgoing = true\n    "
        "verify_server_hostname = true\n  }\n}\n";
    Status status = env::PosixFiles().make_directory(folder);
    if (status.ok()) status = save_new(context, folder + "/ca.pem", authority.certificate);
    if (status.ok())
      status = save_pair(context, folder + "/agent", certify(authority, std::move(hosts), kCertificateDays));
    if (status.ok()) status = save_new(context, folder + "/recovery.token", recovery + "\n");
    return status.ok() ? save_new(context, folder + "/agent.hcl", config) : status;
  }

  std::string datacenter_ = "dc1";
  std::vector<std::string> servers_;
  std::string gossip_key_;
};

}  // namespace

std::unique_ptr<Command> make_tls_ca_create() { return std::make_unique<TlsCaCreate>(); }
std::unique_ptr<Command> make_tls_cert_create() { return std::make_unique<TlsCertCreate>(); }
std::unique_ptr<Command> make_secure() { return std::make_unique<Secure>(); }

}  // namespace discovery::cli
