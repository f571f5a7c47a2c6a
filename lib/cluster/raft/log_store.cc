#include "lib/cluster/raft/log_store.h"

namespace discovery::raft {

Status LogBackend::set_aside(env::Files& files, const std::string& directory,
                             const std::string& target) const {
  const auto names = files.list(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (Status status = files.rename(directory + "/" + name, target + "/" + name); !status.ok())
      return status;
  }
  return {};
}

}  // namespace discovery::raft
