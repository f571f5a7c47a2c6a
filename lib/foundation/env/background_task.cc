#include "lib/foundation/env/background_task.h"

#include <utility>

namespace discovery::env {

std::shared_ptr<TaskRegister::Tasks> TaskRegister::tasks_of(Env& env) {
  const auto* const self = dynamic_cast<TaskRegister*>(&env);
  return self != nullptr ? self->tasks_ : std::make_shared<Tasks>();
}

std::vector<TaskRegister::Entry> TaskRegister::read(Env& env) {
  const std::shared_ptr<Tasks> tasks = tasks_of(env);
  std::vector<Entry> entries;
  for (BackgroundTask* task : *tasks) entries.push_back(task->read());
  return entries;
}

Status TaskRegister::status(Env& env, std::string_view name) {
  const std::shared_ptr<Tasks> tasks = tasks_of(env);
  for (BackgroundTask* task : *tasks) {
    if (task->name_ != name) continue;
    if (Status status = task->read().status; !status.ok()) return status;
  }
  return {};
}

BackgroundTask::BackgroundTask(Env& env, std::string_view name, std::string subject)
    : env_(env),
      name_(name),
      subject_(std::move(subject)),
      tasks_(TaskRegister::tasks_of(env)),
      position_(tasks_->insert(tasks_->end(), this)) {}

BackgroundTask::BackgroundTask(Env& env, std::string_view name, std::function<Status()> poll)
    : BackgroundTask(env, name) {
  poll_ = std::move(poll);
}

BackgroundTask::~BackgroundTask() { tasks_->erase(position_); }

bool BackgroundTask::report(const Status& result) {
  if (status_.ok() && !result.ok()) failing_since_ = env_.clock().monotonic();
  const Status last = std::exchange(status_, result);
  return !result.ok() && (last.ok() || last.message() != result.message());
}

TaskRegister::Entry BackgroundTask::read() {
  if (poll_) report(poll_());
  if (status_.ok()) return {name_, {}};
  return {name_, subject_.empty() ? status_ : Status(status_.code(), subject_ + ": " + status_.message()),
          env_.clock().monotonic() - failing_since_};
}

}  // namespace discovery::env
