#include "lib/agent/remote/desired_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/agent/remote/agent_requests.h"

namespace discovery::remote {
namespace {

constexpr Duration kEndlessTtl = std::chrono::hours(24 * 365);

}  // namespace

DesiredService::DesiredService(model::ServiceSpec spec, Duration now)
    : spec_(std::move(spec)), id_(id_of(spec_)) {
  for (std::size_t i = 0; i < spec_.checks.size(); ++i) {
    model::CheckSpec& check = spec_.checks[i];
    // The agent's defaults (https://developer.hashicorp.com/consul/api-docs/agent/check#checkid).
    if (check.id.empty())
      check.id = "service:" + id_ + (spec_.checks.size() > 1 ? ":" + std::to_string(i + 1) : "");
    if (check.ttl > Duration::zero())
      reports_[check.id] = {.status = check.status,
                            .made = now,
                            .ttl = std::min(check.ttl, kEndlessTtl),
                            .enforced = check.id == lease_of(id_)};
  }
}

Duration DesiredService::lease() const {
  const auto found = reports_.find(lease_of(id_));
  return found == reports_.end() ? Duration::zero() : found->second.ttl;
}

bool DesiredService::differs_from(const ObservedService& copy) const {
  const model::ServiceInstance &wanted = spec_.service, &shown = *copy.service;
  const auto is_missing = [&](const model::CheckSpec& check) { return !copy.checks.contains(check.id); };
  return shown.name != wanted.name || shown.tags != wanted.tags || shown.meta != wanted.meta ||
         std::ranges::any_of(spec_.checks, is_missing) ||
         (maintenance_ && !copy.checks.contains(maintenance_check()));
}

void DesiredService::mark(const std::string& part) {
  if (std::ranges::find(pending_, part) == pending_.end()) pending_.push_back(part);
}

void DesiredService::report(const std::string& check, std::string status, std::string output, Duration now) {
  constexpr std::size_t kMaxOutput = std::size_t{64} << 10;  // agents keep less, and refuse large requests
  output.resize(std::min(output.size(), kMaxOutput));
  Report& latest = reports_.at(check);
  latest = {std::move(status), std::move(output), now, latest.ttl, true};
  mark(check);
}

void DesiredService::set_maintenance(std::optional<std::string> reason, bool confirmed) {
  if (!reason || !maintenance_) maintenance_ = std::move(reason);  // the agent keeps the first reason
  if (!confirmed) mark(maintenance_check());
}

void DesiredService::remove_check(const std::string& check) {
  std::erase_if(spec_.checks, [&](const model::CheckSpec& each) { return each.id == check; });
  reports_.erase(check);
  mark(check);
}

/// First, because the agent syncs reports with the token of the registration.
void DesiredService::register_again() {
  std::erase(pending_, std::string());
  pending_.emplace_front();
}

void DesiredService::undo(const model::ServiceSpec& other) {
  for (const model::CheckSpec& check : other.checks) stray_checks_.insert(check.id);
  for (const model::CheckSpec& check : spec_.checks) stray_checks_.erase(check.id);
  register_again();
}

void DesiredService::expire(Duration now) {
  for (auto& [check, latest] : reports_) {
    if (now < latest.made + latest.ttl || check == lease_of(id_)) continue;
    if (latest.enforced && latest.extended) mark(check);
    latest = {std::string(model::kCritical), "TTL expired", latest.made, latest.ttl};
  }
}

void DesiredService::observe(ObservedService seen, Duration now) {
  seen_ = std::move(seen);
  wrong_.clear();
  if (seen_.owner != Owner::kSelf) return;
  expire(now);
  if (maintenance_ && !seen_.checks.contains(maintenance_check())) wrong_.insert(maintenance_check());
  for (const std::string& check : stray_checks_) {
    if (!seen_.checks.contains(check)) continue;
    mark({});
    mark(check);
  }
  std::erase_if(pending_, [&](const std::string& part) {
    return !part.empty() && part != maintenance_check() && !reports_.contains(part) &&
           !seen_.checks.contains(part);
  });
  for (const auto& [check, latest] : reports_) {
    const auto found = seen_.checks.find(check);
    if (found == seen_.checks.end()) {
      if (std::erase(pending_, check) > 0) mark({});
    } else if (latest.enforced && found->second != latest.status) {
      wrong_.insert(check);
    }
  }
  for (const std::string& check : wrong_) mark(check);
}

void DesiredService::note_outage() {
  for (auto& [check, latest] : reports_) latest.extended = true;
}

void DesiredService::note_result(const std::string& part, bool applied) {
  if (!applied) return mark(part);
  wrong_.erase(part);
  if (!part.empty()) return;
  has_padded_notes_ = seen_.owner == Owner::kSelf && !has_padded_notes_;
  seen_.owner = Owner::kSelf;
  // A registration carries no output, and Consul keeps the status of a check that exists.
  for (const auto& [check, latest] : reports_) {
    if (latest.enforced) mark(check);
  }
}

model::ServiceSpec DesiredService::current_spec() const {
  model::ServiceSpec spec = spec_;
  const bool exists = seen_.owner == Owner::kSelf;
  for (model::CheckSpec& check : spec.checks) {
    // If the catalog has refused the previous token, Consul syncs a check again only when it differs.
    if (exists && !has_padded_notes_) check.notes += ' ';
    const auto latest = reports_.find(check.id);
    if (latest == reports_.end()) continue;
    const auto seen = seen_.checks.find(check.id);
    const bool keeps_status = exists && !latest->second.enforced && seen != seen_.checks.end();
    check.status = keeps_status ? seen->second : latest->second.status;
  }
  if (exists) spec.replace_existing_checks = false;  // keeps maintenance mode
  if (exists || !maintenance_) return spec;
  // Agents recognize this check by its ID. A registration accepts only checks with a type, hence the TTL.
  model::CheckSpec& check = spec.checks.emplace_back();
  check.id = maintenance_check();
  check.name = "Service Maintenance Mode";
  check.notes = *maintenance_;
  check.status = model::kCritical;
  check.ttl = kEndlessTtl;
  return spec;
}

/// The lease waits for one other request at most. An expired one also waits for all wrong statuses, so that
/// the service is not passing in between.
std::string DesiredService::next_part() const {
  if (seen_.owner != Owner::kSelf || pending_.front().empty()) return {};
  const std::string lease = lease_of(id_);
  const bool lease_waits = renewed_last_ || (wrong_.contains(lease) && wrong_.size() > 1);
  const auto found =
      std::ranges::find_if(pending_, [&](const std::string& part) { return (part == lease) != lease_waits; });
  return found != pending_.end() ? *found : pending_.front();
}

std::optional<DesiredService::Step> DesiredService::next_step(Duration now) {
  expire(now);
  if (seen_.owner == Owner::kSuccessor || (seen_.owner == Owner::kSelf && pending_.empty()))
    return std::nullopt;
  const std::string part = next_part();
  renewed_last_ = part == lease_of(id_);
  std::erase(pending_, part);
  if (part.empty()) {
    note_outage();  // a registration restarts the TTLs too
    return Step{part, register_request(current_spec())};
  }
  if (part == maintenance_check())
    return Step{part, maintenance_request(id_, maintenance_.has_value(), maintenance_.value_or(""))};
  const auto found = reports_.find(part);
  if (found == reports_.end()) return Step{part, deregister_request(false, part)};
  Report& latest = found->second;
  latest.extended |= now - latest.made > latest.ttl / 16;
  return Step{part, report_request(part, latest.status, latest.output)};
}

std::optional<Duration> DesiredService::next_expiry() const {
  std::optional<Duration> first;
  for (const auto& [check, latest] : reports_) {
    if (latest.enforced && latest.extended && check != lease_of(id_))
      first = std::min(first.value_or(Duration::max()), latest.made + latest.ttl);
  }
  return first;
}

}  // namespace discovery::remote
