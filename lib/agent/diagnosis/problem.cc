#include "lib/agent/diagnosis/problem.h"

#include <algorithm>
#include <cstddef>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"

namespace discovery::diagnosis {
namespace {

struct Wording {
  std::string_view check, message, remedy;
};

/// By Symptom. The message of a certificate is continued by its expiry.
constexpr std::array<Wording, 16> kWordings = {{
    {"certificate", "The agent's TLS certificate",
     "Issue a new one with `discoveryd tls cert create`, replace cert_file and key_file, and send the agent "
     "SIGHUP."},
    {"certificate", "The CA certificate of the agent's TLS",
     "Add a new CA to ca_file on every agent, then reissue the agents' certificates from it."},
    {"certificate", "Automatic renewal is failing, and the agent's TLS certificate",
     "The agent's log has the cause. Check its agent token, its connection to the servers, and the mesh CA."},
    {"certificate", "The root certificate of the mesh CA",
     "Rotate the root with `discoveryd connect ca set-config`."},
    {"certificate", "Automatic renewal is failing, and the signing certificate of the mesh CA",
     "The leader's log has the cause. Check its connection to Vault or the primary datacenter."},
    {"disk", "The disk of the data directory is nearly full",
     "Free space on that file system or enlarge it."},
    {"backup", "The scheduled backup is overdue",
     "The agent's log has the cause. Check the backup target's space, permissions and credentials, and run "
     "`discoveryd snapshot save` meanwhile."},
    {"audit", "The audit log cannot be written", "Check the space and permissions of the audit log's path."},
    {"setting", "The API accepts callers from the network without a token",
     "Enable ACLs with default_policy = \"deny\", or keep client_addr on loopback."},
    {"setting", "The API is served to the network without TLS", "Expose only the https and grpc_tls ports."},
    {"setting", "The RPC and Raft port accepts connections from the network without a certificate",
     "Set verify_incoming, verify_outgoing and verify_server_hostname in tls.internal_rpc; `discoveryd "
     "secure` generates the files."},
    {"setting", "Whoever can connect to the RPC port may read and change all data",
     "Enable ACLs with default_policy = \"deny\"."},
    {"setting", "Any agent's certificate is accepted as a server's",
     "Set tls.internal_rpc.verify_server_hostname."},
    {"setting", "Gossip is accepted from the network without encryption",
     "Set encrypt to a key from `discoveryd keygen`, and leave encrypt_verify_incoming on."},
    {"setting", "Callers without a token can run programs by registering script checks",
     "Replace enable_script_checks with enable_local_script_checks, or enable ACLs with default_policy = "
     "\"deny\"."},
    {"server", "The agent is in contact with a server of another cluster",
     "The agent's log names both clusters. Stop the server that does not belong here; to make it join, "
     "rename "
     "its raft directory and start it again."},
}};
static_assert(kWordings.size() == static_cast<std::size_t>(Symptom::kOtherCluster) + 1);

std::string describe_expiry(Time expires, Time now) {
  const std::string date = base::format_timestamp(std::max(expires, Time()).time_since_epoch());
  if (expires <= now) return " expired at " + date;
  const auto days = std::chrono::floor<std::chrono::days>(expires - now).count();
  if (days < 2) return " expires at " + date;
  return " expires in " + std::to_string(days) + " days, at " + date;
}

}  // namespace

std::string printable(std::string_view text) {
  if (std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; })) return std::string(text);
  const std::string quoted = base::go_quote(text);
  return quoted.substr(1, quoted.size() - 2);
}

Problem describe_condition(const Condition& condition, std::string_view node, Time now) {
  const Wording& wording = kWordings.at(static_cast<std::size_t>(condition.symptom));
  std::string message(wording.message);
  if (wording.check == "certificate") message += describe_expiry(condition.expires, now);
  if (!condition.detail.empty()) message += " (" + printable(condition.detail) + ")";
  return {.check = wording.check,
          .severity = condition.severity,
          .node = printable(node),
          .message = message + ".",
          .remedy = std::string(wording.remedy),
          .rule = static_cast<int>(condition.symptom)};
}

}  // namespace discovery::diagnosis
