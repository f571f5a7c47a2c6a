#include "lib/agent/local/anti_entropy.h"

#include <string>
#include <utility>
#include <variant>

#include "lib/foundation/env/log_tap.h"

namespace discovery::agent {
namespace {

/// A refusal that no repetition mends: the next comparison will find the difference again.
bool is_denied(const Status& status) {
  return status.code() == Code::kPermissionDenied || status.code() == Code::kUnauthenticated;
}

/// How a command ended: what is to be removed and is not there counts as removed.
Status outcome_of(const Result<model::Outcome>& outcome, bool removal) {
  Status status = outcome.status();
  return removal && status.code() == Code::kNotFound ? Status() : status;
}

model::NodeOperation node_operation(const model::RegisterCommand& command) {
  model::NodeOperation operation{.verb = "set", .node = {}};
  operation.node.id = command.id;
  operation.node.name = command.node;
  operation.node.address = command.address;
  operation.node.datacenter = command.datacenter;
  operation.node.tagged_addresses = command.tagged_addresses;
  operation.node.meta = command.node_meta;
  return operation;
}

/// What the registration of a service with its checks does, as parts of a transaction.
void append_operations(model::RegisterCommand command, model::TxnOperations& operations) {
  if (command.service)
    operations.emplace_back(model::ServiceOperation{"set", command.node, *std::move(command.service)});
  for (model::HealthCheck& check : command.checks)
    operations.emplace_back(model::CheckOperation{"set", std::move(check)});
}

/// Tells how a push ended, in the words of Consul's log.
void log_push(LogSink& log, Level level, const SyncUnit& unit, const Push& push, const Status& status) {
  if (!log.wants(level)) return;
  const auto say = [&](const std::string& what, std::initializer_list<env::LogDetail> which) {
    if (status.ok())
      return env::log_event(log, level, "agent", (push.removal ? "Deregistered " : "Synced ") + what, which);
    std::vector<env::LogDetail> details(which);
    details.emplace_back("error", status.message());
    env::log_event(log, level, "agent", (push.removal ? "Deregistering " : "Syncing ") + what + " failed.",
                   details);
  };
  if (push.whole && unit.id.empty()) return say("node info", {});
  if (push.whole) return say("service", {{"service", unit.id}});
  for (const std::string& check : push.checks) say("check", {{"check", check}});
}

}  // namespace

AntiEntropy::AntiEntropy(env::Env& env, model::Backend& backend, LocalState& state, std::string node_name,
                         const Options& options)
    : env_(env),
      backend_(backend),
      state_(state),
      node_name_(std::move(node_name)),
      options_(options),
      timer_(env.make_timer()),
      patience_(env.make_timer()) {}

AntiEntropy::~AntiEntropy() {
  for (Waiter& waiter : std::exchange(waiters_, {})) waiter.done();
}

void AntiEntropy::when_told(UniqueFunction<void()> done) {
  if (pushes_.empty() && queue_.empty()) return done();
  if (waiters_.empty()) patience_->start(kPatience, [this] { answer_waiters(); });
  waiters_.push_back(
      {begun_ + queue_.size() + held_.size(), env_.clock().monotonic() + kPatience, std::move(done)});
}

void AntiEntropy::answer_waiters() {
  if (waiters_.empty()) return;
  const std::uint64_t next = pushes_.empty() ? begun_ + 1 : *pushes_.begin();
  const Duration now = env_.clock().monotonic();
  std::vector<UniqueFunction<void()>> answered;  // they may come back here
  for (; !waiters_.empty() && (waiters_.front().last_push < next || waiters_.front().due <= now);
       waiters_.pop_front())
    answered.push_back(std::move(waiters_.front().done));
  if (waiters_.empty()) {
    patience_->cancel();
  } else {
    patience_->start(waiters_.front().due - now, [this] { answer_waiters(); });
  }
  for (auto& done : answered) done();
}

std::uint64_t AntiEntropy::begin_push() {
  pushes_.insert(++begun_);
  return begun_;
}

void AntiEntropy::end_push(std::uint64_t number) {
  pushes_.erase(number);
  start_pushes();
  answer_waiters();
}

template <class T, class F>
void AntiEntropy::await(Async<T> operation, F result) {
  std::move(operation).then([life = lifetime_.token(), result = std::move(result)](Result<T> value) mutable {
    if (!life.expired()) result(std::move(value));
  });
}

void AntiEntropy::push(SyncUnit& unit) {
  if (unit.queued || unit.pushing) return;
  unit.queued = true;
  queue_.push_back(&unit);
  start_pushes();
}

void AntiEntropy::start_pushes() {
  if (starting_pushes_) return;  // a push that was over at once comes back here: the loop below goes on
  starting_pushes_ = true;
  while (pushes_.size() < kMaxPushes && !queue_.empty()) {
    SyncUnit& unit = *queue_.front();
    queue_.pop_front();
    if (waits_for_node(unit)) {
      held_.push_back(&unit);
      if (held_.size() == 1) push(*state_.node_changed());
      continue;
    }
    unit.queued = false;
    if (auto push = state_.next_push(unit)) {
      start_push(unit, std::move(*push));
    } else {
      state_.forget_if_idle(unit);
    }
  }
  starting_pushes_ = false;
}

void AntiEntropy::start_push(SyncUnit& unit, Push&& push) {
  unit.pushing = true;
  const std::uint64_t number = begin_push();
  Call call{.token = push.token};
  auto operation = backend_.apply(std::move(push.command), std::move(call));
  await(std::move(operation),
        [this, &unit, number, push = std::move(push)](const Result<model::Outcome>& outcome) mutable {
          settle(unit, push, outcome_of(outcome, push.removal));
          end_push(number);
        });
}

void AntiEntropy::push_together(const std::vector<SyncUnit*>& units) {
  struct Part {
    SyncUnit* unit;
    Push push;
  };
  std::vector<Part> parts;
  model::TxnCommand together;
  for (SyncUnit* unit : units) {
    if (unit->queued || unit->pushing) continue;  // it goes by itself
    if (waits_for_node(*unit)) {
      this->push(*unit);
      continue;
    }
    auto push = state_.next_push(*unit);
    if (!push) continue;
    auto* registration = std::get_if<model::RegisterCommand>(&push->command);
    if (registration == nullptr || (!parts.empty() && parts.front().push.token != push->token)) {
      start_push(*unit, *std::move(push));
      continue;
    }
    if (parts.empty() && push->node) together.operations.emplace_back(node_operation(*registration));
    push->node = push->node && parts.empty();
    append_operations(std::move(*registration), together.operations);
    unit->pushing = true;
    parts.push_back({unit, *std::move(push)});
  }
  if (parts.empty()) return;
  const std::uint64_t number = begin_push();
  Call call{.token = parts.front().push.token};
  await(backend_.apply(std::move(together), std::move(call)),
        [this, number, parts = std::move(parts)](const Result<model::Outcome>& outcome) mutable {
          const bool failed = outcome.ok() && !outcome->result;
          const Status status =
              failed ? Status(Code::kInternal, "the catalog refused a part of them") : outcome.status();
          for (Part& part : parts) settle(*part.unit, part.push, status);
          end_push(number);
        });
}

void AntiEntropy::settle(SyncUnit& unit, Push& push, const Status& status) {
  unit.pushing = false;
  // One warning for all that fails until something works.
  const Level level = status.ok() ? Level::kInfo : failing_ ? Level::kDebug : Level::kWarn;
  log_push(env_.log(), level, unit, push, status);
  const bool denied = is_denied(status);
  if (denied) push.node = false;
  state_.push_done(unit, push, status.ok() || denied);
  if (status.ok()) {
    note_success();
  } else {
    failing_ = true;
  }
  if (status.ok() || denied) {
    if (unit.id.empty() && push.whole) node_denied_ = denied;
    if (push.node || node_denied_ || unit.id.empty()) {
      for (SyncUnit* held : std::exchange(held_, {})) queue_.push_back(held);
    }
    // Also where nothing is left to tell: then it is forgotten if it is idle.
    unit.queued = true;
    queue_.push_back(&unit);
  } else {
    schedule(options_.retry_interval);
  }
}

void AntiEntropy::compare() {
  if (std::exchange(comparing_, true)) return;
  scheduled_.reset();
  timer_->cancel();
  const std::uint64_t since = state_.version();
  await(backend_.query(model::GetNodeServices{node_name_}, {}),
        [this, since](const Result<model::Answer>& services) {
          services ? compare_checks(*services, since) : fail_compare(services.status());
        });
}

void AntiEntropy::compare_checks(const model::Answer& services, std::uint64_t since) {
  await(backend_.query(model::ListNodeChecks{node_name_}, {}),
        [this, since, services](const Result<model::Answer>& checks) {
          checks ? finish_compare(services, *checks, since) : fail_compare(checks.status());
        });
}

void AntiEntropy::finish_compare(const model::Answer& services, const model::Answer& checks,
                                 std::uint64_t since) {
  comparing_ = false;
  const auto* remote_services = std::get_if<model::NodeServices>(&services.value());
  const auto* remote_checks = std::get_if<model::Checks>(&checks.value());
  if (remote_services == nullptr || remote_checks == nullptr) {
    return fail_compare({Code::kInternal, "the answer is to another question"});
  }
  note_success();
  schedule(options_.sync_interval);
  node_denied_ = false;  // the agent may have another token by now
  for (SyncUnit* unit : state_.reconcile(*remote_services, *remote_checks, since)) push(*unit);
}

void AntiEntropy::fail_compare(const Status& status) {
  comparing_ = false;
  note_failure(status);
  schedule(options_.retry_interval);
}

void AntiEntropy::note_failure(const Status& status) {
  if (std::exchange(failing_, true)) return;  // one line for all that fails until something works
  env_.log().write(
      Level::kWarn, "agent",
      "the catalog does not take the agent's services and checks, trying again: " + status.to_string());
}

void AntiEntropy::note_success() {
  if (std::exchange(failing_, false)) env_.log().write(Level::kInfo, "agent", "the catalog answers again");
}

void AntiEntropy::schedule(Duration pause) {
  if (comparing_) return;  // its end schedules the next one
  const Duration at = env_.clock().monotonic() + pause + env_.random().below(pause);
  if (scheduled_ && *scheduled_ <= at) return;
  scheduled_ = at;
  timer_->start(at - env_.clock().monotonic(), [this] { compare(); });
}

}  // namespace discovery::agent
