#include "lib/agent/agentless/policy.h"

#include <algorithm>
#include <utility>

#include "lib/agent/health/scheduler.h"
#include "lib/agent/local/local_state.h"
#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/model/catalog/validation.h"
#include "lib/net/dial/url.h"

namespace discovery::agentless {
namespace {

using model::CheckKind;

/// Empty if the target is malformed, which its probe reports.
std::string host_of(const model::CheckSpec& spec) {
  if (spec.kind() == CheckKind::kHttp) {
    const Result<health::Url> url = health::parse_url(spec.http);
    return url.ok() ? url->host : std::string();
  }
  for (const std::string* target : {&spec.tcp, &spec.udp, &spec.grpc, &spec.h2ping}) {
    if (const auto parts = base::split_host_port(target->substr(0, target->find('/'))); parts.ok())
      return parts->first;
  }
  return {};
}

/// The same on every platform and in every release, because servers must agree on it.
std::uint64_t stable_hash(std::uint64_t seed, std::string_view text) {
  for (const char byte : text) seed = base::mix(seed + static_cast<unsigned char>(byte));
  return base::mix(seed + text.size());
}

Status complete_service(model::AgentlessChange& change) {
  model::ServiceSpec spec;
  spec.service = *change.service;
  for (const model::LoggedCheck& check : change.checks) spec.checks.push_back(check.spec);
  if (Status status = agent::LocalState::complete(spec); !status.ok()) return status;
  if (!spec.service.kind.empty())
    return invalid_argument("a proxy or gateway cannot be agentless: register it at a client agent");
  if (spec.service.address.empty())
    return invalid_argument("an agentless service needs an Address, because it has no node to take one from");
  change.id = spec.service.id.str();
  change.service = std::move(spec.service);
  for (std::size_t at = 0; at < spec.checks.size(); ++at) change.checks[at].spec = std::move(spec.checks[at]);
  return {};
}

/// The state's keys are separated by zero bytes.
Status check_id(const std::string& id) {
  return id.find('\0') == std::string::npos ? Status() : invalid_argument("an ID cannot contain a zero byte");
}

}  // namespace

Load Load::of(const model::CheckSpec& spec) {
  if (!spec.runs()) return {1, 0};
  const Duration interval = std::max(spec.interval, health::Scheduler::kMinInterval);
  return {1, std::max<std::int64_t>(std::chrono::seconds(kRateScale) / interval, 1)};
}

Status Policy::permit(const model::CheckSpec& spec) const {
  const auto refusal = [&](const std::string& why) {
    return invalid_argument("the servers cannot run the check " + base::go_quote(spec.id) + ": " + why);
  };
  const CheckKind kind = spec.kind();
  if (!spec.args.empty()) return refusal("scripts need an agent");
  if (kind == CheckKind::kAlias || kind == CheckKind::kOsService)
    return refusal(std::string(model::type_name(kind)) + " checks need an agent");
  if (!spec.runs()) return {};
  if (allowed_networks.empty()) return refusal("agentless.allowed_networks is empty");
  const std::string host = host_of(spec);
  const auto contains_host = [&](const base::Cidr& network) { return network.contains(host); };
  if (!base::is_ip_address(host) || std::ranges::any_of(allowed_networks, contains_host)) return {};
  return refusal(host + " is not in agentless.allowed_networks");
}

Status Policy::permit(const Load& current, const Load& added) const {
  const auto exceeded = [](const char* key, std::int64_t value) {
    return Status(Code::kResourceExhausted, std::string("the servers' checks would exceed agentless.") + key +
                                                " (" + std::to_string(value) + ")");
  };
  const Load total = current + added;
  if (added.checks > 0 && total.checks > limit.checks) return exceeded("max_checks", limit.checks);
  if (added.rate > 0 && total.rate > limit.rate)
    return exceeded("max_probes_per_second", limit.rate / Load::kRateScale);
  return {};
}

std::size_t Policy::output_limit(const model::CheckSpec& spec) const {
  return spec.output_max_size > 0 ? std::min(max_output, static_cast<std::size_t>(spec.output_max_size))
                                  : max_output;
}

Status complete(model::AgentlessChange& change) {
  if (change.verb == model::AgentlessChange::Verb::kUpdateCheck && !model::is_check_status(change.status))
    return invalid_argument("Invalid check status: '" + change.status + "'");
  if (Status status = change.service ? complete_service(change) : Status(); !status.ok()) return status;
  for (model::LoggedCheck& check : change.checks) {
    if (Status status = agent::LocalState::complete_alone(check.spec); !status.ok()) return status;
    if (base::equal_ignoring_case(check.spec.id, model::kSerfHealth))
      return invalid_argument("the check ID serfHealth is reserved");
    if (Status status = check_id(check.spec.id); !status.ok()) return status;
  }
  return check_id(change.id);
}

std::uint64_t fingerprint(const model::HealthCheck& check) {
  return stable_hash(stable_hash(check.index.modify, check.node), check.check_id);
}

std::string_view server_for(const model::HealthCheck& check, std::span<const std::string> servers) {
  const std::uint64_t instance = stable_hash(stable_hash(0, check.node), check.service_id);
  std::pair<std::uint64_t, std::string_view> best;
  for (const std::string& server : servers) best = std::max(best, {stable_hash(instance, server), server});
  return best.second;
}

}  // namespace discovery::agentless
