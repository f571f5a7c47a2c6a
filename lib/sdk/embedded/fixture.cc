#include <chrono>
#include <map>
#include <stdexcept>
#include <utility>

#include <discovery/lock.h>
#include <discovery/testing/fixture.h>

namespace discovery::testing::inline v0 {
namespace {

constexpr Duration kSettleTime = std::chrono::milliseconds(100);
/// More than the longest lock delay and a candidate's pause.
constexpr Duration kElectionLimit = std::chrono::minutes(2);

std::unique_ptr<Agent> started(Result<std::unique_ptr<Agent>> agent) {
  if (!agent.ok()) throw std::invalid_argument(agent.status().message());
  return *std::move(agent);
}

Status unknown_instance(const std::string& id) {
  return {Code::kNotFound, "the fixture has no instance \"" + id + "\""};
}

}  // namespace

struct Fixture::State {
  std::unique_ptr<Agent> server;
  std::unique_ptr<Agent> agent;
  std::map<std::string, Registration> instances;
  std::map<std::string, Held> rivals;
};

Fixture::Fixture(AgentOptions options, std::uint64_t seed)
    : Simulation(seed), state_(std::make_unique<State>()) {
  options.mode = Mode::kRemote;
  options.remote_urls = {"http://127.0.0.1:8500"};
  state_->server = started(start({.http_listen = "127.0.0.1:8500"}));
  state_->agent = started(start(std::move(options)));
  allow_blocking();
  run_for(kSettleTime);
}

Fixture::~Fixture() = default;

Agent& Fixture::agent() const noexcept { return *state_->agent; }

Status Fixture::settle(Status result) {
  run_for(kSettleTime);
  return result;
}

Status Fixture::add_instance(ServiceSpec service) {
  if (!service.checks.empty()) return invalid_argument("ServiceSpec::checks must be empty; use set_health()");
  service.checks.push_back({.probe = TtlCheck{.ttl = std::chrono::years(10)}, .initial = Health::kPassing});
  Result<Registration> added = wait(state_->server->registry().add(service));
  if (!added.ok()) return added.status();
  const std::string id = added->id();
  state_->instances.insert_or_assign(id, *std::move(added));
  return set_health(id, Health::kPassing);  // a replaced check keeps its status
}

Status Fixture::set_health(const std::string& id, Health health) {
  const auto found = state_->instances.find(id);
  if (found == state_->instances.end()) return unknown_instance(id);
  if (Status status = found->second.report(health); !status.ok()) return status;
  return settle(wait(found->second.set_maintenance(health == Health::kMaintenance)).status());
}

Status Fixture::remove_instance(const std::string& id) {
  return state_->instances.erase(id) > 0 ? settle({}) : unknown_instance(id);
}

Status Fixture::put(std::string key, std::string value) {
  return settle(wait(state_->server->kv().put(std::move(key), std::move(value))).status());
}

Status Fixture::erase(std::string key) {
  return settle(wait(state_->server->kv().erase(std::move(key))).status());
}

Status Fixture::end_term(const std::string& key) {
  const Result<Session> session = wait(state_->server->open_session({.name = "rival", .lock_delay = {}}));
  if (!session.ok()) return session.status();
  // A waiting candidate may be faster, or a lock delay may be in effect.
  for (const Duration deadline = now() + kElectionLimit;; run_for(kSettleTime)) {
    if (const Result<Index> erased = wait(state_->server->kv().erase(key)); !erased.ok())
      return erased.status();
    Result<Held> held = wait(Lock(*session, key, "rival").try_acquire());
    const Status status = held.status();
    if (held.ok()) state_->rivals.insert_or_assign(key, *std::move(held));
    if (status.code() != Code::kConflict || now() >= deadline) return settle(status);
  }
}

Status Fixture::grant_term(const std::string& key) {
  if (auto rival = state_->rivals.extract(key))
    (void)wait(rival.mapped().release());  // the test may have erased it
  auto leader = LeaderElection::observe(state_->server->kv(), key);
  if (run_until([&] { return leader.latest().value->has_value(); }, kElectionLimit)) return settle({});
  return {Code::kDeadlineExceeded, "no candidate has taken \"" + key + "\""};
}

}  // namespace discovery::testing::inline v0
