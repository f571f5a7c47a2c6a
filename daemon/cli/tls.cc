// The commands `tls ca create` and `tls cert create`.

#include <algorithm>
#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/key_files.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"

namespace discovery::cli {
namespace {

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

}  // namespace

std::unique_ptr<Command> make_tls_ca_create() { return std::make_unique<TlsCaCreate>(); }
std::unique_ptr<Command> make_tls_cert_create() { return std::make_unique<TlsCertCreate>(); }

}  // namespace discovery::cli
