#include "lib/cluster/server/leader/protection_reporter.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/state/protection.h"
#include "lib/foundation/base/strings.h"

namespace discovery::server {

ProtectionReporter::ProtectionReporter(env::Env& env, const state::Store& state)
    : log_(env.log()), state_(state), timer_(env.make_timer()) {
  schedule();
}

void ProtectionReporter::on_commit(const state::Touched& touched) {
  const auto may_matter = [](const state::Subject& subject) {
    return subject.topic == state::Topic::kChecks || subject.topic == state::Topic::kServices;
  };
  if (!scheduled_ && std::any_of(touched.begin(), touched.end(), may_matter)) schedule();
}

void ProtectionReporter::schedule() {
  if (active_.empty() && state_.snapshot().table<state::LapseTable>().empty()) return;
  scheduled_ = true;
  timer_->start(kDelay, [this] { report(); });
}

void ProtectionReporter::report() {
  scheduled_ = false;
  std::set<std::string> ended = std::exchange(active_, {});
  for (const ProtectionStatus& status : state::active_protections(state_.snapshot())) {
    const std::string service = base::to_lower(status.policy.service);
    active_.insert(service);
    if (ended.erase(service) > 0) continue;
    log_.write(Level::kWarn, "leader",
               "protection of service " + base::go_quote(service) +
                   " is active: " + std::to_string(status.passing) + " of " +
                   std::to_string(status.instances) + " instances pass, and " +
                   std::to_string(status.protected_instances) + " others stay in service");
  }
  for (const std::string& service : ended)
    log_.write(Level::kInfo, "leader", "protection of service " + base::go_quote(service) + " has ended");
}

}  // namespace discovery::server
