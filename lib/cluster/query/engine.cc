#include "lib/cluster/query/engine.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/query/health_update.h"
#include "lib/cluster/query/shared_question.h"
#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/kv_neighbors.h"
#include "lib/cluster/state/txn.h"

namespace discovery::query {

namespace {

/// What wakes the waiters of a current answer: the subjects of its rows, and the neighbors of an absent
/// prefix.
state::Touched wake_subjects(const model::Query& query, state::Touched subjects, const state::Store& store) {
  if (const auto* const names = std::get_if<model::ListKeys>(&query))
    state::watch_neighbors(names->prefix, store.snapshot(), subjects);
  if (const auto* const entries = std::get_if<model::ListKeysWithValues>(&query))
    state::watch_neighbors(entries->prefix, store.snapshot(), subjects);
  return subjects;
}

/// True of a health list whose successor has taken over most of its rows.
bool is_quickly_freed(const model::SharedAnswer& answer) {
  using Form = model::SharedAnswer::Form;
  constexpr std::size_t kMaxRows = 512, kMaxFormBytes = std::size_t{256} << 10;
  const auto* const rows = std::get_if<model::CheckServiceNodes>(&answer.value());
  if (rows == nullptr || rows->unshared_rows() > kMaxRows) return false;
  for (unsigned form = 0; form < static_cast<unsigned>(Form::kCount); ++form) {
    const model::SharedAnswer::Bytes bytes = answer.find(static_cast<Form>(form));
    if (bytes && bytes->size() > kMaxFormBytes) return false;
  }
  return true;
}

}  // namespace

model::Answer answer_key(const model::GetKey& query, const state::Snapshot& snapshot, const Meta& meta) {
  state::KeyRow row = state::read_key_now(query.key, snapshot);
  model::KvEntries entries;
  if (row.entry) entries.push_back(std::move(row.entry));
  model::Answer answer{meta, std::make_shared<const model::SharedAnswer>(std::move(entries))};
  answer.meta.index = row.index;
  return answer;
}

Engine::Engine(env::Env& env, const state::Store& store, const Limits& limits)
    : env_(env),
      store_(store),
      limits_(limits),
      ledger_(std::make_shared<MemoryLedger>(limits.max_form_bytes)),
      waiters_(std::make_unique<Waiters>()),
      timer_(env.make_timer()),
      guard_(std::make_shared<Guard>(env, this)),
      workers_(env.make_workers(limits.max_long_queries)) {}

Engine::~Engine() {
  guard_->engine = nullptr;
  for (const auto& [canonical, shared] : shared_) {
    if (shared->flight) shared->flight->stop = true;
  }
  workers_.reset();
  recording_.clear();
  for (const auto& [canonical, shared] : shared_) shared->flight.reset();
  while (!waiters_->empty()) {
    finish(waiters_->begin()->second, Status(Code::kCancelled, "the agent is shutting down"));
  }
}

Statistics Engine::statistics() const noexcept {
  Statistics now = statistics_;
  now.answer_bytes = ledger_->answer_bytes() + ledger_->form_bytes();
  return now;
}

const state::IndexRule* Engine::index_of_kept(std::string_view canonical,
                                              const model::SharedAnswer& answer) const {
  const auto found = shared_.find(canonical);
  return found != shared_.end() && found->second->answer.get() == &answer ? &found->second->index : nullptr;
}

bool Engine::takes_long(const Shared& shared) const {
  return query::takes_long(shared.question, store_.snapshot());
}

/// Afterwards the question has no previous answer, and a current one if that could be derived from it.
void Engine::catch_up(Shared& shared) {
  const AnswerPtr previous = std::exchange(shared.previous, nullptr);
  if (!previous) return;
  std::optional<Evaluated> updated = update_health(shared.question, *previous, shared.index,
                                                   std::exchange(shared.changed, {}), store_.snapshot());
  if (!updated) return;
  ++statistics_.evaluations;
  ++statistics_.updates;
  shared.answer = make_long_answer(*updated);
  shared.index = std::move(updated->index);
}

Status Engine::refresh(Shared& shared) {
  Result<Evaluated> evaluated = evaluate(shared.question, store_, std::atomic<bool>(false));
  ++statistics_.evaluations;
  if (!evaluated.ok()) return evaluated.status();
  shared.answer =
      std::make_shared<const model::SharedAnswer>(std::move(evaluated->value), ledger_, evaluated->filtered);
  shared.index = std::move(evaluated->index);
  shared.subscription = registry_.subscribe(
      wake_subjects(shared.question.query, std::move(evaluated->touched), store_), shared);
  return {};
}

Result<model::Answer> Engine::answer_now(Shared& shared, const Meta& meta) {
  if (shared.answer) {
    ++statistics_.shared;
  } else if (Status status = refresh(shared); !status.ok()) {
    return status;
  }
  model::Answer answer{meta, shared.answer};
  answer.meta.index = shared.index.resolve(store_.snapshot());
  return answer;
}

Engine::Shared& Engine::shared_for(const model::Query& query, const model::Read& read) {
  std::string key = model::canonical(query, read);
  auto found = shared_.find(key);
  if (found == shared_.end()) {
    auto shared = std::make_shared<Shared>(*this, std::move(key), query, read);
    const std::string_view canonical = shared->canonical;
    found = shared_.emplace(canonical, std::move(shared)).first;
  }
  Shared& shared = *found->second;
  if (read.min_index != 0 && std::holds_alternative<model::ListServiceHealth>(query))
    shared.keeps_previous = true;
  return shared;
}

void Engine::forget(Shared& shared) {
  use(shared);
  if (shared.waking) to_wake_.remove(&shared);
  if (shared.to_launch) to_launch_.erase(*shared.to_launch);
  shared_.erase(shared_.find(shared.canonical));
}

/// Nobody waits any more: keeps the answer for the next who asks, or lets the question go if it has none. May
/// forget the question.
void Engine::keep(Shared& shared) {
  if (!shared.waiters.empty()) return;
  if (shared.flight) {
    // In vain, unless it is over already. Who asks while it is not gets a flight of its own.
    shared.flight->stop = true;
    shared.overtaken = true;
    return;
  }
  if (!shared.answer && !shared.previous) return forget(shared);
  if (shared.idle) {
    idle_.splice(idle_.end(), idle_, *shared.idle);
  } else {
    shared.idle = idle_.insert(idle_.end(), &shared);
  }
  evict();
}

/// Somebody waits again.
void Engine::use(Shared& shared) {
  if (!shared.idle) return;
  idle_.erase(*shared.idle);
  shared.idle.reset();
}

void Engine::evict() {
  while (!idle_.empty() &&
         (idle_.size() > limits_.max_kept_answers || ledger_->answer_bytes() > limits_.max_answer_bytes))
    forget(*idle_.front());
}

Async<model::Answer> Engine::query(model::Query query, model::Read read, const Meta& meta) {
  if (const auto* key = std::get_if<model::GetKey>(&query); key != nullptr && read.min_index == 0) {
    // The most frequent question of all is cheaper to answer than to look up.
    ++statistics_.evaluations;
    return answer_key(*key, store_.snapshot(), meta);
  }
  if (const auto* txn = std::get_if<model::ReadTxn>(&query)) {
    // Few ask the same, and nobody waits for a change of it: a short one is not kept.
    const state::Snapshot snapshot = store_.snapshot();
    if (!query::takes_long(query, snapshot)) {
      ++statistics_.evaluations;
      model::Value results = state::read_txn(*txn, snapshot);
      const bool filtered = read.viewer && hide(query, results, *read.viewer);
      return model::Answer{
          meta, std::make_shared<const model::SharedAnswer>(std::move(results), nullptr, filtered)};
    }
  }
  Shared& shared = shared_for(query, read);
  std::weak_ptr<Shared> known = shared.weak_from_this();
  catch_up(shared);
  if (shared.answer || (!shared.flight && !takes_long(shared))) {
    const Index min_index = read.min_index;
    Result<model::Answer> answer = answer_now(shared, meta);
    const bool answered = !answer.ok() || min_index == 0 || answer->meta.index > min_index;
    keep(shared);
    if (answered && answer.ok()) frozen_health_.add_age(*answer);
    if (answered) return answer;
  } else if (!shared.flight && shared.waiters.empty()) {
    forget(shared);  // until it is asked for in earnest
  }
  return Async<model::Answer>::pending(
      [guard = guard_, asked = std::make_unique<Asked>(
                           Asked{std::move(known), std::move(query), std::move(read), meta})](Done done) {
        Engine* engine = guard->engine;
        if (engine == nullptr) return done(Status(Code::kCancelled, "the agent is shutting down"));
        engine->wait(*asked, std::move(done));
      });
}

/// Frees a long answer, with its many rows, off the loop if it was let go of there.
struct Engine::Disposal {
  std::shared_ptr<Guard> guard;

  void operator()(const model::SharedAnswer* answer) const {
    std::unique_ptr<const model::SharedAnswer> doomed(answer);
    Engine* engine = guard->engine;
    if (engine == nullptr || !guard->env.on_loop() || is_quickly_freed(*answer)) return;
    doomed->leave_ledger();
    engine->workers_->discard(std::move(doomed));
  }
};

Engine::AnswerPtr Engine::make_long_answer(Evaluated& evaluated) {
  return {new model::SharedAnswer(std::move(evaluated.value), ledger_, evaluated.filtered), Disposal{guard_}};
}

/// Has a worker evaluate a question. kResourceExhausted.
Status Engine::launch(Shared& shared, acl::Share share) {
  const std::size_t limit = acl::limit_for(share, limits_.max_long_queries);
  const auto refusal = [limit] {
    return Status(Code::kResourceExhausted,
                  "too many concurrent expensive queries (limit " + std::to_string(limit) + ")");
  };
  if (share == acl::Share::kOpenHalf && in_flight_ >= limit) return refusal();
  auto flight = std::make_shared<Flight>();
  Status status = workers_->run(
      // The store and the question outlive this: the engine waits for it before it goes.
      [this, flight, &question = shared.question] {
        flight->result = evaluate(question, store_, flight->stop);
        if (flight->result.ok()) flight->answer = make_long_answer(*flight->result);
      },
      [this, &shared] { land(shared); });
  if (!status.ok()) return in_flight_ >= limit ? refusal() : status;
  ++in_flight_;
  // A queued question may have been answered on the loop. Nothing would supersede that answer once the
  // flight's result has replaced it.
  if (const AnswerPtr answer = std::exchange(shared.answer, nullptr)) answer->supersede();
  shared.previous.reset();
  shared.changed.clear();
  // What is committed from now on may or may not be in its snapshot.
  shared.subscription = registry_.subscribe(interests(shared.question), shared);
  shared.overtaken = false;
  if (shared.keeps_previous) {
    flight->changes.emplace();
    recording_.push_back(flight.get());
  }
  if (!shared.flight_end) shared.flight_end = env_.make_timer();
  shared.flight_end->start(limits_.max_evaluation, [flight] { flight->stop = flight->too_long = true; });
  shared.flight = std::move(flight);
  ++shared.flights;
  use(shared);
  return {};
}

/// For those who wait already, and who are not to be refused for the crowd that others make.
void Engine::launch_or_queue(Shared& shared) {
  if (!shared.to_launch) shared.to_launch = to_launch_.insert(to_launch_.end(), &shared);
  launch_queued();
}

/// In order of arrival, so that a query under steady writes cannot keep a slot.
void Engine::launch_queued() {
  while (!to_launch_.empty()) {
    Shared& next = *to_launch_.front();
    Status launched = launch(next);
    if (!launched.ok() && in_flight_ > 0) return;  // land() tries again
    to_launch_.erase(*std::exchange(next.to_launch, {}));
    if (!launched.ok()) refuse_waiters(next, std::move(launched));
  }
}

/// In a later turn, because the callers may ask again at once.
void Engine::refuse_waiters(Shared& shared, Status why) {
  std::vector<std::uint64_t> refused;
  shared.waiters.for_each([&](const Waiter& waiter) { refused.push_back(waiter.id); });
  statistics_.refused += refused.size();
  env_.post([guard = guard_, why = std::move(why), refused = std::move(refused)]() mutable {
    if (Engine* engine = guard->engine) engine->hand_out(why, std::move(refused));
  });
}

/// Updates the result of an overtaken flight. Otherwise steady writes would leave only whole evaluations.
void Engine::catch_up_with(Flight& flight, Shared& shared) {
  auto changed = changed_instances(flight.result->touched, *flight.changes);
  if (!changed) return;
  shared.previous = flight.answer;
  shared.changed = *std::move(changed);
  shared.index = flight.result->index;
  catch_up(shared);
  if (!shared.answer) return;
  flight.answer = shared.answer;
  flight.result->index = shared.index;
  shared.overtaken = false;
}

void Engine::land(Shared& shared) {
  --in_flight_;
  const std::shared_ptr<Flight> flight = std::move(shared.flight);
  std::erase(recording_, flight.get());
  if (shared.overtaken && flight->changes && flight->result.ok()) catch_up_with(*flight, shared);
  shared.flight_end.reset();
  if (flight->too_long && !flight->result.ok()) {
    ++statistics_.ended;
    flight->result = Status(Code::kResourceExhausted, "the query takes longer than " +
                                                          base::format_go_duration(limits_.max_evaluation));
  }
  ++statistics_.evaluations;
  ++statistics_.long_evaluations;
  const bool current = !shared.overtaken;
  using Answered = Result<model::Answer>;
  Answered answer = flight->result.ok() ? Answered(model::Answer{{}, std::move(flight->answer)})
                                        : Answered(flight->result.status());
  if (answer.ok()) {
    if (current) {
      shared.answer = answer->shared;
      shared.index = std::move(flight->result->index);
      shared.subscription = registry_.subscribe(
          wake_subjects(shared.question.query, std::move(flight->result->touched), store_), shared);
      answer->meta.index = shared.index.resolve(store_.snapshot());
    } else {
      answer->shared->supersede();
      answer->meta.index = flight->result->index_then;
    }
  }
  std::vector<std::uint64_t> woken;
  bool some_wait = false;
  shared.waiters.for_each([&](Waiter& waiter) {
    const bool asked_before = current || waiter.since_flight <= shared.flights;
    if (asked_before && (!answer.ok() || waiter.wants(answer->meta.index))) {
      woken.push_back(waiter.id);
    } else {
      some_wait = true;
      if (asked_before) limit_wait(waiter, *answer);
    }
  });
  if (!current && some_wait) launch_or_queue(shared);
  if (woken.empty()) keep(shared);
  launch_queued();  // before the callers below can ask again
  hand_out(answer, std::move(woken));
}

void Engine::on_commit(const state::Touched& touched) {
  for (Flight* const flight : recording_) {
    if (flight->changes && !record_changes(touched, *flight->changes)) flight->changes.reset();
  }
  registry_.notify(touched);
}

void Engine::on_restore(std::uint64_t epoch, Index index) {
  restored_at_ = index;
  restore_time_ = env_.clock().monotonic();
  for (auto& [id, waiter] : *waiters_) {
    waiter.min_index = 0;  // indexes of another epoch say nothing
    waiter.meta.epoch = epoch;
  }
  invalidate();
}

void Engine::end_waits() {
  for (auto& [id, waiter] : *waiters_) {
    if (owner_.serves(waiter.consistency)) waiter.min_index = 0;
  }
  invalidate();
}

void Engine::freeze_health(FrozenHealth::Scope scope, Duration since) {
  const FrozenHealth::Scope before = frozen_health_.set(scope, since);
  if (before == scope) return;
  for (const auto& [canonical, shared] : shared_) {
    if (shared->waiters.empty() || !shared->answer) continue;  // wake() or land() tests the next answer
    const model::Value& value = shared->answer->value();
    if (frozen_health_.covers(before, value) == frozen_health_.covers(scope, value)) continue;
    shared->waiters.for_each([&](Waiter& waiter) {
      if (owner_.serves(waiter.consistency)) waiter.min_index = 0;
    });
    schedule_wake(*shared);
  }
}

void Engine::reroute_unserved() {
  std::vector<std::uint64_t> unserved;
  for (const auto& [id, waiter] : *waiters_) {
    if (waiter.min_index != 0 && !owner_.serves(waiter.consistency)) unserved.push_back(id);
  }
  std::sort(unserved.begin(), unserved.end());
  hand_out(Status(Code::kNotLeader, "this server no longer serves the query"), std::move(unserved));
}

void Engine::invalidate() {
  for (const auto& [canonical, shared] : shared_) shared->needs_evaluation = true;
  for (Flight* const flight : recording_) flight->changes.reset();
  registry_.notify_all();
}

}  // namespace discovery::query
