#pragma once

#include <memory>
#include <string>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/agent_control.h"

namespace discovery::node {

/// Saves the state to a directory now and then, if it has changed: files that `snapshot restore` takes. Older
/// ones go. Threads: the loop's.
class Backups {
 public:
  static constexpr Duration kInterval = std::chrono::hours(1);
  static constexpr std::size_t kKept = 30;

  /// Nothing is saved if `directory` is empty. What it is given outlives it.
  Backups(env::Env& env, model::AgentControl& control, std::string directory, const std::string& datacenter);
  ~Backups() { lifetime_.end(); }
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  /// Makes the directory. kPermissionDenied, kUnavailable: nothing could be saved there.
  Status start();

 private:
  void wait();
  void save();
  struct Copy;
  void write(const std::shared_ptr<Copy>& copy);
  Status write_piece(Copy& copy);
  void go_on(const std::shared_ptr<Copy>& copy);

  env::Env& env_;
  model::AgentControl& control_;
  const std::string directory_;
  const std::string prefix_;
  Index saved_ = 0;
  const std::unique_ptr<env::Timer> timer_;
  const std::unique_ptr<env::Workers> disk_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
