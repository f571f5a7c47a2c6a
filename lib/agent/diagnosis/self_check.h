#pragma once

/// \file
/// The rules by which an agent judges its own certificates, disk and settings. Pure and thread-safe.

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/diagnosis/condition.h"

namespace discovery::diagnosis {

struct Certificate {
  Symptom kind = Symptom::kAgentCertificate;
  Time not_before{}, not_after{};
  std::string source{};  ///< its file, if it has one
};

/// How long before its expiry a certificate is reported.
struct ExpiryThresholds {
  std::chrono::seconds warning = std::chrono::days(30), critical = std::chrono::days(7);
};

/// Nothing while the certificate is good. One that renews itself counts only once its renewal is overdue.
std::optional<Condition> check_certificate(const Certificate& certificate, ExpiryThresholds thresholds,
                                           Time now);

/// For each kind, the condition of the certificate that expires first.
std::vector<Condition> check_certificates(std::span<const Certificate> certificates,
                                          ExpiryThresholds thresholds, Time now);

struct DiskSpace {
  std::uint64_t free_bytes = 0, total_bytes = 0;
};

/// A warning below both 10% and 5 GiB free; critical below both 5% and 1 GiB. The `previous` severity lasts
/// until a fifth more than its limit is free, so that it does not flap.
std::optional<Severity> check_disk(DiskSpace disk, std::optional<Severity> previous);

struct TaskFailure {
  std::string_view name;
  std::string cause;
  std::chrono::nanoseconds duration{};
};

/// For each name, the condition of the first failure that has outlasted its grace period.
std::vector<Condition> check_tasks(std::span<const TaskFailure> failures);

/// What a caller without a token may do.
enum class OpenAccess : std::uint8_t {
  kLookups,       ///< at most read the catalog and the like
  kSensitive,     ///< write something, or read keys, ACLs or the keyring
  kRegistration,  ///< register checks
};

/// What decides whether an agent's settings are risky. A port is *exposed* if it listens beyond loopback.
struct Exposure {
  bool plain_api_exposed = false;  ///< HTTP or gRPC
  bool tls_api_exposed = false;    ///< the same over TLS, without client certificates
  bool rpc_exposed = false;
  bool gossip_exposed = false;
  OpenAccess api_access = OpenAccess::kRegistration;  ///< with the default token
  OpenAccess rpc_access = OpenAccess::kRegistration;  ///< with the anonymous token
  bool rpc_verifies_clients = false, rpc_verifies_servers = false;
  bool gossip_encrypted = false;  ///< and cleartext is refused
  bool remote_script_checks = false;
  bool lacks_backups = false, dns_lacks_token = false;
};

std::vector<Condition> check_settings(const Exposure& exposure);

}  // namespace discovery::diagnosis
