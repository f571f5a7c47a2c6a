#include "lib/agent/local/local_agent.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <string_view>
#include <type_traits>

#include "lib/agent/local/local_proxies.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/foundation/filter/filter.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/config/envoy_checks.h"

namespace discovery::agent {

using model::AgentService;
using model::CheckPtr;
using model::Member;

namespace {

/// Compiles a filter for one of the agent's lists, of so many rows. The one of checks reports errors without
/// the usual introduction. kResourceExhausted: its regular expressions might keep the loop from others.
Result<filter::Filter> compile(const std::string& text, const filter::Schema& schema, std::size_t rows,
                               bool introduce) {
  constexpr std::string_view kIntroduction = "Failed to create boolean expression evaluator: ";
  auto compiled = filter::Filter::compile(text, schema);
  if (compiled && compiled->pattern_size() * rows > NodeAgent::kMaxPatternWork) {
    return Status(Code::kResourceExhausted,
                  "the filter's regular expressions are too long for this many rows");
  }
  if (introduce || compiled) return compiled;
  const Status status = compiled.status();
  std::string_view message = status.message();
  if (message.starts_with(kIntroduction)) message.remove_prefix(kIntroduction.size());
  return Status(status.code(), std::string(message));
}

constexpr auto kEveryRow = [](const auto&) { return true; };

/// The rows whose `record` matches a filter.
template <class Row, class Record>
Result<std::vector<Row>> filter_rows(std::vector<Row> rows, const std::string& text,
                                     const filter::Schema& schema, bool introduce, Record record) {
  const auto compiled = compile(text, schema, rows.size(), introduce);
  if (!compiled) return compiled.status();
  std::vector<Row> kept;
  for (Row& row : rows) {
    const auto fits = compiled->matches(record(row));
    if (!fits) return fits.status();
    if (*fits) kept.push_back(std::move(row));
  }
  return kept;
}

/// The ID of the proxy or gateway that a definition registers; empty if there is none.
std::string proxy_id_in(const model::ServiceSpec& spec) {
  const base::Text& id = spec.service.id.empty() ? spec.service.name : spec.service.id;
  if (spec.sidecar) return sidecar_id(id);
  return spec.service.kind.empty() ? std::string() : id.str();
}

}  // namespace

NodeAgent::NodeAgent(env::Env& env, model::Backend& backend, AgentIdentity identity, const Options& options)
    : env_(env),
      identity_(std::move(identity)),
      options_(options),
      service_schema_(filter::schema_of<model::ServiceInstance>()),
      check_schema_(filter::schema_of<model::HealthCheck>()),
      state_(identity_, state_options()),
      sync_(env, backend, state_, identity_.self.node_name, options_.sync),
      store_(options_.data_dir.empty()
                 ? nullptr
                 : std::make_unique<DefinitionStore>(
                       env, options_.data_dir,
                       [this](DefinitionStore::Reverted kept) { revert(std::move(kept)); })),
      checker_(env, options_.checker, [this](const health::Report& report) { on_report(report); }),
      aliases_(backend, options_.sync.tokens,
               [this](const std::string& id, const health::ProbeResult& seen) { on_alias(id, seen); }),
      timer_(env.make_timer()) {
  if (!store_) return;
  restart_file_ = std::make_unique<RestartStateFile>(env, options_.data_dir + "/restart-state.json",
                                                     [this] { return restart_state(); });
}

NodeAgent::~NodeAgent() {
  lifetime_.end();
  for (auto& [key, waiter] : std::exchange(waiters_, {})) waiter.done(base::agent_stopped());
}

LocalState::Options NodeAgent::state_options() {
  LocalState::Options options;
  options.max_output = options_.max_check_output;
  options.defer_output = options_.check_update_interval > Duration::zero();
  options.output_delay = [this] {
    const Duration interval = options_.check_update_interval;
    return interval / 2 + env_.random().below(interval);
  };
  options.registering = [this](model::ServiceSpec& spec) {
    if (proxies_ != nullptr) proxies_->on_registering(spec);
  };
  options.service_changed = [this](const std::string& id) {
    if (!parent_of_sidecar(id).empty()) note_restart_change();
    wake(id);
  };
  options.status_changed = [this] { note_restart_change(); };
  options.before_restart = &before_restart_;
  options.check_added = [this](const model::CheckSpec& spec, std::size_t max_output) {
    on_check_added(spec, max_output);
  };
  options.check_removed = [this](const std::string& id) { on_check_removed(id); };
  options.service_removed = [this](const std::string& id) { on_service_removed(id); };
  options.recall = [this](const std::string& id) { return recall(id); };
  options.discard_output = options_.discard_check_output;
  options.sidecar_ports = options_.sidecar_ports;
  options.token_of_files = options_.token_of_files;
  return options;
}

template <class T, class F>
Async<T> NodeAgent::on_loop(F work) {
  return env::on_loop<T>(env_, lifetime_.token(), base::agent_stopped(), std::move(work));
}

template <class F>
Async<Unit> NodeAgent::change(F change, std::string proxy_id) {
  return on_loop<Unit>(
      [this, change = std::move(change), proxy_id = std::move(proxy_id)](Async<Unit>::Callback done) mutable {
        if (Status status = refuse_if_full(); !status.ok()) return done(std::move(status));
        Result<SyncUnit*> unit = change();
        if (unit.ok()) after_change(*unit);
        answer_when_kept(unit.status(), once_merged(std::move(proxy_id), once_told(std::move(done))));
      });
}

Async<Unit>::Callback NodeAgent::once_told(Async<Unit>::Callback done) {
  return [this, life = lifetime_.token(), done = std::move(done)](const Result<Unit>& result) mutable {
    if (!result.ok() || life.expired()) return done(result);
    sync_.when_told([done = std::move(done)]() mutable { done(Unit{}); });
  };
}

void NodeAgent::sync_after_start() { sync_.compare(); }

void NodeAgent::reconfigure(const Reloadable& fresh) {
  state_.set_discard_output(fresh.discard_check_output);
  if (identity_.self.node_meta == fresh.node_meta) return;
  identity_.self.node_meta = fresh.node_meta;
  after_change(state_.node_changed());
}

Async<Unit> NodeAgent::register_service(model::ServiceSpec spec, model::WaitingCall) {
  std::string proxy_id = proxy_id_in(spec);
  auto work = [this, spec = std::move(spec)]() mutable -> Result<SyncUnit*> {
    const auto sidecar = check_and_complete(spec);
    if (!sidecar.ok()) return sidecar.status();
    auto unit = register_and_keep(std::move(spec));
    if (!unit.ok() || !*sidecar) return unit;
    after_change(*unit);
    return register_and_keep(**sidecar);
  };
  return change(std::move(work), std::move(proxy_id));
}

Async<Unit> NodeAgent::register_services(std::vector<model::ServiceSpec> specs, Call) {
  return change([this, specs = std::move(specs)]() mutable -> Result<SyncUnit*> {
    std::vector<model::ServiceSpec> sidecars;
    for (model::ServiceSpec& spec : specs) {
      auto sidecar = check_and_complete(spec);
      if (!sidecar.ok()) return sidecar.status();
      if (*sidecar) sidecars.push_back(**std::move(sidecar));
    }
    std::move(sidecars.begin(), sidecars.end(), std::back_inserter(specs));
    std::vector<SyncUnit*> units;
    for (const model::ServiceSpec& spec : specs) {
      auto unit = register_and_keep(spec);
      if (!unit.ok()) return unit;  // what is complete does not fail
      units.push_back(*unit);
    }
    sync_.push_together(units);
    return nullptr;
  });
}

Result<std::optional<model::ServiceSpec>> NodeAgent::check_and_complete(model::ServiceSpec& spec) const {
  if (Status status = state_.complete(spec); !status.ok()) return status;
  if (Status status = refusal(spec); !status.ok()) return status;
  auto sidecar = state_.sidecar_of(spec);
  if (!sidecar.ok() || !*sidecar) return sidecar;
  if (Status status = refusal(**sidecar); !status.ok()) return status;
  const model::ServiceInstance& own = (*sidecar)->service;
  for (const auto& [id, unit] : state_.units()) {
    if (unit.sidecar && unit.service && own.id != id && unit.service->port == own.port &&
        unit.service->address == own.address)
      env_.log().write(
          Level::kWarn, "agent",
          "the sidecars " + own.id.str() + " and " + id + " have the same port " + std::to_string(own.port));
  }
  return sidecar;
}

Status NodeAgent::refusal(const model::ServiceSpec& service) const {
  // A definition in a file must not keep the agent from starting; its proxy reports the setting.
  if (service.service.proxy && service.origin != model::Origin::kConfig) {
    if (const Status status = model::check_for_envoy(*service.service.proxy, options_.check_override);
        !status.ok())
      return invalid_argument("Validation failed: " + status.message());
  }
  for (const auto& check : service.checks) {
    if (Status status = refusal(check); !status.ok()) return status;
  }
  return {};
}

Result<SyncUnit*> NodeAgent::register_and_keep(model::ServiceSpec spec, bool owned) {
  if (!owned_.empty()) owned_.erase(spec.service.id.str());
  if (!store_) return state_.register_service(std::move(spec), now());
  const StoredService stored{spec.service, spec.token, spec.is_sidecar, owned};
  const auto keep = [&, configured = spec.origin == model::Origin::kConfig] {
    if (configured) {
      store_->erase_service(stored.service.id);
    } else {
      store_->put(stored);
    }
  };
  // It is kept after its checks, so that it is never found without them; but a check that another service
  // had must not be found without a service, for then it would be lost.
  const bool first = note_moves(spec.checks, spec.service.id);
  if (first) keep();
  auto unit = state_.register_service(std::move(spec), now());
  if (!first && unit.ok()) keep();
  return unit;
}

bool NodeAgent::note_moves(std::span<const model::CheckSpec> checks, std::string_view service_id) {
  bool any = false;
  for (const model::CheckSpec& check : checks) {
    const auto found = state_.checks().find(check.id);
    if (found == state_.checks().end() || !found->second.record) continue;
    if (found->second.service_id == service_id) continue;
    any = true;
    if (store_) store_->relate(found->second.service_id);
  }
  return any;
}

Async<Unit> NodeAgent::deregister_service(std::string id, model::WaitingCall) {
  return change([this, id = std::move(id)] {
    const bool had_file = store_ && store_->erase_service(id);  // perhaps only its file is left
    SyncUnit* const unit = state_.deregister_service(id);
    return unit != nullptr || had_file ? Result(unit) : unknown_service(id);
  });
}

Async<Unit> NodeAgent::register_check(model::CheckSpec spec, model::WaitingCall) {
  return change([this, spec = std::move(spec)]() mutable -> Result<SyncUnit*> {
    const Status status = state_.complete(spec);
    if (status.ok() || status.code() == Code::kNotFound) {  // what may not run is said first
      if (Status refused = refusal(spec); !refused.ok()) return refused;
    }
    if (!status.ok()) return status;
    (void)note_moves({&spec, 1}, spec.service_id);
    return state_.register_check(std::move(spec), now());
  });
}

Async<Unit> NodeAgent::deregister_check(std::string id, model::WaitingCall) {
  return change([this, id = std::move(id)] {
    const bool had_file = store_ && !state_.checks().contains(id) && store_->erase_check(id, {});
    SyncUnit* const unit = state_.deregister_check(id);
    return unit != nullptr || had_file ? Result(unit) : unknown_check(id);
  });
}

Async<Unit> NodeAgent::update_check(std::string id, std::string status, std::string output,
                                    model::WaitingCall) {
  return on_loop<Unit>([this, id = std::move(id), status = std::move(status),
                        output = std::move(output)](Async<Unit>::Callback done) mutable {
    const auto found = state_.checks().find(id);
    const bool changed =
        found != state_.checks().end() && found->second.record && found->second.record->status != status;
    Result<SyncUnit*> unit = state_.update_check(id, status, output, now());
    if (!unit) return done(unit.status());
    env::log_event(env_.log(), Level::kDebug, "agent", "Check status updated",
                   {{"check", id}, {"status", status}});
    after_change(*unit);
    keep_state(id, changed, once_told(std::move(done)));
  });
}

Result<SyncUnit*> NodeAgent::switch_maintenance(const std::string& id, bool enable, const std::string& reason,
                                                const std::string& token) {
  Result<SyncUnit*> unit = state_.set_maintenance(id, enable, reason, now(), token);
  if (!unit.ok() || enable) return unit;
  for (SyncUnit* other : state_.end_central_maintenance(id)) sync_.push(*other);
  return unit;
}

Async<Unit> NodeAgent::set_service_maintenance(std::string id, bool enable, std::string reason,
                                               model::WaitingCall call) {
  return change([this, id = std::move(id), enable, reason = std::move(reason),
                 token = std::move(call.token)]() -> Result<SyncUnit*> {
    if (id.empty()) return invalid_argument("Missing service ID");
    return switch_maintenance(id, enable, reason, token);
  });
}

Async<Unit> NodeAgent::set_node_maintenance(bool enable, std::string reason, Call call) {
  return change([this, enable, reason = std::move(reason), token = std::move(call.token)] {
    return switch_maintenance({}, enable, reason, token);
  });
}

Async<model::CheckHistory> NodeAgent::check_history(std::string id, Call) {
  return on_loop<model::CheckHistory>([this, id = std::move(id)](auto done) {
    auto history = state_.history(id, now(), env_.clock().wall());
    if (history.ok()) add_counts(*history);
    done(std::move(history));
  });
}

Async<std::vector<model::ServiceHealth>> NodeAgent::service_health_by_id(std::string id, Call) {
  return on_loop<std::vector<model::ServiceHealth>>(
      [this, id = std::move(id)](auto done) { done(state_.health_by_id(id)); });
}

Async<std::vector<model::ServiceHealth>> NodeAgent::service_health_by_name(std::string name, Call) {
  return on_loop<std::vector<model::ServiceHealth>>(
      [this, name = std::move(name)](auto done) { done(state_.health_by_name(name)); });
}

Result<std::vector<AgentService>> NodeAgent::list_services(const std::string& filter,
                                                           const Visible<model::ServiceInstance>& visible) {
  std::vector<AgentService> rows;
  for (const auto& [id, unit] : state_.units()) {
    if (unit.service && visible(*unit.service)) rows.push_back(*state_.service(id));
  }
  return filtered(std::move(rows), filter);
}

Result<std::vector<AgentService>> NodeAgent::filtered(std::vector<AgentService> rows,
                                                      const std::string& filter) const {
  return filter_rows(
      std::move(rows), filter, service_schema_, true,
      [](const AgentService& row) -> const auto& { return *row.service; });
}

Result<std::vector<CheckPtr>> NodeAgent::list_checks(const std::string& filter,
                                                     const Visible<model::HealthCheck>& visible) {
  std::vector<CheckPtr> rows;
  for (const auto& [id, check] : state_.checks()) {
    if (check.record && visible(*check.record)) rows.push_back(check.record);
  }
  return filtered(std::move(rows), filter);
}

Result<std::vector<CheckPtr>> NodeAgent::filtered(std::vector<CheckPtr> rows,
                                                  const std::string& filter) const {
  return filter_rows(
      std::move(rows), filter, check_schema_, false, [](const CheckPtr& row) -> const auto& { return *row; });
}

Async<std::vector<AgentService>> NodeAgent::services(std::string filter, Call) {
  return on_loop<std::vector<AgentService>>(
      [this, filter = std::move(filter)](auto done) { done(list_services(filter, kEveryRow)); });
}

Async<std::vector<CheckPtr>> NodeAgent::checks(std::string filter, Call) {
  return on_loop<std::vector<CheckPtr>>(
      [this, filter = std::move(filter)](auto done) { done(list_checks(filter, kEveryRow)); });
}

bool NodeAgent::has_service(std::string_view id) const {
  const auto found = state_.units().find(id);
  return found != state_.units().end() && found->second.service;
}

bool NodeAgent::has_check(std::string_view id) const {
  const auto found = state_.checks().find(id);
  return found != state_.checks().end() && found->second.record;
}

Async<CheckPtr> NodeAgent::find_check(std::string id) {
  return on_loop<CheckPtr>([this, id = std::move(id)](auto done) {
    const auto found = state_.checks().find(id);
    done(found == state_.checks().end() ? CheckPtr() : found->second.record);
  });
}

Async<AgentService> NodeAgent::service(std::string id, std::string hash, Duration wait, Call call) {
  return on_loop<AgentService>([this, id = std::move(id), hash = std::move(hash), wait,
                                stop = std::move(call.stop)](Async<AgentService>::Callback done) mutable {
    auto service = state_.service(id);
    if (!service || hash.empty() || service->content_hash != hash) return done(std::move(service));
    wait_for_service(std::move(id), std::move(hash), wait, std::move(stop), std::move(done));
  });
}

bool NodeAgent::any_service(const std::function<bool(const model::ServiceInstance&)>& fits) {
  return std::any_of(state_.units().begin(), state_.units().end(),
                     [&](const auto& entry) { return entry.second.service && fits(*entry.second.service); });
}

model::AgentSelf NodeAgent::self() const { return identity_.self; }

Result<std::vector<Member>> NodeAgent::list_members(bool wan, const std::string& filter,
                                                    const Visible<Member>& visible) {
  std::vector<Member> rows;
  if (pools_) {
    rows = pools_(wan);
  } else if (!wan) {
    rows.push_back(identity_.self.member);
  } else if (identity_.wan_member) {
    rows.push_back(*identity_.wan_member);
  }
  std::erase_if(rows, std::not_fn(visible));
  if (filter.empty()) return rows;
  return filter_rows(std::move(rows), filter, filter::schema_of<Member>(), true, std::identity());
}

Async<std::vector<Member>> NodeAgent::members(bool wan, std::string filter, Call) {
  return on_loop<std::vector<Member>>(
      [this, wan, filter = std::move(filter)](auto done) { done(list_members(wan, filter, kEveryRow)); });
}

void NodeAgent::after_change(SyncUnit* unit) {
  if (unit != nullptr) sync_.push(*unit);
  while (SyncUnit* orphan = state_.take_orphan()) sync_.push(*orphan);
  while (const auto changed = state_.refresh_alias(now())) {
    if (*changed != nullptr) sync_.push(**changed);
  }
  arm_timer();
}

void NodeAgent::arm_timer() {
  const auto next = state_.next_deadline();
  if (!next || (armed_ && *armed_ <= *next)) return;
  armed_ = *next;
  timer_->start(std::max(*next - now(), Duration::zero()), [this] { expire(); });
}

void NodeAgent::expire() {
  armed_.reset();
  while (const auto due = state_.take_due(now())) {
    if (!due->note.empty()) env_.log().write(Level::kWarn, "agent", due->note);
    // The saved deadline has some slack.
    if (kept_until_.contains(due->expired_check))
      keep_state(due->expired_check, true, [](const Result<Unit>&) {});
    if (due->unit != nullptr) sync_.push(*due->unit);
    if (store_) store_->commit(nullptr);
  }
  after_change(nullptr);
}

void NodeAgent::wait_for_service(std::string id, std::string hash, Duration wait, std::stop_token stop,
                                 Async<AgentService>::Callback done) {
  if (waiters_.size() >= kMaxWaiting) {
    return done(Status(Code::kResourceExhausted, "too many blocking queries on this agent's services"));
  }
  wait = wait <= Duration::zero() ? kDefaultWait : std::min(wait, kMaxWait);
  wait += env_.random().below(wait / 16);
  const WaiterKey key{std::move(id), ++waits_};
  Waiter& waiter = waiters_[key];
  waiter.hash = std::move(hash);
  waiter.done = std::move(done);
  waiter.timer = env_.make_timer();
  waiter.timer->start(wait, [this, key] { answer(key, {}); });
  if (!stop.stop_possible()) return;
  // The stop may come on any thread, and inside this very call.
  waiter.stop.emplace(std::move(stop), [this, key, env = &env_, life = lifetime_.token()] {
    env->post([this, key, life] {
      if (!life.expired()) answer(key, base::call_cancelled());
    });
  });
}

void NodeAgent::wake(const std::string& id) {
  if (waiters_.empty()) return;
  const auto service = state_.service(id);
  for (auto at = waiters_.lower_bound({id, 0}); at != waiters_.end() && at->first.first == id; ++at) {
    if (service && service->content_hash == at->second.hash) continue;
    // Not now: this is inside a change, and who is answered may ask for the next one.
    at->second.timer->start(Duration::zero(), [this, key = at->first] { answer(key, {}); });
  }
}

void NodeAgent::answer(const WaiterKey& key, const Status& failure) {
  auto node = waiters_.extract(key);
  if (node.empty()) return;
  auto done = std::move(node.mapped().done);
  if (failure.ok()) {
    done(state_.service(node.key().first));
  } else {
    done(failure);
  }
}

}  // namespace discovery::agent
