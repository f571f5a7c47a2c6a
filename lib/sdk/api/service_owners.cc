#include "lib/sdk/api/service_owners.h"

#include <utility>

#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {

std::uint64_t ServiceOwners::own(const std::string& id, std::string token, Handover handover) {
  owners_[id] = {++last_number_, std::move(token), std::move(handover)};
  return last_number_;
}

bool ServiceOwners::owns(const std::string& id, std::uint64_t number) const {
  const auto found = owners_.find(id);
  return found != owners_.end() && found->second.number == number;
}

void ServiceOwners::disown(const std::string& id, std::uint64_t number) {
  if (owns(id, number)) owners_.erase(id);
}

void ServiceOwners::end_adding(const std::string& id) {
  const auto found = additions_.find(id);
  if (found == additions_.end() || --found->second.running > 0) return;
  auto waiting = std::move(additions_.extract(found).mapped().waiting);
  // In a later turn, because a task may call the host, which may stop the agent.
  for (auto& task : waiting)
    (void)core_.post([this, id, task = std::move(task)]() mutable { when_owner_known(id, std::move(task)); });
}

void ServiceOwners::when_owner_known(const std::string& id, UniqueFunction<void()> task) {
  const auto found = additions_.find(id);
  found == additions_.end() ? task() : found->second.waiting.push_back(std::move(task));
}

void ServiceOwners::deregister(const std::string& id, const Owner& owner) {
  disown(id, owner.number);
  ModeStack::of(core_.parts()).deregister_service(id, {.token = owner.token}, [](const Result<Unit>&) {});
}

void ServiceOwners::deregister_all() {
  for (const auto& [id, owner] : std::exchange(owners_, {})) deregister(id, owner);
}

void ServiceOwners::stop() {
  for (auto& [id, additions] : std::exchange(additions_, {})) {
    for (auto& task : additions.waiting) task();
  }
  for (const auto& [id, owner] : std::map(owners_)) {
    if (!owner.handover->exchange(true)) deregister(id, owner);
  }
}

}  // namespace discovery::api
