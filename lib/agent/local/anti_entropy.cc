#include "lib/agent/local/anti_entropy.h"

#include <string>
#include <utility>
#include <variant>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/retry.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/model/errors.h"

namespace discovery::agent {
namespace {

/// A refusal that no repetition mends: the next comparison will find the difference again.
bool is_denied(const Status& status) {
  return status.code() == Code::kPermissionDenied || status.code() == Code::kUnauthenticated;
}

/// Servers say so if it is absent, and also if it is concealed from the token.
bool is_unknown(const Status& status) {
  return base::reason_of(status) == base::Reason::kUnknownCheck ||
         base::reason_of(status) == base::Reason::kUnknownService;
}

/// How a command ended: what is to be removed and is not there counts as removed.
Status outcome_of(const Result<model::Outcome>& outcome, bool removal) {
  Status status = outcome.status();
  // A cluster's first leader takes requests a moment before it has created the initial tokens.
  // Nor is a token that cannot be verified known to be invalid.
  if (base::reason_of(status) == base::Reason::kAclsNotReady ||
      base::reason_of(status) == base::Reason::kAclDownPolicy)
    return {Code::kUnavailable, status.message()};
  const bool absent = status.code() == Code::kNotFound || is_unknown(status);
  return removal && absent ? Status() : status;
}

Status transaction_status(const Result<model::Outcome>& outcome) {
  if (!outcome.ok() || outcome->result) return outcome_of(outcome, false);
  const auto* results =
      outcome->details ? std::get_if<model::TxnResults>(&outcome->details->value()) : nullptr;
  if (results == nullptr || results->errors.empty())
    return {Code::kInternal, "the catalog rejected part of the transaction"};
  const std::string& error = results->errors.front().what;
  return model::parse_failure(error, true);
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

/// A transaction that changes nothing, and is rolled back if the check's ID is taken. It needs node:write,
/// while reading the check needs service:read.
model::TxnCommand require_absent(const model::HealthCheck& check) {
  model::HealthCheck placeholder;
  placeholder.node = check.node;
  placeholder.check_id = placeholder.name = check.check_id;
  placeholder.status = model::kPassing;
  model::TxnCommand command;
  for (const char* verb : {"cas", "delete"})
    command.operations.emplace_back(model::CheckOperation{verb, placeholder});
  return command;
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
  if (push.whole || push.withdrawal) return say("service", {{"service", unit.id}});
  for (const std::string& check : push.checks) say("check", {{"check", check}});
}

}  // namespace

bool is_refusal(const Status& status) noexcept {
  return is_denied(status) || status.code() == Code::kInvalidArgument;
}

bool is_transient(const Status& status) noexcept {
  return base::is_outage(status) || status.code() == Code::kResourceExhausted;
}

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
  const std::uint64_t next = !pushes_.empty()                  ? *pushes_.begin()
                             : queue_.empty() && held_.empty() ? UINT64_MAX
                                                               : begun_ + 1;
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
  enqueue(unit);
  start_pushes();
}

void AntiEntropy::enqueue(SyncUnit& unit) {
  if (!std::exchange(unit.queued, true)) queue_.push_back(&unit);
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
    if (unit.pushing) continue;  // as part of a batch
    if (unit.batch) {
      const bool takes_part = unit.service && unit.dirty;
      start_batch(unit);
      if (takes_part) continue;
      unit.batch.reset();
    }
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
  unit.pushing_whole = push.whole;
  const std::uint64_t number = begin_push();
  if (!push.withdrawal) return send_push(unit, std::move(push), number);
  save_central_maintenance(unit, [this, &unit, number, push = std::move(push)](const Status& status) mutable {
    if (!is_transient(status)) return send_push(unit, std::move(push), number);
    settle(unit, push, status);
    end_push(number);
  });
}

void AntiEntropy::save_central_maintenance(SyncUnit& unit, UniqueFunction<void(const Status&)> done) {
  await(own_.query(model::ListNodeChecks{node_name_}),
        [this, &unit, done = std::move(done)](const Result<model::Answer>& answer) mutable {
          if (is_transient(answer.status())) return done(answer.status());
          const auto* checks = answer.ok() ? std::get_if<model::Checks>(&answer->value()) : nullptr;
          if (checks != nullptr && state_.keep_central_maintenance(unit, *checks)) return done({});
          const model::CheckPtr check = state_.unread_central_maintenance(unit);
          await(own_.apply(require_absent(*check)),
                [this, &unit, check, done = std::move(done)](const Result<model::Outcome>& outcome) mutable {
                  const Status status = transaction_status(outcome);
                  if (outcome.ok() && status.message().ends_with("index is stale"))
                    state_.keep_central_maintenance(unit, {check});
                  done(status);
                });
        });
}

void AntiEntropy::send_push(SyncUnit& unit, Push push, std::uint64_t number) {
  // The agent registers its node, and removes and updates what it has accepted. It registers no service.
  const auto* const entity = std::get_if<model::RegisterCommand>(&push.command);
  const bool as_agent = push.token.empty() && (entity == nullptr || !entity->service);
  // The registration's token may have been deleted, and the agent's may lack service:write.
  const bool has_fallback = as_agent ? !unit.id.empty() && own_.has_own_token() : push.removal;
  auto operation =
      send(has_fallback ? model::Command(push.command) : std::move(push.command), push.token, as_agent);
  await(std::move(operation), [this, &unit, number, as_agent, has_fallback,
                               push = std::move(push)](const Result<model::Outcome>& outcome) mutable {
    Status status = outcome_of(outcome, push.removal);
    if (has_fallback && (is_denied(status) || is_unknown(outcome.status())))
      return repeat_push(unit, std::move(push), !as_agent, number, std::move(status));
    settle(unit, push, status);
    end_push(number);
  });
}

void AntiEntropy::repeat_push(SyncUnit& unit, Push push, bool as_agent, std::uint64_t number, Status first) {
  auto operation = send(std::move(push.command), push.token, as_agent);
  await(std::move(operation), [this, &unit, number, first = std::move(first),
                               push = std::move(push)](const Result<model::Outcome>& outcome) mutable {
    const Status status = outcome_of(outcome, push.removal);
    settle(unit, push, is_refusal(status) ? first : status);
    end_push(number);
  });
}

Async<model::Outcome> AntiEntropy::send(model::Command command, const std::string& token, bool as_agent) {
  return as_agent ? own_.apply(std::move(command))
                  : backend_.apply(std::move(command), {.token = registration_token(token, options_.tokens)});
}

void AntiEntropy::note_denial(SyncUnit& unit, const Push& push) {
  const bool retries = state_.push_denied(unit, push);
  if (!unit.service || push.removal) return;
  if (unit.withdrawal == SyncUnit::Withdrawal::kDue) {
    env::log_event(env_.log(), Level::kWarn, "agent",
                   "Removing a critical service from the catalog, which refuses its check. If its token is "
                   "no longer valid, register it again.",
                   {{"service", unit.id}});
  }
  if (retries) enqueue(unit);
  if (!push.whole || unit.dirty) return;
  // The catalog may have an earlier definition. A caller that takes the new one back does so first.
  constexpr Duration kTimeToRollBack = std::chrono::milliseconds(500);
  later_.run_after(kTimeToRollBack, [this, id = unit.id] {
    const auto found = state_.units().find(id);
    if (found == state_.units().end()) return;
    state_.repeat_failed_checks(found->second);
    if (found->second.wants_push()) this->push(found->second);
  });
}

void AntiEntropy::push_together(const std::vector<SyncUnit*>& units) {
  std::map<std::string, std::shared_ptr<std::vector<std::string>>> by_token;
  for (SyncUnit* unit : units) {
    auto& batch = by_token[unit->token];
    if (!batch) batch = std::make_shared<std::vector<std::string>>();
    if (unit->batch == batch) continue;  // listed twice
    batch->push_back(unit->id);
    unit->batch = batch;
    if (!unit->pushing) enqueue(*unit);
  }
  start_pushes();
}

void AntiEntropy::start_batch(SyncUnit& member) {
  std::vector<SyncUnit*> units;
  for (const std::string& id : *member.batch) {
    const auto found = state_.units().find(id);
    if (found == state_.units().end()) continue;
    SyncUnit& unit = found->second;
    if (unit.batch != member.batch || !unit.service || !unit.dirty) continue;
    if (unit.pushing) return;
    units.push_back(&unit);
  }
  start_transaction(units);
}

void AntiEntropy::start_transaction(const std::vector<SyncUnit*>& units) {
  struct Part {
    SyncUnit* unit;
    Push push;
  };
  std::vector<Part> parts;
  model::TxnCommand together;
  for (SyncUnit* unit : units) {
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
    unit->pushing = unit->pushing_whole = true;
    parts.push_back({unit, *std::move(push)});
  }
  if (parts.empty()) return;
  const std::uint64_t number = begin_push();
  Call call{.token = registration_token(parts.front().push.token, options_.tokens)};
  await(backend_.apply(std::move(together), std::move(call)),
        [this, number, parts = std::move(parts)](const Result<model::Outcome>& outcome) mutable {
          const Status status = transaction_status(outcome);
          const Code code = status.code();
          const bool repeats =
              code == Code::kUnavailable || code == Code::kUnknownOutcome || code == Code::kDeadlineExceeded;
          for (Part& part : parts) {
            if (!repeats && !part.unit->dirty) part.unit->batch.reset();
            settle(*part.unit, part.push, status);
          }
          end_push(number);
        });
}

void AntiEntropy::settle(SyncUnit& unit, Push& push, const Status& status) {
  unit.pushing = unit.pushing_whole = false;
  const bool superseded = unit.dirty;
  // One warning for all that fails until something works.
  const Level level = status.ok() ? Level::kInfo : failing_ ? Level::kDebug : Level::kWarn;
  log_push(env_.log(), level, unit, push, status);
  const bool denied = is_denied(status);
  if (denied) push.node = false;
  state_.push_done(unit, push, status.ok() || denied);
  if (status.ok()) state_.push_applied(unit, push);
  if (denied || is_unknown(status)) note_denial(unit, push);
  record(unit, push, status);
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
    enqueue(unit);
  } else {
    if (superseded && is_refusal(status)) enqueue(unit);  // the refusal does not apply to the new definition
    schedule(options_.retry_interval);
  }
}

void AntiEntropy::record(const SyncUnit& unit, const Push& push, const Status& status) {
  const auto earlier = failures_.find(unit.id);
  // The result for a check says nothing about a service that is missing.
  if (!push.withdrawal && (push.whole || earlier == failures_.end() || !earlier->second.whole)) {
    if (status.ok()) {
      failures_.erase(unit.id);
    } else {
      failures_[unit.id] = {status, push.whole, state_.version()};
    }
  }
  if (status.ok() && push.node) {
    node_known_ = true;
    failures_.erase("");
  }
  if (settled_) settled_(unit.id);
}

AntiEntropy::Progress AntiEntropy::progress(const std::string& id, Scope scope) const {
  const bool with_checks = scope == Scope::kWithChecks;
  Progress result;
  if (const auto found = state_.units().find(id); found != state_.units().end()) {
    const SyncUnit& unit = found->second;
    result.pending = with_checks ? unit.wants_push() || unit.pushing : unit.dirty || unit.pushing_whole;
    result.in_flight = result.pending && (unit.queued || unit.pushing);
  }
  const auto failed = failures_.find(id);
  if (failed != failures_.end() && (with_checks || failed->second.whole))
    result.failure = failed->second.status;
  return result;
}

Status AntiEntropy::status() const {
  bool pending = !node_known_;
  for (const auto& [id, unit] : state_.units()) {
    if (!id.empty() && !unit.service) continue;
    const Progress reached = progress(id, Scope::kService);
    if (!reached.failure.ok()) return reached.failure;
    pending = pending || reached.pending;
  }
  if (!pending) return {};
  return compare_failure_.ok()
             ? Status(Code::kUnavailable, "no cluster leader has confirmed the registration yet")
             : compare_failure_;
}

Status AntiEntropy::first_refusal() const {
  for (const auto& [id, failure] : failures_) {
    if (!is_transient(failure.status))
      return {failure.status.code(),
              (id.empty() ? "the node" : "service " + id) + ": " + failure.status.message()};
  }
  return is_transient(compare_failure_) ? Status() : compare_failure_;
}

void AntiEntropy::retry(const std::string& id) {
  for (const std::string& each : {std::string(), id}) {
    const auto found = state_.units().find(each);
    if (found != state_.units().end() && found->second.wants_push()) push(found->second);
  }
}

void AntiEntropy::compare() {
  if (std::exchange(comparing_, true)) return;
  scheduled_.reset();
  timer_->cancel();
  const std::uint64_t since = state_.version();
  await(own_.query(model::GetNodeServices{node_name_}), [this, since](const Result<model::Answer>& services) {
    services ? compare_checks(*services, since) : fail_compare(services.status());
  });
}

void AntiEntropy::compare_checks(const model::Answer& services, std::uint64_t since) {
  await(own_.query(model::ListNodeChecks{node_name_}),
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
    return fail_compare({Code::kInternal, "the response does not match the query"});
  }
  note_success();
  schedule(options_.sync_interval);
  node_denied_ = false;  // the agent may have another token by now
  node_known_ = true;
  compare_failure_ = {};
  const std::vector<SyncUnit*> outdated = state_.reconcile(*remote_services, *remote_checks, since);
  std::erase_if(failures_, [&](const auto& entry) {
    return entry.second.version <= since && !progress(entry.first, Scope::kWithChecks).pending;
  });
  for (SyncUnit* unit : outdated) push(*unit);
}

void AntiEntropy::fail_compare(const Status& status) {
  comparing_ = false;
  compare_failure_ = status;
  std::erase_if(failures_, [this](const auto& entry) {
    return entry.second.version < state_.version() && !state_.units().contains(entry.first);
  });
  note_failure(status);
  schedule(options_.retry_interval);
}

void AntiEntropy::note_failure(const Status& status) {
  if (std::exchange(failing_, true)) return;  // one line for all that fails until something works
  env_.log().write(
      Level::kWarn, "agent",
      "failed to sync the agent's services and checks to the catalog, retrying: " + status.to_string());
}

void AntiEntropy::note_success() {
  if (std::exchange(failing_, false))
    env_.log().write(Level::kInfo, "agent", "the catalog is reachable again");
}

void AntiEntropy::schedule(Duration pause) {
  if (comparing_) return;  // its end schedules the next one
  const Duration at = env_.clock().monotonic() + pause + env_.random().below(pause);
  if (scheduled_ && *scheduled_ <= at) return;
  scheduled_ = at;
  timer_->start(at - env_.clock().monotonic(), [this] { compare(); });
}

}  // namespace discovery::agent
