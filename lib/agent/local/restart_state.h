#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/agent/local/stored_definition.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/catalog/records.h"

namespace discovery::agent {

/// What an agent has found out or chosen by itself, and resumes with after a restart.
struct RestartState {
  struct Check {
    std::string status{};
    std::int64_t kind = 0;  ///< a model::CheckKind; the status is void for another one
    StoredTime expires{};   ///< the initial status of a TTL check; a report overrides it
    std::int64_t ttl = 0;   ///< to which `expires` belongs, in nanoseconds
  };
  std::map<std::string, Check> check_statuses{};        ///< by check ID
  std::map<std::string, std::int64_t> sidecar_ports{};  ///< by service ID
  std::map<std::string, std::int64_t> stored_ports{};   ///< of registrations in the data directory; not saved
  std::map<std::string, model::HealthCheck> central_maintenance{};  ///< of withdrawn services, by their ID
  std::vector<std::string> refused_checks{};  ///< sorted IDs; see OwnCheck::is_refused()
};

/// Keeps a RestartState in one file, which is rewritten on a worker after each change. Without the file,
/// checks start as critical. Threads: the loop's. Blocks: in load() and in the destructor.
class RestartStateFile {
 public:
  /// `collect` returns the current state. It must stay valid until this is destroyed.
  RestartStateFile(env::Env& env, std::string path, std::function<RestartState()> collect);
  ~RestartStateFile();
  RestartStateFile(const RestartStateFile&) = delete;
  RestartStateFile& operator=(const RestartStateFile&) = delete;

  /// Logs a file that cannot be read, and returns an empty state.
  RestartState load();
  void note_change();

 private:
  /// The pause between writes: this much, and more for a large state.
  static constexpr Duration kMinPause = std::chrono::milliseconds(100);
  static constexpr Duration kPausePerCheck = std::chrono::microseconds(500);

  void write();
  void pause_then_write(Duration pause);

  env::Env& env_;
  env::BackgroundTask task_{env_, "files"};
  const std::string path_;
  const std::function<RestartState()> collect_;
  std::string written_;  ///< the file's content
  bool changed_ = false, busy_ = false;
  const std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Workers> workers_;
};

}  // namespace discovery::agent
