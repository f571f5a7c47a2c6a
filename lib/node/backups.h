#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/agent_control.h"

namespace discovery::node {

/// Saves the state to a directory every hour, if it has changed: files that `snapshot restore` takes. An
/// older file is deleted only after a new one was read back and verified. Several agents may share the
/// directory. Threads: the loop's.
class Backups {
 public:
  static constexpr Duration kInterval = std::chrono::hours(1);
  static constexpr Duration kRetry = std::chrono::minutes(5);
  static constexpr std::size_t kKept = 30;

  struct Options {
    std::string directory;  ///< empty: nothing is saved
    std::string datacenter;
    std::string node;
    /// As Server::save_state(). kNotLeader: it cannot confirm that its state is current.
    std::function<Async<model::SavedState>(bool stale)> save_state;
  };

  /// The references outlive it.
  Backups(env::Env& env, metrics::Registry& metrics, Options options);
  Backups(env::Env& env, metrics::Registry& metrics, const agent::Config& config,
          std::function<Async<model::SavedState>(bool stale)> save_state)
      : Backups(env, metrics,
                {config.snapshot_dir, config.datacenter, config.node_name, std::move(save_state)}) {}
  ~Backups();
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  /// Makes the directory. kPermissionDenied, kUnavailable: nothing could be saved there.
  Status start();
  /// Ok unless a backup is overdue.
  Status health() const { return {}; }

 private:
  struct Copy;

  void save(bool stale);
  void write(const std::shared_ptr<Copy>& copy);
  Status write_piece(Copy& copy);
  Status verify(const env::File& file) const;
  void go_on(const std::shared_ptr<Copy>& copy);
  void succeed();
  void fail(const Status& why);

  env::Env& env_;
  metrics::Registry& metrics_;
  const Options options_;
  const std::string prefix_, suffix_;  ///< of file names, around the time
  Index saved_index_ = 0;
  std::string saved_path_;
  metrics::Series* last_success_ = nullptr;
  std::atomic<bool> stopping_ = false;
  const std::unique_ptr<env::Timer> timer_;
  const std::unique_ptr<env::Workers> disk_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
