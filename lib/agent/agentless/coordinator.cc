#include "lib/agent/agentless/coordinator.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "lib/agent/agentless/external_nodes.h"
#include "lib/agent/agentless/voters.h"
#include "lib/agent/local/local_state.h"
#include "lib/foundation/base/deadline.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/model/agent/agent_terms.h"

namespace discovery::agentless {
namespace {

using model::AgentlessChange;

constexpr Duration kTick = std::chrono::milliseconds(100);
constexpr Duration kWriteRetry = std::chrono::seconds(1);
/// Limits the elections in a cluster where every leader is slow.
constexpr Duration kMinTerm = std::chrono::seconds(30);
constexpr Duration kLongestSave = std::chrono::seconds(10);
constexpr Duration kTransferRetry = std::chrono::seconds(10);
constexpr std::size_t kMaxOwnWrites = 256;
/// Every reply repeats them. Further checks move up as these are decided.
constexpr std::size_t kMaxListedPending = 512;

std::string key_of(std::string_view check_id) { return state::table_key({model::kAgentlessNode, check_id}); }

bool has_failed(const model::HealthCheck& record) {
  return record.status == model::kCritical && !is_unchecked(record);
}

bool is_reapable(const Check& check) {
  // A mistake in the settings must not delete instances.
  return check.is_permitted && has_failed(*check.record) && !check.record->service_id.empty() &&
         check.spec.deregister_critical_service_after > Duration::zero();
}

Duration reap_after(const Check& check) {
  return std::max(check.spec.deregister_critical_service_after, agent::LocalState::kMinReapAfter);
}

}  // namespace

Coordinator::Coordinator(env::Env& env, server::Server& server, CheckIndex& index, const Policy& policy,
                         const SilenceCopy& inherited, Options options)
    : env_(env),
      server_(server),
      index_(index),
      policy_(policy),
      inherited_(inherited),
      datacenter_(std::move(options.datacenter)),
      transfer_(std::move(options.transfer)),
      roster_(std::move(options.name), env.random().next(), now()),
      contact_(now()),
      next_transfer_(now() + kMinTerm),
      timer_(env.make_timer()) {
  tick_in(Duration::zero());
}

void Coordinator::inherit(const CheckPlan& plan, Duration received_at) {
  round_.inherit(plan.lost);
  for (const PendingCheck& check : plan.pending) {
    index_.refresh(check.key);
    const auto entry = tracked_.find(check.key);
    if (entry == tracked_.end() || entry->second.defined != check.defined) continue;
    entry->second.judge.resume(check, *entry->second.record, received_at);
    pending_.insert(check.key);
  }
}

void Coordinator::on_check(const std::string& key, const Check* check) {
  Duration known_since = roster_.began();
  if (const auto known = tracked_.find(key);
      known != tracked_.end() && (check == nullptr || !known->second.matches(*check))) {
    known_since = now();
    end_silence(known->second);
    tracked_.erase(known);
    verdicts_.erase(key);
    restricted_.erase(key);
    expiry_.clear(key);
    reaping_.clear(key);
  }
  if (check == nullptr) return;
  const model::HealthCheck& record = *check->record;
  const auto [entry, added] = tracked_.try_emplace(key, Tracked{{check->record, check->defined}, {}, now()});
  entry->second.record = check->record;
  if (added) {
    entry->second.judge = {check->spec, record, known_since};
    entry->second.may_reap = !check->is_external && !check->spec.runs() && has_failed(record);
    if (check->defined > inherited_up_to_) entry->second.removal.note_heartbeat(now());
  }

  const bool can_expire =
      check->spec.ttl > Duration::zero() && !(has_failed(record) && entry->second.may_reap);
  if (!can_expire || !entry->second.is_listed(record)) end_silence(entry->second);
  if (can_expire && added && check->defined <= inherited_up_to_ && !silences_.is_sealed() &&
      record.status != model::kCritical) {
    resume_ttl(key, check->spec.ttl);
  } else if (can_expire && !expiry_.contains(key)) {
    renew_ttl(key, check->spec.ttl);
  }
  if (!is_reapable(*check) || !entry->second.may_reap) {
    reaping_.clear(key);
  } else if (!reaping_.contains(key)) {
    reaping_.set(key, base::deadline_after(now(), reap_after(*check)));
    entry->second.removal.restart();
  }
}

void Coordinator::renew_ttl(const std::string& key, Duration ttl) {
  Tracked& tracked = tracked_.at(key);
  end_silence(tracked);
  tracked.ttl = {now(), contact_.connected_for()};
  expiry_.set(key, tracked.ttl.deadline(ttl_times(), ttl));
}

/// For a check that has had no heartbeat in this term.
void Coordinator::resume_ttl(const std::string& key, Duration ttl) {
  Tracked& tracked = tracked_.at(key);
  tracked.listed_as = fingerprint(*tracked.record);
  tracked.silent_before = inherited_.silence_of(tracked.listed_as);
  silences_.add(tracked.listed_as, tracked.silent_before);
  tracked.ttl = {now(), contact_.connected_for()};
  expiry_.set(key, base::deadline_after(now(), std::max(ttl - tracked.silent_before, Duration::zero())));
}

void Coordinator::end_silence(Tracked& tracked) {
  if (tracked.listed_as != 0) silences_.end(std::exchange(tracked.listed_as, 0));
}

TtlWait::Times Coordinator::ttl_times() const {
  return {now(), contact_.connected_for(), contact_.restored_at(), roster_.degraded_at()};
}

// --- callers' requests -------------------------------------------------------------------------------------

Async<model::Outcome> Coordinator::carry_out(AgentlessChange change, const Call& call) {
  if (change.report) return take_report(*change.report);
  if (change.verb == AgentlessChange::Verb::kTicket)
    return model::Outcome{.id = codec::to_msgpack(order_.issue(now()))};
  if (change.verb == AgentlessChange::Verb::kStall)
    return model::Outcome{.id = codec::to_msgpack(measure_stall())};
  if (Status status = complete(change); !status.ok()) return status;
  std::string_view instance = change.id;
  const state::Snapshot state = server_.store().snapshot();
  if (change.service) {
    change.datacenter = datacenter_;
  } else {
    const model::ServicePtr service = state::agentless_target(state, change);
    if (!service) return change.not_found();
    change.service_name = service->name.str();
    instance = service->id.view();
  }
  if (!change.ticket) change.ticket = order_.issue(now());
  if (!order_.allows(change, instance, now())) return model::Outcome{.id = kTicketRefused};
  if (change.verb == AgentlessChange::Verb::kUpdateCheck) return heartbeat(std::move(change), call);
  if (change.registers()) return register_checks(std::move(change), call);
  order_.note(change, instance, now());
  return append(std::move(change), call, [](bool) {});
}

Result<Quota::Reservation> Coordinator::admit(model::Command& command) {
  const bool can_confirm = now() >= contact_.restored_at() || roster_.reporters() > 1;
  Result<NodeWrites> writes =
      complete_external_writes(server_.store().snapshot(), policy_, can_confirm, command);
  if (!writes.ok()) return writes.status();
  return quota_.reserve(*std::move(writes));
}

Async<model::Outcome> Coordinator::register_checks(AgentlessChange change, const Call& call) {
  // By key. Of several checks with one ID, the last counts.
  std::map<std::string, Load> loads;
  const state::Snapshot state = server_.store().snapshot();
  const std::vector<model::CheckPtr> existing = state::agentless_checks_of(state, change.id);
  if (change.service && change.replace_checks) {
    for (const model::CheckPtr& check : existing) loads[key_of(check->check_id)] = {};
  }
  for (const model::LoggedCheck& check : change.checks) {
    if (Status status = policy_.permit(check.spec); !status.ok()) return status;
    if (const model::CheckPtr holder = state::agentless_check(state, check.spec.id)) {
      if (Status status = state::check_id_holder(*holder, change.id); !status.ok()) return status;
    }
    loads[key_of(check.spec.id)] = Load::of(check.spec);
  }
  auto reservation = quota_.reserve({{std::string(model::kAgentlessNode), {.checks = loads}}});
  if (!reservation.ok()) return reservation.status();

  // Registering again restarts the deadlines, before the commit, so that no removal follows it in the log.
  // A host that is refused the ID must not keep its holder alive.
  const model::ServicePtr holder = state::agentless_service(state, change.id);
  if (holder && change.service) {
    if (Status status = state::check_id_holder(*holder, *change.service); !status.ok()) return status;
  }
  order_.note(change, change.id, now());
  std::vector<WriteLedger::Write> entries;
  for (const model::CheckPtr& check : existing) {
    const std::string key = key_of(check->check_id);
    if (!loads.contains(key)) continue;
    if (!tracked_.contains(key)) index_.refresh(key);  // or it would inherit its silence later
    expiry_.clear(key);
    reaping_.clear(key);
    index_.invalidate(key);
    entries.push_back(writes_.begin(key, now()));
  }
  return append(std::move(change), call,
                [this, entries = std::move(entries), held = *std::move(reservation)](bool committed) mutable {
                  held.reset();
                  for (const WriteLedger::Write& entry : entries) end_write(entry, committed);
                });
}

Async<model::Outcome> Coordinator::heartbeat(AgentlessChange change, const Call& call) {
  const std::string key = key_of(change.id);
  index_.refresh(key);
  const std::optional<Check> check = index_.find(key);
  if (!check || check->spec.ttl <= Duration::zero()) return model::check_has_no_ttl(change.id);
  order_.note(change, check->record->service_id, now());
  change.output = policy_.discard_output ? ""
                                         : health::cut_output(state::without_overdue_mark(change.output),
                                                              policy_.output_limit(check->spec));
  renew_ttl(key, check->spec.ttl);
  Tracked& tracked = tracked_.at(key);
  tracked.removal.note_heartbeat(now());
  set_may_reap(key, change.status == model::kCritical);
  if (tracked.removal.is_overdue() && reaping_.contains(key)) reaping_.set(key, now());
  if (!is_news(key, *check->record, {change.status, change.output})) return model::Outcome();
  tracked.written_at = now();
  return append(std::move(change), call,
                [this, entry = writes_.begin(key, now())](bool committed) { end_write(entry, committed); });
}

/// The proposal starts at once, so that the log has the order in which this class decided.
Async<model::Outcome> Coordinator::append(AgentlessChange change, const Call& call,
                                          UniqueFunction<void(bool committed)> ended) {
  struct Handover {
    std::optional<Result<model::Outcome>> outcome;
    Async<model::Outcome>::Callback done;
  };
  const auto handover = std::make_shared<Handover>();
  change.ticket.reset();
  server_.propose(model::AgentlessCommand{std::make_shared<const AgentlessChange>(std::move(change))}, call)
      .then([handover, ended = lifetime_.guard(std::move(ended))](Result<model::Outcome> outcome) mutable {
        ended(outcome.ok());
        if (handover->done) return handover->done(std::move(outcome));
        handover->outcome = std::move(outcome);
      });
  return Async<model::Outcome>::pending([handover](Async<model::Outcome>::Callback done) {
    if (handover->outcome) return done(*std::move(handover->outcome));
    handover->done = std::move(done);
  });
}

// --- the servers' observations -----------------------------------------------------------------------------

model::Outcome Coordinator::take_report(const model::CheckReport& report) {
  advance_term();  // first, so that a pause of this process is noticed
  roster_.note_report(report.server, report.plan, now());
  if (report.server != roster_.leader()) contact_.note_report();
  advance_term();
  if (roster_.is_current(report.plan)) {
    judges_since_ = std::min(judges_since_, now());
    for (const model::CheckObservation& observation : report.observations) judge(observation, report.server);
    if (report.has_probed) roster_.note_probed(report.server);
  }
  round_.note_interruptions(roster_.take_interruptions());
  if (roster_.has_probed())
    round_.advance(pending_, [this](const std::string& key) { return is_suspect(key); });
  if (!verdicts_.empty()) tick_in(Duration::zero());
  CheckPlan plan = roster_.take_plan(report.server);
  plan.pending = list_pending();
  plan.lost = round_.lost();
  if (plan.pending.size() < pending_.size()) plan.lost.has_counts = false;  // the list is incomplete
  if (report.server != roster_.leader() || now() >= decides_alone_from_)
    silences_.note_kept(report.kept_journal);
  plan.silences = silences_.read(report.silences, contact_.connected_for());
  return {.id = codec::to_msgpack(plan)};
}

/// A term counts once it has advanced the TTLs, and all servers have had time to report their probes.
Stall Coordinator::measure_stall() {
  advance_term();
  const bool has_results = index_.load().rate == 0 || judges_since_ <= now() - Roster::kLate;
  term_counts_ = term_counts_ || (has_results && silences_.outlasts_term());
  return {contact_.unreachable_for(), writes_.stalled_for(now()), !term_counts_ || awaits_round()};
}

std::vector<PendingCheck> Coordinator::list_pending() {
  std::vector<PendingCheck> listed;
  for (auto key = pending_.begin(); key != pending_.end() && listed.size() < kMaxListedPending;) {
    const auto entry = tracked_.find(*key);
    if (entry == tracked_.end() || !entry->second.judge.is_pending(*entry->second.record)) {
      key = pending_.erase(key);
      continue;
    }
    const Tracked& tracked = entry->second;
    listed.push_back({*key++, tracked.defined});
    tracked.judge.save(listed.back(), *tracked.record, now());
  }
  return listed;
}

void Coordinator::judge(const model::CheckObservation& observation, const std::string& reporter) {
  const std::string& key = observation.key;
  if (!tracked_.contains(key)) index_.refresh(key);
  const auto entry = tracked_.find(key);
  const state::Snapshot state = server_.store().snapshot();
  const auto* record = state.table<state::CheckTable>().find(key);
  if (record == nullptr || entry == tracked_.end() || entry->second.defined != observation.defined) return;
  Judge& judge = entry->second.judge;
  const bool decides_alone = now() >= decides_alone_from_;
  const Judge::Context context{*record->value(), roster_, round_, now(), decides_alone};
  if (auto verdict = judge.take(observation, reporter, context)) {
    const bool fails = verdict->status == model::kCritical;
    set_may_reap(key, fails && !verdict->is_restricted);
    restricted_.erase(key);
    if (fails && verdict->is_restricted) restricted_.insert(key);
    verdicts_[key] = *std::move(verdict);
  }
  if (judge.is_pending(*record->value())) pending_.insert(key);
  if (!is_suspect(key)) round_.note_decided(key);
}

/// Whether another interruption could lose the progress toward this check's failure.
bool Coordinator::is_suspect(const std::string& key) const {
  const auto entry = tracked_.find(key);
  if (entry == tracked_.end() || entry->second.record->status == model::kCritical) return false;
  const Judge& judge = entry->second.judge;
  return judge.awaits_probe() || (!round_.lost().has_counts && judge.awaits_threshold());
}

void Coordinator::set_may_reap(const std::string& key, bool may_reap) {
  if (std::exchange(tracked_.at(key).may_reap, may_reap) == may_reap) return;
  may_reap ? index_.invalidate(key) : reaping_.clear(key);
}

std::optional<Check> Coordinator::find_tracked(const std::string& key) const {
  std::optional<Check> check = index_.find(key);
  if (check && !tracked_.at(key).matches(*check)) check.reset();
  return check;
}

bool Coordinator::is_news(const std::string& key, const model::HealthCheck& record,
                          const Verdict& verdict) const {
  if (record.status != verdict.status || !writes_.is_settled(key)) return true;
  if (record.output == verdict.output) return false;
  const bool is_first =
      record.index.modify == record.index.create || is_unchecked(record) || state::is_overdue(record);
  return is_first || now() - tracked_.at(key).written_at >= policy_.output_interval;
}

// --- the leader's own writes -------------------------------------------------------------------------------

void Coordinator::advance_term() {
  if (!index_.is_scanning()) silences_.seal();
  if (now() - contact_.advanced_at() >= Contact::kOutage) reaps_from_ = now();
  roster_.advance(now(), server_.log().peer_addresses().size());
  bool expects_reports = true;
  if (roster_.reporters() < 2) {
    const std::vector<Voter> voters = list_voters(server_);
    expects_reports = !is_sole_checker(voters);
    if (!expects_reports && voters.size() > 1) reaps_from_ = now();
  }
  // After a gap in this server's network, a follower without the setting may be the first to answer.
  if (expects_reports) decides_alone_from_ = now() + Contact::kOutage;
  contact_.advance(now(), expects_reports);
}

Status Coordinator::health() const {
  if (contact_.is_unreliable()) {
    return {Code::kUnavailable,
            "other servers do not reach the leader reliably, so checks fail late or never"};
  }
  if (awaits_round()) {
    const std::string cause = "probes were interrupted, so the statuses count as frozen until ";
    const std::string* const key = round_.suspect();
    if (key == nullptr || !is_suspect(*key)) return {Code::kUnavailable, cause + "each check has a result"};
    const model::HealthCheck& check = *tracked_.at(*key).record;
    return {Code::kUnavailable, cause + "the check " + base::go_quote(check.check_id) + " on node " +
                                    check.node.str() + " passes or turns critical"};
  }
  if (silences_.outlasts_term() || now() - roster_.began() < kLongestSave) return {};
  return {Code::kUnavailable,
          "no follower has reported saving the file heartbeat-ages, so the statuses count as frozen"};
}

Status Coordinator::restrictions() const {
  if (restricted_.empty()) return {};
  const model::HealthCheck& check = *tracked_.at(*restricted_.begin()).record;
  return {Code::kFailedPrecondition,
          "failed checks with an address outside a server's allowed networks, whose instances are not "
          "removed: " +
              std::to_string(restricted_.size()) + ", such as " + base::go_quote(check.check_id) +
              " on node " + check.node.str()};
}

void Coordinator::hand_over() {
  if (now() < next_transfer_) return;
  const std::vector<std::string> ids = find_successors(list_voters(server_));
  if (ids.empty()) return;
  next_transfer_ = now() + kTransferRetry;
  const std::string& id = ids[env_.random().next() % ids.size()];
  env::log_event(env_.log(), Level::kWarn, "agent.agentless",
                 "Transferring leadership, because other servers do not reach this one reliably",
                 {{"to", id}});
  transfer_(id);
}

void Coordinator::tick_in(Duration delay) {
  timer_->start(delay, [this] { tick(); });
}

void Coordinator::tick() {
  tick_in(kTick);
  advance_term();
  std::size_t steps = 0;
  const auto has_room = [&] {
    return now() >= writes_from_ && own_writes_ < kMaxOwnWrites && steps++ < 2 * kMaxOwnWrites;
  };
  const auto is_due = [&](const health::Deadlines& deadlines) {
    return !contact_.is_interrupted() && deadlines.next().value_or(Duration::max()) <= now();
  };
  while (is_due(expiry_) && has_room()) expire(*expiry_.take_due(now()));
  for (auto next = verdicts_.begin(); next != verdicts_.end();) {
    const auto current = next++;
    if (writes_.is_in_flight(current->first)) continue;
    if (!has_room()) break;
    const auto entry = verdicts_.extract(current);
    const std::optional<Check> check = find_tracked(entry.key());
    if (check && is_news(entry.key(), *check->record, entry.mapped()))
      set_status(entry.key(), *check, entry.mapped());
  }
  // Last, so that removals never hold up statuses.
  while (is_due(reaping_) && has_room()) reap(*reaping_.take_due(now()));
  if (writes_.stalled_for(now()) >= kWriteRetry && has_room()) test_log();
  if (steps > 2 * kMaxOwnWrites) tick_in(Duration::zero());
  if (contact_.is_unreliable() && contact_.is_interrupted()) hand_over();
}

/// Returns false if the TTL has ended. A silence over several terms takes a TTL until the overdue mark, and
/// another from there.
bool Coordinator::postpone_expiry(const std::string& key, const Check& check) {
  Tracked& tracked = tracked_.at(key);
  const model::HealthCheck& record = *check.record;
  Duration due = tracked.ttl.deadline(ttl_times(), check.spec.ttl);
  if (due <= now()) return false;
  if (tracked.silent_before > Duration::zero() && tracked.is_listed(record)) {
    Duration left = check.spec.ttl - tracked.silent_before - contact_.connected_for();
    if (left <= Duration::zero()) {
      if (state::is_overdue(record)) return false;
      if (!writes_.is_in_flight(key))
        set_status(key, check, {record.status.str(), std::string(state::kOverdueMark) + record.output.str()});
      left = kWriteRetry;
    }
    due = std::min(due, base::deadline_after(now(), std::max(left, kTick)));
  }
  expiry_.set(key, due);
  return true;
}

void Coordinator::expire(const std::string& key) {
  const std::optional<Check> check = find_tracked(key);
  if (!check || (has_failed(*check->record) && tracked_.at(key).may_reap)) return;
  if (postpone_expiry(key, *check)) return;
  set_may_reap(key, true);
  expiry_.set(key, now() + kWriteRetry);
  if (writes_.is_in_flight(key) || has_failed(*check->record)) return;
  const std::string_view last_output =
      is_unchecked(*check->record) ? "" : state::without_overdue_mark(check->record->output.view());
  set_status(
      key, *check,
      {std::string(model::kCritical), policy_.discard_output ? "" : health::expired_output(last_output)});
}

void Coordinator::reap(const std::string& key) {
  const std::optional<Check> check = find_tracked(key);
  if (!check || !is_reapable(*check)) return;
  const RemovalWait::Times times{now(), std::max(contact_.restored_at(), reaps_from_), roster_.degraded_at()};
  const Duration due = tracked_.at(key).removal.earliest(times, reap_after(*check), check->spec.ttl);
  if (due > times.now) return reaping_.set(key, due);
  reaping_.set(key, now() + kWriteRetry);
  const model::HealthCheck& record = *check->record;
  // A removal cannot be withdrawn, so it must not wait in a log that does not commit.
  if (now() - committed_at_ > 2 * kWriteRetry || !writes_.is_settled(key)) return test_log();
  model::ServiceInstance service;
  service.id = record.service_id;
  service.name = record.service_name;
  write(key,
        {model::CheckOperation{"delete-cas", record},
         model::ServiceOperation{"delete", record.node.str(), std::move(service)}},
        [this, removed = check->record](bool applied) {
          if (!applied) return;
          env::log_event(env_.log(), Level::kInfo, "agent.agentless",
                         "Deregistered a service that was critical for too long",
                         {{"node", removed->node.view()}, {"service", removed->service_id.view()}});
        });
}

/// With a transaction that changes nothing. Its commit settles the writes that have failed or timed out.
void Coordinator::test_log() {
  if (own_writes_ > 0) return;
  model::NodeOperation read{"get", {}};
  read.node.name = model::kAgentlessNode;
  write({}, {std::move(read)}, [](bool) {});
}

void Coordinator::set_status(const std::string& key, const Check& check, const Verdict& verdict) {
  model::HealthCheck record = *check.record;
  record.status = verdict.status;
  record.output = verdict.output;
  tracked_.at(key).written_at = now();
  write(key, {model::CheckOperation{"cas", std::move(record)}}, [this, key, check, verdict](bool applied) {
    if (applied) {
      if (check.record->status == verdict.status) return;
      env::log_event(env_.log(), verdict.status == model::kPassing ? Level::kDebug : Level::kWarn,
                     "agent.agentless", "Check is now " + verdict.status,
                     {{"node", check.record->node.view()}, {"check", check.record->check_id.view()}});
    } else if (check.spec.runs() && tracked_.contains(key) && tracked_.at(key).matches(check)) {
      verdicts_.try_emplace(key, verdict);  // the next probe may be far off; a TTL has its own retry
    }
  });
}

/// Each is conditional on the record that it was decided from, and servers of every feature level apply it.
void Coordinator::write(const std::string& key, model::TxnOperations operations,
                        UniqueFunction<void(bool applied)> ended) {
  WriteLedger::Write entry = writes_.begin(key, now());
  ++own_writes_;
  server_.propose(model::TxnCommand{std::move(operations)}, {})
      .then(lifetime_.guard([this, entry = std::move(entry),
                             ended = std::move(ended)](const Result<model::Outcome>& outcome) mutable {
        task_.report(outcome.status());
        end_write(entry, outcome.ok());
        if (!outcome.ok()) writes_from_ = now() + kWriteRetry;
        ended(outcome.ok() && outcome->result);
        if (--own_writes_ == kMaxOwnWrites / 2 && outcome.ok()) tick_in(Duration::zero());
      }));
}

void Coordinator::end_write(const WriteLedger::Write& entry, bool committed) {
  writes_.end(entry, committed, now());
  if (committed) committed_at_ = now();
}

}  // namespace discovery::agentless
