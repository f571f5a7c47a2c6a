#include "lib/cluster/server/leader/upkeep.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "lib/cluster/server/acl/acl_maintenance.h"
#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/cluster.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/usage.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/config/api_gateway.h"

namespace discovery::server {
namespace {

constexpr std::string_view kMeshGateway = "mesh-gateway";

/// What a cluster of the present says of itself: services have addresses in the mesh, also behind terminating
/// gateways, and intentions are configuration entries.
constexpr std::pair<std::string_view, std::string_view> kMetadata[] = {{state::kVirtualAddressesKey, "true"},
                                                                       {state::kGatewayAddressesKey, "true"},
                                                                       {"intention-format", "config-entry"}};

bool has_gateways(const state::Snapshot& snapshot) { return snapshot.index(state::kMeshGatewaysRow) != 0; }

bool is_gateway(const state::Snapshot& snapshot, std::string_view service) {
  bool found = false;
  snapshot.table<state::InstanceTable>().scan(state::table_key({service, ""}), [&](const auto& leaf) {
    found = leaf.value()->kind == kMeshGateway;
    return false;  // those of one service are of one kind
  });
  return found;
}

template <class Record>
bool same(const std::shared_ptr<const Record>& a, const std::shared_ptr<const Record>& b) {
  return a == b || (a && b && a->same_content(*b));
}

bool same_gateway(const model::CheckServiceNode& a, const model::CheckServiceNode& b) {
  return same(a.node, b.node) && same(a.service, b.service) &&
         std::equal(a.checks.begin(), a.checks.end(), b.checks.begin(), b.checks.end(),
                    same<model::HealthCheck>);
}

}  // namespace

Upkeep::Upkeep(env::Env& env, const state::Store& state, std::string datacenter, AclOptions acl,
               model::AutopilotConfigPtr autopilot, Propose propose)
    : env_(env),
      state_(state),
      datacenter_(std::move(datacenter)),
      acl_(std::move(acl)),
      autopilot_(autopilot ? std::move(autopilot) : std::make_shared<const model::AutopilotConfig>()),
      propose_(std::move(propose)),
      timer_(env.make_timer()),
      expiring_(env.make_timer()) {}

void Upkeep::begin() {
  warn_of_ignored_tokens(state_.snapshot(), acl_, env_.log());
  note_gateways(state_.snapshot());
  look();
}

void Upkeep::on_commit(const state::Touched& touched) {
  bool concerned = false;
  for (const state::Subject& subject : touched) {
    if (subject.topic == state::Topic::kAcl) await_expiration(state_.snapshot());
    if (subject.topic == state::Topic::kConfig)
      concerned |=
          model::concerns_api_gateways(std::string_view(subject.name).substr(0, subject.name.find('\0')));
    if (subject.topic == state::Topic::kService) concerned |= concerns_gateways(subject.name);
  }
  if (concerned) look_in(Duration::zero());
}

bool Upkeep::concerns_gateways(const std::string& service) {
  if (gateways_.contains(service)) return true;
  const state::Snapshot snapshot = state_.snapshot();
  if (!has_gateways(snapshot) || !is_gateway(snapshot, service)) return false;
  gateways_.insert(service);
  return true;
}

/// Only where there are any all services are looked through.
void Upkeep::note_gateways(const state::Snapshot& snapshot) {
  if (!has_gateways(snapshot)) return;
  snapshot.table<state::ServiceNameTable>().scan("", [&](const auto& leaf) {
    const std::string name = state::lower(leaf.key());
    if (is_gateway(snapshot, name)) gateways_.insert(name);
  });
}

std::vector<model::Command> Upkeep::due(const state::Snapshot& snapshot) const {
  const std::chrono::nanoseconds moment = env_.clock().wall().time_since_epoch();
  std::vector<model::Command> commands = due_acls(snapshot, acl_, moment, env_.random());
  const std::string now = base::format_timestamp(moment);
  if (!state::find_autopilot(snapshot)) commands.emplace_back(model::AutopilotCommand{autopilot_});
  for (const auto& [key, value] : kMetadata) {
    if (snapshot.table<state::SystemMetadataTable>().find(key) == nullptr)
      commands.emplace_back(model::SystemMetadataCommand{std::string(key), std::string(value)});
  }
  auto here = std::make_shared<model::FederationState>();
  here->datacenter = datacenter_;
  for (const std::string& service : gateways_) {
    model::ListServiceHealth query;
    query.service = service;
    const auto found = state::evaluate(query, snapshot);
    for (const model::CheckServiceNode& row : std::get<model::CheckServiceNodes>(found->value)) {
      if (row.service->kind == kMeshGateway)
        here->mesh_gateways.push_back({row.node, row.service, row.checks});
    }
  }
  const model::FederationStates said = state::federation_states(snapshot, datacenter_);
  if (said.empty() || !std::equal(said[0]->mesh_gateways.begin(), said[0]->mesh_gateways.end(),
                                  here->mesh_gateways.begin(), here->mesh_gateways.end(), same_gateway)) {
    here->updated_at = now;
    commands.emplace_back(model::FederationStateCommand{false, std::move(here)});
  }
  const auto list = [&](std::string_view kind) { return state::config_entries_of(snapshot, kind); };
  const auto find = [&](std::string_view kind, std::string_view name) {
    return state::find_config_entry(snapshot, kind, name);
  };
  for (model::ConfigEntryCommand& command : model::settle_api_gateways(list, find, now))
    commands.emplace_back(std::move(command));
  return commands;
}

void Upkeep::look_in(Duration pause) {
  again_ = std::max(again_.value_or(pause), pause);
  if (pending_ == 0) timer_->start(*again_, [this] { look(); });
}

/// Tokens that expire are let in no more from then on; soon after that they go.
void Upkeep::await_expiration(const state::Snapshot& snapshot) {
  const auto next = state::next_expiration(snapshot);
  if (!acl_.enabled || !next) return expiring_->cancel();
  const Duration left = *next - env_.clock().wall().time_since_epoch();
  expiring_->start(std::max<Duration>(left, kRetry), [this] { look_in(Duration::zero()); });
}

void Upkeep::look() {
  again_.reset();
  const state::Snapshot snapshot = state_.snapshot();
  std::vector<model::Command> commands = due(snapshot);
  await_expiration(snapshot);
  pending_ = commands.size();
  if (commands.empty()) task_.report({});
  for (model::Command& command : commands) {
    propose_(std::move(command)).then([this](const Result<model::Outcome>& outcome) {
      if (!outcome.ok()) round_failure_ = outcome.status();
      if (--pending_ == 0) task_.report(std::exchange(round_failure_, {}));
      if (!outcome.ok()) return look_in(kRetry);
      if (again_) look_in(*again_);
    });
  }
}

}  // namespace discovery::server
