#include "lib/agent/remote/ownership.h"

#include <algorithm>
#include <string_view>

#include "lib/agent/remote/agent_codec.h"
#include "lib/agent/remote/answers.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::remote {
namespace {

constexpr std::string_view kSignatureStart = "Registered at ";
/// Times are padded, so that notes sort by time.
constexpr std::size_t kSignatureDigits = 20;

std::string signature_end(const std::string& process) { return " by process " + process; }

model::ServiceAddress endpoint_of(const model::ServiceInstance& service) {
  std::string address = service.address.str();
  // JSON replaces bytes that are not UTF-8, so only ASCII is sure to be read back as it was sent.
  std::erase_if(address, [](unsigned char byte) { return byte >= 0x80; });
  return {std::move(address), service.port};
}

Owner owner_by_lease(const model::HealthCheck& lease, const Claim& claim) {
  const std::string_view notes = base::trim(lease.notes.view());
  if (notes.ends_with(signature_end(claim.process))) return Owner::kSelf;
  if (lease.status == model::kCritical && !claim.notes.empty()) return Owner::kPredecessor;
  return notes.starts_with(kSignatureStart) && notes < claim.notes ? Owner::kPredecessor : Owner::kSuccessor;
}

}  // namespace

std::string id_of(const model::ServiceSpec& spec) {
  return spec.service.id.empty() ? spec.service.name.str() : spec.service.id.str();
}

void sign_lease(model::ServiceSpec& spec, const std::string& process, Duration time) {
  const std::string lease = lease_of(id_of(spec));
  std::string digits = std::to_string(std::max(time, Duration::zero()).count());
  digits.insert(0, kSignatureDigits - digits.size(), '0');
  for (model::CheckSpec& check : spec.checks) {
    if (check.id == lease) check.notes = std::string(kSignatureStart) + digits + signature_end(process);
  }
}

Claim claim_of(const model::ServiceSpec& spec, const std::string& process) {
  const std::string lease = lease_of(id_of(spec));
  for (const model::CheckSpec& check : spec.checks) {
    if (check.id == lease) return {process, check.notes, endpoint_of(spec.service)};
  }
  return {process, {}, endpoint_of(spec.service)};
}

Request owner_request(const std::string& service) {
  Request request;
  request.message.target = "/v1/agent/health/service/id/" + base::percent_encode(service);
  return request;
}

Result<ObservedService> read_owner(const Ending& ending, const std::string& service, const Claim& claim) {
  if (!ending.response.ok()) return ending.response.status();
  const http1::ClientResponse& response = *ending.response;
  ObservedService seen;
  seen.site.datacenter = response.header(model::kAgentlessHeader);
  if (response.status == 404) return seen;
  // The status also reports the health.
  const bool has_health = response.status == 200 || response.status == 429 || response.status == 503;
  const auto health = read_health(response.body);
  if (!has_health || !health.ok() || health->empty()) {
    const Status failure = failure_of(response, false);
    return failure.ok() ? makes_no_sense("expected a service with its checks") : failure;
  }
  const std::string lease = lease_of(service);
  seen.owner = claim.notes.empty() ? Owner::kSelf : Owner::kSuccessor;
  seen.service = health->front().service;
  seen.endpoint = endpoint_of(*seen.service);
  for (const model::CheckPtr& check : health->front().checks) {
    if (seen.site == Site()) seen.site.node = check->node.str();
    seen.checks[check->check_id.str()] = check->status.str();
    if (check->check_id.view() != lease) continue;
    seen.owner = owner_by_lease(*check, claim);
    seen.lease_status = check->status.str();
    seen.is_latest = base::trim(check->notes.view()) == claim.notes;
  }
  return seen;
}

}  // namespace discovery::remote
