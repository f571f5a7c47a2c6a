#pragma once

#include <memory>
#include <string>

#include "lib/agent/agentless/silence.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"

namespace discovery::agentless {

/// Keeps a SilenceCopy across restarts, because there may be no other server to get it from. The file exists
/// only while the copy lists a check. Threads: the loop's. Blocks: in the constructor and the destructor.
class SilenceFile {
 public:
  /// Loads the file into `copy`, or logs why it cannot. The references outlive it.
  SilenceFile(env::Env& env, std::string path, SilenceCopy& copy);

 private:
  void load();
  void poll_later();
  bool is_due() const;
  void save();

  env::Env& env_;
  const std::string path_;
  SilenceCopy& copy_;
  bool may_exist_ = true, has_failed_ = false;
  model::JournalPosition saved_position_;
  Duration saved_connected_for_{}, saved_at_{};
  env::BackgroundTask task_{env_, "agentless", "saving the ages of heartbeats"};
  const std::unique_ptr<env::Timer> timer_ = env_.make_timer();
  const std::unique_ptr<env::Workers> writer_ = env_.make_waiting_workers(1);
};

}  // namespace discovery::agentless
