#include "lib/agent/diagnosis/self_check.h"

#include <algorithm>
#include <utility>

#include "lib/agent/diagnosis/symptoms.h"

namespace discovery::diagnosis {

std::optional<Condition> check_certificate(const Certificate& certificate, ExpiryThresholds thresholds,
                                           Time now) {
  const std::chrono::seconds left = certificate.not_after - now;
  const std::chrono::seconds lifetime = certificate.not_after - certificate.not_before;
  // An agent renews with at least a tenth of the lifetime left, and the leader an intermediate with half.
  if (certificate.kind == Symptom::kIssuedCertificate && left > lifetime / 12) return std::nullopt;
  if (certificate.kind == Symptom::kMeshIntermediate && left > lifetime / 4) return std::nullopt;
  if (left > std::max(thresholds.warning, thresholds.critical)) return std::nullopt;
  return Condition{certificate.kind, left <= thresholds.critical ? Severity::kCritical : Severity::kWarning,
                   certificate.not_after, certificate.source};
}

std::vector<Condition> check_certificates(std::span<const Certificate> certificates,
                                          ExpiryThresholds thresholds, Time now) {
  std::vector<Condition> conditions;
  for (const Certificate& certificate : certificates) {
    std::optional<Condition> condition = check_certificate(certificate, thresholds, now);
    if (!condition) continue;
    const auto same = std::ranges::find(conditions, condition->symptom, &Condition::symptom);
    if (same == conditions.end()) {
      conditions.push_back(*std::move(condition));
    } else if (condition->expires < same->expires) {
      *same = *std::move(condition);
    }
  }
  return conditions;
}

std::optional<Severity> check_disk(DiskSpace disk, std::optional<Severity> previous) {
  constexpr std::uint64_t kGiB = std::uint64_t{1} << 30;
  const auto is_below = [&](std::uint64_t limit, Severity severity) {
    return disk.free_bytes < (previous >= severity ? limit + limit / 5 : limit);
  };
  if (is_below(std::min(disk.total_bytes / 20, kGiB), Severity::kCritical)) return Severity::kCritical;
  if (is_below(std::min(disk.total_bytes / 10, 5 * kGiB), Severity::kWarning)) return Severity::kWarning;
  return std::nullopt;
}

std::vector<Condition> check_tasks(std::span<const TaskFailure> failures) {
  std::vector<Condition> conditions;
  for (const TaskFailure& failure : failures) {
    const Symptom symptom = symptom_of_task(failure.name);
    const TaskRule rule = info_of(symptom).task.value_or(TaskRule());
    if (failure.duration < rule.grace || find(conditions, symptom) != nullptr) continue;
    const std::string prefix = symptom == Symptom::kOtherTask ? std::string(failure.name) + ": " : "";
    conditions.push_back({symptom, rule.severity, {}, prefix + failure.cause});
  }
  return conditions;
}

std::vector<Condition> check_settings(const Exposure& exposure) {
  std::vector<Condition> conditions;
  const auto report = [&conditions](bool applies, Symptom symptom, Severity severity) {
    if (applies) conditions.push_back({symptom, severity});
  };
  const bool open_api =
      (exposure.plain_api_exposed || exposure.tls_api_exposed) && exposure.api_access != OpenAccess::kLookups;
  const bool mutual_tls = exposure.rpc_exposed && exposure.rpc_verifies_clients;
  report(open_api, Symptom::kOpenApi, Severity::kWarning);
  report(exposure.plain_api_exposed, Symptom::kPlainApi, Severity::kAdvice);
  report(exposure.rpc_exposed && !exposure.rpc_verifies_clients, Symptom::kOpenRpc, Severity::kWarning);
  report(exposure.rpc_exposed && exposure.rpc_access != OpenAccess::kLookups, Symptom::kRpcWithoutAcls,
         mutual_tls ? Severity::kAdvice : Severity::kWarning);
  report(mutual_tls && !exposure.rpc_verifies_servers, Symptom::kUnverifiedServers, Severity::kWarning);
  report(exposure.gossip_exposed && !exposure.gossip_encrypted, Symptom::kOpenGossip, Severity::kWarning);
  report(exposure.remote_script_checks && exposure.api_access == OpenAccess::kRegistration,
         Symptom::kRemoteScripts, open_api ? Severity::kCritical : Severity::kWarning);
  report(exposure.lacks_backups, Symptom::kNoBackups, Severity::kAdvice);
  report(exposure.dns_lacks_token, Symptom::kDnsWithoutToken, Severity::kAdvice);
  return conditions;
}

}  // namespace discovery::diagnosis
