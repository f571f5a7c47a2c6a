
#include "lib/cluster/state/commit_effects.h"

namespace discovery::state {

void Touched::add(Topic topic, std::string_view name) {
  if (!subjects_.empty() && subjects_.back().topic == topic && subjects_.back().name == name &&
      subjects_.back().instance.empty())
    return;
  Subject& subject = subjects_.emplace_back();
  subject.topic = topic;
  subject.name.append(name);
}

}  // namespace discovery::state
