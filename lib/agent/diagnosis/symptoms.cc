#include "lib/agent/diagnosis/symptoms.h"

#include <algorithm>
#include <array>
#include <cstddef>

namespace discovery::diagnosis {
namespace {

constexpr auto kSymptoms = std::to_array<SymptomInfo>({
    {"cert", "certificate", "The agent's TLS certificate",
     "Issue a new one with `discoveryd secure -renew` or `discoveryd tls cert create`, replace cert_file and "
     "key_file, and send the agent "
     "SIGHUP."},
    {"ca", "certificate", "The CA certificate of the agent's TLS",
     "Add a new CA to ca_file on every agent, then reissue the agents' certificates from it."},
    {"issued", "certificate", "Automatic renewal is failing, and the agent's TLS certificate",
     "The agent's log has the cause. Check its agent token, its connection to the servers, and the mesh CA."},
    {"root", "certificate", "The root certificate of the mesh CA",
     "Rotate the root with `discoveryd connect ca set-config`."},
    {"signer", "certificate", "Automatic renewal is failing, and the signing certificate of the mesh CA",
     "The leader's log has the cause. Check its connection to Vault or the primary datacenter."},
    {"disk", "disk", "The disk of the data directory is nearly full",
     "Free space on that file system or enlarge it."},
    {"backup", "backup", "The scheduled backup is overdue",
     "The agent's log has the cause. Check the backup target's space, permissions and credentials, and run "
     "`discoveryd snapshot save` meanwhile.",
     TaskRule{Severity::kWarning, {}}},
    {"audit", "audit", "The audit log cannot be written",
     "Check the space and permissions of the audit log's path.", TaskRule{Severity::kCritical, {}}},
    {"api", "setting", "The API accepts callers from the network without a token",
     "Enable ACLs with default_policy = \"deny\" and restrict the anonymous and default tokens, or keep "
     "client_addr on loopback."},
    {"http", "setting", "The API is served to the network without TLS",
     "Expose only the https and grpc_tls ports."},
    {"rpc", "setting", "The RPC and Raft port accepts connections from the network without a certificate",
     "Set verify_incoming, verify_outgoing and verify_server_hostname in tls.internal_rpc; `discoveryd "
     "secure` generates the files."},
    {"acl", "setting", "Whoever can connect to the RPC port may read or change data without a token",
     "Enable ACLs with default_policy = \"deny\", and restrict the anonymous token."},
    {"hostname", "setting", "Any agent's certificate is accepted as a server's",
     "Set tls.internal_rpc.verify_server_hostname."},
    {"gossip", "setting", "Gossip is accepted from the network without encryption",
     "Set encrypt to a key from `discoveryd keygen`, and leave encrypt_verify_incoming on."},
    {"script", "setting", "Callers without a token can run programs by registering script checks",
     "Replace enable_script_checks with enable_local_script_checks, or enable ACLs with default_policy = "
     "\"deny\" and restrict the anonymous and default tokens."},
    {"cluster", "server", "The agent is in contact with a server of another cluster",
     "The agent's log names both clusters. Stop the server that does not belong here; to make it join, "
     "rename its raft directory and start it again with retry_join."},
    {"nobackup", "setting", "No server saves scheduled backups",
     "Set snapshot_dir or snapshot_s3 on the servers."},
    {"dns", "setting", "DNS finds no services, because its token may not read them",
     "Set acl.tokens.dns to a token with the templated policy builtin/dns, or set ports.dns = -1."},
    {"calls", "rpc", "No server answers the agent's calls",
     "Check the connection to the servers' RPC port, and the TLS settings on both sides.",
     TaskRule{Severity::kCritical}},
    {"sync", "sync",
     "The servers refuse the agent's catalog updates, so its services may be missing or show an outdated "
     "health",
     "Give the agent a token with its node identity, and register each service with a valid token. The "
     "agent's log names the services.",
     TaskRule{Severity::kCritical}},
    {"join", "join", "The agent cannot join a gossip pool",
     "Check retry_join and retry_join_wan, the gossip ports and the gossip key.", TaskRule{}},
    {"files", "files", "The agent cannot save its state",
     "Check the space and permissions of the data directory.", TaskRule{}},
    {"enrol", "enrolment", "A certificate of auto_encrypt or auto_config cannot be issued",
     "Check the agent token, the connection to the servers, and the mesh CA.", TaskRule{}},
    {"sign", "ca", "The mesh CA is failing, so certificates will not be renewed",
     "The agent's log has the cause. Check Vault or the primary datacenter; set a new Vault token or "
     "CSRMaxPerSecond with "
     "`discoveryd connect ca set-config`.",
     TaskRule{Severity::kCritical, std::chrono::seconds(3)}},
    {"repl", "replication", "Replication from the primary datacenter fails",
     "Check the connection to the primary datacenter, and acl.tokens.replication.", TaskRule{}},
    {"peer", "peering", "A cluster peering fails",
     "Find it with `discoveryd peering list`, and check the connection to the peer's gRPC port. Delete it if "
     "the peer is gone.",
     TaskRule{}},
    {"upkeep", "upkeep", "A background write of the leader fails",
     "The leader's log has the cause. Check its disk, and that no two nodes share a name or ID.", TaskRule{}},
    {"agentless", "agentless",
     "Checks of agentless instances or external nodes are refused, delayed, over a limit or left to others",
     "Give all servers the same agentless settings, with allowed_networks and limits that cover the checks, "
     "and check that they reach the leader's RPC port and can write their data directories. Run doctor at an "
     "affected server for the cause.",
     TaskRule{}},
    {"snap", "snapshot", "The server cannot write a Raft snapshot, so its log grows",
     "Check the space and permissions of the data directory.", TaskRule{Severity::kCritical, {}}},
    {"proxy", "proxy", "A proxy's configuration is not being updated",
     "The agent's log names the proxy. Check its token, its config entries and the mesh CA.", TaskRule{}},
    {"watch", "watch", "A configured watch or its handler fails",
     "The agent's log has the cause. Check the watch's token and handler.", TaskRule{}},
    {"push", "telemetry", "Metrics cannot be pushed", "Check the collector and its address in telemetry.",
     TaskRule{}},
    {"reload", "reload", "The last reload was refused, so a restart may fail",
     "Correct the configuration or its TLS files, and run `discoveryd reload`.",
     TaskRule{Severity::kWarning, {}}},
    {"tls", "tls", "Peers would reject the agent's TLS files",
     "Find the cause with `discoveryd validate`, replace the files, and run `discoveryd reload`.",
     TaskRule{Severity::kWarning, {}}},
    {"log", "log", "The agent's log file cannot be written", "Check the space and permissions of log_file.",
     TaskRule{Severity::kWarning, {}}},
    {"ext", "extension", "An Envoy extension is stored but not applied",
     "Remove it from its config entry, and enforce what it does in another way.",
     TaskRule{Severity::kWarning, {}}},
    {"jwks", "jwks", "A JWT provider's key server is not verified, so a forged key set would admit callers",
     "Use HTTPS, and set JWKSCluster.TLSCertificates.TrustedCA in its jwt-provider entry.",
     TaskRule{Severity::kWarning, {}}},
    {"size", "state", "The state is close to its size limit",
     "Delete keys or key history. Writes that add data are refused at the limit.",
     TaskRule{Severity::kWarning, {}}},
    {"hist", "history",
     "A prefix is larger than its history's MaxBytes, so its deletion could not be rolled back",
     "Raise the MaxBytes of its history.", TaskRule{Severity::kWarning, {}}},
    {"task", "task", "A background task fails", "The agent's log has the cause.", TaskRule{}},
});
static_assert(kSymptoms.size() == static_cast<std::size_t>(Symptom::kOtherTask) + 1);

}  // namespace

std::span<const SymptomInfo> all_symptoms() { return kSymptoms; }

const SymptomInfo& info_of(Symptom symptom) { return kSymptoms.at(static_cast<std::size_t>(symptom)); }

Symptom symptom_of_task(std::string_view name) {
  const auto* const found = std::ranges::find_if(
      kSymptoms, [name](const SymptomInfo& each) { return each.task && each.check == name; });
  return found == kSymptoms.end() ? Symptom::kOtherTask : static_cast<Symptom>(found - kSymptoms.begin());
}

}  // namespace discovery::diagnosis
