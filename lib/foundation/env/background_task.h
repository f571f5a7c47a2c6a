#pragma once

/// \file
/// The register of an agent's recurring tasks and their failures. Threads: the loop's.

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/env/env.h"

namespace discovery::env {

class BackgroundTask;

/// A base class of the environments that run agents.
class TaskRegister {
 public:
  struct Entry {
    std::string_view name;
    Status status;           ///< starts with the task's subject
    Duration failing_for{};  ///< without a success in between
  };

  /// The state of every task of `env`, in order of creation.
  static std::vector<Entry> read(Env& env);
  /// The first failure among the tasks with this name.
  static Status status(Env& env, std::string_view name);

 protected:
  TaskRegister() = default;
  ~TaskRegister() = default;

 private:
  friend class BackgroundTask;
  using Tasks = std::list<BackgroundTask*>;

  static std::shared_ptr<Tasks> tasks_of(Env& env);

  const std::shared_ptr<Tasks> tasks_ = std::make_shared<Tasks>();
};

/// Work that no caller waits for. It is in the register for the lifetime of this object.
class BackgroundTask {
 public:
  /// `name` is a literal that docs/operators/monitoring.md lists. `subject` tells tasks of one name apart.
  BackgroundTask(Env& env, std::string_view name, std::string subject = {});
  /// For a task that keeps its own status. `poll` is called when the register is read, and must be quick.
  BackgroundTask(Env& env, std::string_view name, std::function<Status()> poll);
  ~BackgroundTask();
  BackgroundTask(const BackgroundTask&) = delete;
  BackgroundTask& operator=(const BackgroundTask&) = delete;

  /// Records the result of an attempt. Returns whether it is a failure with another cause than the last.
  bool report(const Status& result);
  const Status& status() const noexcept { return status_; }

 private:
  friend class TaskRegister;

  TaskRegister::Entry read();

  Env& env_;
  const std::string_view name_;
  const std::string subject_;
  std::function<Status()> poll_;
  const std::shared_ptr<TaskRegister::Tasks> tasks_;
  const TaskRegister::Tasks::iterator position_;
  Status status_;
  Duration failing_since_{};
};

}  // namespace discovery::env
