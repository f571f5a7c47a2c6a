#include "lib/agent/agentless/prober.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "lib/agent/agentless/judge.h"
#include "lib/agent/agentless/roster.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::agentless {
namespace {

constexpr Duration kBatchDelay = std::chrono::milliseconds(20);
constexpr Duration kReportTimeout = std::chrono::seconds(1);
constexpr std::size_t kMaxObservations = 1024;
constexpr std::size_t kMaxReportBytes = std::size_t{1} << 20;

/// Without proxies, which would dial in the servers' place.
health::Checker::Options restricted(const health::Checker::Options& options, const Policy& policy) {
  return {.tls = options.tls,
          .tls_unverified = options.tls_unverified,
          .allowed_networks = policy.allowed_networks};
}

}  // namespace

Prober::Prober(env::Env& env, server::Server& server, CheckIndex& index, const Policy& policy,
               SilenceCopy& silences, std::string name, const health::Checker::Options& options)
    : env_(env),
      server_(server),
      index_(index),
      policy_(policy),
      silences_(silences),
      name_(std::move(name)),
      checker_(env, restricted(options, policy), std::bind_front(&Prober::on_result, this)),
      confirmer_(env, restricted(options, policy), std::bind_front(&Prober::on_confirmation, this)),
      timer_(env.make_timer()) {
  report_in(Duration::zero());
}

void Prober::on_check(const std::string& key, const Check* check) {
  const auto known = assigned_.find(key);
  const bool runs = check != nullptr && check->spec.runs();
  const bool is_own = runs && server_for(*check->record, plan_.servers) == name_;
  if (!is_own || check->record->status == model::kCritical) awaited_.erase(key);
  if (runs && known != assigned_.end() && known->second.matches(*check)) {
    Assigned& assigned = known->second;
    assigned.record = check->record;
    assigned.moved = !is_own;
    // A result that was on its way when the plan changed may be lost.
    const bool may_be_lost =
        std::exchange(assigned.generation, generation_) != generation_ && !assigned.settled;
    const std::optional<health::Checker::State> scheduled = checker_.state(key);
    const bool in_flight = scheduled && !scheduled->next_run;
    if (is_own && may_be_lost) await_result(key, *check);
    if (in_flight || (is_own && !may_be_lost)) return;
  }
  if (!is_own) {
    if (assigned_.erase(key) > 0) checker_.remove(key);
    return;
  }
  assigned_[key] = {{check->record, check->defined}, generation_};
  // A check that has moved here may be overdue. Many are spread over a longer time.
  constexpr Duration kShortest = std::chrono::milliseconds(200), kPerCheck = std::chrono::microseconds(500);
  run(checker_, key, check->spec,
      check->defined > planned_at_ ? Duration::max() : std::max(kShortest, kPerCheck * index_.load().checks));
  await_result(key, *check);
}

void Prober::await_result(const std::string& key, const Check& check) {
  if (check.defined <= planned_at_ && check.record->status != model::kCritical && checker_.state(key)) {
    awaited_.insert(key);
  } else {
    awaited_.erase(key);
  }
}

void Prober::run(health::Checker& checker, const std::string& key, model::CheckSpec spec,
                 Duration first_within) {
  spec.args.clear();  // no state, however it came about, may start a program
  spec.id = key;
  checker.add(spec, policy_.output_limit(spec), first_within);
}

void Prober::on_result(const health::Report& result) {
  Assigned& assigned = assigned_.at(result.check_id);
  awaited_.erase(result.check_id);
  const Duration now = env_.clock().monotonic();
  const bool passes = result.seen.health == health::Health::kPassing;
  if (assigned.moved) {
    observe(result, assigned, false);
    assigned_.erase(result.check_id);
    return checker_.remove(result.check_id);
  }
  const bool has_new_output = now - assigned.reported_at >= policy_.output_interval &&
                              !policy_.discard_output && assigned.record->output != result.seen.output;
  assigned.settled = std::exchange(assigned.passed, passes) && passes && !has_new_output &&
                     assigned.record->status == model::kPassing &&
                     !std::ranges::binary_search(plan_.pending, result.check_id, {}, &PendingCheck::key);
  if (assigned.settled) return;
  assigned.reported_at = now;
  observe(result, assigned, false);
}

void Prober::on_confirmation(const health::Report& result) {
  observe(result, confirming_.extract(result.check_id).mapped(), true);
  confirmer_.remove(result.check_id);
}

void Prober::observe(const health::Report& result, const Definition& definition, bool confirms) {
  if (unsent_.empty() && !reporting_) report_in(kBatchDelay);
  const bool fails = result.seen.health == health::Health::kCritical;
  const bool is_refused =
      fails && (policy_.allowed_networks.empty() || result.seen.refused == health::Refused::kAll);
  const bool is_partial = fails && result.seen.refused == health::Refused::kSome;
  if (is_partial) result.seen.output += " (addresses outside the allowed networks were not tried)";
  enqueue({{result.check_id,
            definition.defined,
            std::string(is_refused ? kRefusedStatus : health::to_string(result.seen.health)),
            policy_.discard_output ? std::string() : std::move(result.seen.output),
            confirms,
            result.latency,
            {},
            is_partial},
           env_.clock().monotonic(),
           definition.record});
}

/// Of two results of a check, it keeps the one whose probe began later.
void Prober::enqueue(Unsent result) {
  const auto [entry, added] = unsent_.try_emplace(result.observation.key);
  const auto began = [](const Unsent& each) { return each.made_at - each.observation.age; };
  if (added || began(entry->second) <= began(result)) entry->second = std::move(result);
}

/// Only a server with a current state reports, and so gets a share.
void Prober::report_in(Duration delay) {
  timer_->start(delay, [this] {
    reporting_ = true;
    server_.catch_up().then(lifetime_.guard([this](const Result<Unit>& current) {
      if (!current.ok()) return on_reply(current.status());
      ensure_node();
      send_report();
    }));
  });
}

/// Sessions need the node before any instance has registered, and under a leader without the setting.
void Prober::ensure_node() {
  if (state::agentless_node(server_.store().snapshot()) || std::exchange(creating_node_, true)) return;
  model::RegisterCommand node;
  node.node = model::kAgentlessNode;
  node.skip_node_update = true;
  // The next report repeats it after a failure.
  server_.apply(std::move(node), own_call()).then(lifetime_.guard([this](const Result<model::Outcome>&) {
    creating_node_ = false;
  }));
}

Call Prober::own_call() { return {.token = server_.access().server_token(), .timeout = kReportTimeout}; }

void Prober::send_report() {
  model::CheckReport report{name_, plan_.id, {}, silences_.position(), silences_.kept_journal()};
  Batch sent;
  const state::Snapshot state = server_.store().snapshot();
  for (std::size_t bytes = 0;
       !unsent_.empty() && report.observations.size() < kMaxObservations && bytes < kMaxReportBytes;) {
    auto next = unsent_.extract(unsent_.begin());
    // The leader cannot tell the definitions of an external check apart.
    const auto* const leaf = state.table<state::CheckTable>().find(next.key());
    if (leaf == nullptr || !same_definition(*leaf->value(), *next.mapped().record)) continue;
    const auto entry = sent.insert(std::move(next)).position;
    auto& added = report.observations.emplace_back(entry->second.observation);
    added.waited = env_.clock().monotonic() - entry->second.made_at;
    added.age += added.waited;
    bytes += added.key.size() + added.output.size();
  }
  report.has_probed = awaited_.empty() && unsent_.empty() && !index_.is_scanning();
  const auto change = std::make_shared<const model::AgentlessChange>(
      model::AgentlessChange{.verb = model::AgentlessChange::Verb::kReport, .report = std::move(report)});
  server_.apply(model::AgentlessCommand{change}, own_call())
      .then(lifetime_.guard([this, sent = std::move(sent)](const Result<model::Outcome>& reply) mutable {
        on_reply(reply, std::move(sent));
      }));
}

void Prober::on_reply(const Result<model::Outcome>& reply, Batch sent) {
  CheckPlan plan;
  const Status status = reply.ok() ? codec::from_msgpack(reply->id.view(), plan) : reply.status();
  task_.report(status);
  const Code code = status.code();
  if (code != Code::kUnavailable && code != Code::kDeadlineExceeded && code != Code::kUnknownOutcome &&
      code != Code::kNotLeader && code != Code::kCancelled)
    answered_at_ = env_.clock().monotonic();
  const bool has_plan = status.ok() && plan.id != 0;
  if (!has_plan || plan.id != plan_.id) {  // a leader ignores reports under another plan
    for (auto& entry : sent) enqueue(std::move(entry.second));
  }
  silences_.apply(status.ok() ? std::exchange(plan.silences, {}) : SilencePage());
  if (has_plan) follow(std::move(plan));
  reporting_ = false;
  report_in(silences_.is_behind() || (has_plan && !unsent_.empty()) ? kBatchDelay : kReportInterval);
}

bool Prober::has_recent_plan() const { return env_.clock().monotonic() - followed_at_ < Judge::kMaxWait; }

bool Prober::is_cut_off() const {
  return plan_.id != 0 && env_.clock().monotonic() - answered_at_ > Roster::kGone;
}

void Prober::follow(CheckPlan plan) {
  if (plan.id != plan_.id) {  // the server that was asked to confirm may be gone
    for (const PendingCheck& check : plan.pending) {
      if (!check.server.empty() && check.server != name_) plan.confirm.push_back(check.key);
    }
  }
  for (const std::string& key : std::exchange(plan.confirm, {})) {
    std::optional<Check> check = index_.find(key);
    if (!check || !check->spec.runs()) continue;
    if (confirmer_.state(key) && confirming_.at(key).matches(*check)) continue;
    run(confirmer_, key, std::move(check->spec), Duration(1));
    confirming_.erase(key);
    if (confirmer_.state(key)) confirming_[key] = {check->record, check->defined};
  }
  followed_at_ = env_.clock().monotonic();
  const std::uint64_t previous = std::exchange(plan_, std::move(plan)).id;
  if (plan_.id == previous) return;
  ++generation_;
  planned_at_ = server_.store().snapshot().last_index();
  index_.rescan();
}

}  // namespace discovery::agentless
