// The rule that all who wait rely on: when a command changes an answer, the answer's index rises at least to
// the command's, and who waits for it is woken. It is tried with random histories of all commands against all
// queries; a history that breaks it is made as short as it gets, and told with its seeds.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/query/engine.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/watch_registry.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/model/mesh/authority.h"
#include "tests/unit/cluster/server/random_commands.h"

namespace discovery::server {
namespace {

using namespace std::chrono_literals;
using Answered = std::optional<Result<model::Answer>>;

/// A question with one who waits for its answer to move, as a client does that always asks with the last
/// index.
class Watched final : public state::Watcher {
 public:
  explicit Watched(query::Question question) : question_(std::move(question)) {}

  void begin(query::Engine& engine, const state::Store& store, state::WatchRegistry& registry) {
    interests_ = registry.subscribe(interests(question_), *this);
    const query::Evaluated now = evaluate_now(store);
    shown_ = show(now.value);
    index_ = now.index_then;
    wait(engine);
  }

  void on_touched() override { touched_ = true; }

  /// What breaks the rule after a command at `index`; empty if nothing does.
  std::string look(Index index, query::Engine& engine, const state::Store& store) {
    const query::Evaluated now = evaluate_now(store);
    const std::string shown = show(now.value);
    const bool changed = shown != shown_;
    const std::string moved = "\nindex " + std::to_string(index_) + " -> " + std::to_string(now.index_then) +
                              "\nanswer before:\n" + shown_ + "answer after:\n" + shown;
    if (changed && !touched_) return "its interests were not touched" + moved;
    if (!std::holds_alternative<model::ReadTxn>(question_.query)) {  // nobody waits for a change of those
      if (now.index_then < index_) return "the index falls" + moved;
      if (changed && now.index_then < index) return "the index does not rise to the command's" + moved;
      if (changed && !*woken_) return "who waits is not woken" + moved;
      if (*woken_ && !(*woken_)->ok()) return "who waits is refused";
      if (*woken_ && show((**woken_)->value()) != shown) return "who waits is shown something else" + moved;
    }
    if (show(ask(engine)->value()) != shown) return "a kept answer is shown that is no longer true" + moved;
    shown_ = shown;
    index_ = now.index_then;
    touched_ = false;
    if (*woken_) wait(engine);
    return {};
  }

 private:
  query::Evaluated evaluate_now(const state::Store& store) const {
    return *evaluate(question_, store, std::atomic<bool>(false));
  }
  model::Read read(Index min_index) const {
    model::Read read;
    read.near = question_.near;
    read.filter = question_.filter;
    read.min_index = min_index;
    return read;
  }
  Result<model::Answer> ask(query::Engine& engine) const {
    Answered answered;
    engine.query(question_.query, read(0), {}).then([&](Result<model::Answer> answer) {
      answered = std::move(answer);
    });
    return *answered;
  }
  /// A front end shows no index below 1.
  void wait(query::Engine& engine) {
    woken_ = std::make_shared<Answered>();
    engine.query(question_.query, read(std::max<Index>(index_, 1)), {})
        .then([woken = woken_](Result<model::Answer> answer) { *woken = std::move(answer); });
  }

  const query::Question question_;
  std::string shown_;
  Index index_ = 0;
  std::shared_ptr<Answered> woken_;
  bool touched_ = false;
  state::WatchRegistry::Subscription interests_;
};

/// What a history came to.
struct Broken {
  std::size_t steps = 0;  ///< how many it took
  std::string how;        ///< empty: the rule held
};

/// Carries out the steps that these seeds make, on an empty state. `tell` hears of each command.
Broken replay(const std::vector<std::uint64_t>& steps,
              const std::function<void(Index, const model::Command&)>& tell = nullptr) {
  env::Simulation simulation(7);
  env::SimEnv& machine = simulation.add_env("one");
  state::WatchRegistry registry;
  query::Engine* told = nullptr;
  StateMachine state([&](Index, const state::Touched& touched, const state::Aftermath&) {
    told->on_commit(touched);
    registry.notify(touched);
  });
  query::Engine engine(machine, state.store(), {});
  told = &engine;
  // A cluster has its authority from its beginning: nobody hears of a change.
  auto authority = std::make_shared<model::AuthorityChange>();
  authority->config.emplace().cluster_id = "cluster";
  authority->roots.emplace_back().id = "first";
  (void)state.apply(1, model::AuthorityCommand{authority});
  std::vector<std::unique_ptr<Watched>> all;
  for (query::Question& question : all_questions()) {
    all.push_back(std::make_unique<Watched>(std::move(question)));
    all.back()->begin(engine, state.store(), registry);
  }
  for (std::size_t at = 0; at < steps.size(); ++at) {
    const Index index = 10 + at;
    const model::Command command = RandomCommand(steps[at], state.store().snapshot()).make();
    if (tell) tell(index, command);
    (void)state.apply(index, model::Command(command));  // many are refused
    simulation.run_for(1ms);
    for (std::size_t number = 0; number < all.size(); ++number) {
      std::string how = all[number]->look(index, engine, state.store());
      if (!how.empty()) return {at + 1, "question " + std::to_string(number) + ": " + std::move(how)};
    }
  }
  return {steps.size(), {}};
}

/// Leaves out whatever can be left out of a history that breaks the rule.
std::vector<std::uint64_t> shorten(std::vector<std::uint64_t> steps) {
  for (std::size_t size = steps.size() / 2; size > 0; size /= 2) {
    for (std::size_t from = 0; from < steps.size();) {
      std::vector<std::uint64_t> fewer = steps;
      const auto first = fewer.begin() + static_cast<std::ptrdiff_t>(from);
      fewer.erase(first, first + static_cast<std::ptrdiff_t>(std::min(size, fewer.size() - from)));
      const Broken broken = replay(fewer);
      if (broken.how.empty()) {
        from += size;
      } else {
        fewer.resize(broken.steps);
        steps = std::move(fewer);
      }
    }
  }
  return steps;
}

std::string tell(const std::vector<std::uint64_t>& steps) {
  std::string story;
  const Broken broken = replay(steps, [&](Index index, const model::Command& command) {
    story += "  " + std::to_string(index) + ": " + show(command) + '\n';
  });
  std::string seeds;
  for (const std::uint64_t seed : steps) seeds += std::to_string(seed) + ", ";
  return story + broken.how + "seeds: " + seeds;
}

TEST_CASE("who waits hears of every change, and its index rises", "[server][blocking][long]") {
  constexpr int kHistories = 24;
  constexpr int kSteps = 60;
  std::mt19937_64 random(20'261'217);
  std::set<std::size_t> commands;
  for (int history = 0; history < kHistories; ++history) {
    std::vector<std::uint64_t> steps(kSteps);
    std::generate(steps.begin(), steps.end(), std::ref(random));
    const Broken broken =
        replay(steps, [&](Index, const model::Command& command) { commands.insert(command.index()); });
    if (!broken.how.empty()) {
      steps.resize(broken.steps);
      FAIL("history " << history << " breaks the rule:\n" << tell(shorten(steps)));
    }
  }
  constexpr std::size_t kNeverApplied = 1;  // the leader turns a rollback into a transaction
  CHECK(commands.size() + kNeverApplied == std::variant_size_v<model::CommandVariant>);
}

TEST_CASE("every query about the state is tried", "[server][blocking]") {
  std::set<std::size_t> queries;
  for (const query::Question& question : all_questions()) queries.insert(question.query.index());
  constexpr std::size_t kAboutTheCluster = 4;  // datacenters, leader, peers, and who asks
  CHECK(queries.size() + kAboutTheCluster == std::variant_size_v<model::QueryVariant>);
}

}  // namespace
}  // namespace discovery::server
