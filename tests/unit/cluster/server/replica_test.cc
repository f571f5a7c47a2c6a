// Servers that apply the same log have the same state, whichever way they came to it.

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/image.h"
#include "lib/model/mesh/authority.h"
#include "tests/support/chunked_blob.h"
#include "tests/unit/cluster/server/random_commands.h"

namespace discovery::server {
namespace {

StateMachine::Observer nobody() {
  return [](Index, const state::Touched&, const state::Aftermath&) {};
}

std::string image_of(const StateMachine& machine) {
  std::string image;
  state::Image(machine.store().snapshot()).write([&](std::string_view piece) {
    image += piece;
    return true;
  });
  return image;
}

std::string outcome_of(const Result<model::CommandResult>& result) {
  if (!result.ok()) return result.status().to_string();
  return (result->won ? "won " : "lost ") + result->id.str() +
         (result->details ? show(result->details->value()) : "");
}

/// All that can be asked of a state, as text.
std::string answers_of(const StateMachine& machine) {
  std::string text;
  for (const query::Question& question : all_questions()) {
    const auto answer = query::evaluate(question, machine.store(), std::atomic<bool>(false));
    text +=
        answer.ok() ? std::to_string(answer->index_then) + show(answer->value) : answer.status().to_string();
  }
  return text;
}

TEST_CASE("applying a command, its entry, and a snapshot with the rest of the log give the same state",
          "[server]") {
  constexpr int kHistories = 60;
  constexpr Index kSteps = 120;
  std::mt19937_64 random(20'261'218);
  for (int history = 0; history < kHistories; ++history) {
    StateMachine direct(nobody());
    StateMachine decoded(nobody());
    StateMachine restored(nobody());
    auto authority = std::make_shared<model::AuthorityChange>();
    authority->config.emplace().cluster_id = "cluster";
    authority->roots.emplace_back().id = "first";
    const Index restored_at = random() % kSteps;
    std::string story;
    for (Index index = 1; index <= kSteps; ++index) {
      const model::Command command = index == 2 ? model::Command(model::AuthorityCommand{authority})
                                                : RandomCommand(random(), direct.store().snapshot()).make();
      story += std::to_string(index) + ": " + show(command) + '\n';
      INFO("history " << history << ", restored at " << restored_at << ":\n" << story);
      const std::string entry = model::encode(command);
      const std::string outcome = outcome_of(direct.apply(index, model::Command(command)));
      REQUIRE(outcome_of(decoded.apply(index, entry)) == outcome);
      if (index == restored_at) {
        REQUIRE(restored.restore(index, image_of(direct)).ok());
      } else if (index > restored_at) {
        REQUIRE(outcome_of(restored.apply(index, entry)) == outcome);
      }
    }
    INFO("history " << history << ", restored at " << restored_at << ":\n" << story);
    const std::string image = image_of(direct);
    REQUIRE(image_of(decoded) == image);
    StateMachine streamed(nobody());
    REQUIRE(streamed.restore(kSteps, base::chunked_blob(image, static_cast<std::size_t>(1 + history))).ok());
    REQUIRE(image_of(streamed) == image);
    REQUIRE(answers_of(decoded) == answers_of(direct));
    if (restored_at == 0) continue;
    REQUIRE(image_of(restored) == image);
    REQUIRE(answers_of(restored) == answers_of(direct));
  }
}

TEST_CASE("what changes while an image is written is not in it, and is freed unless the catalog is large",
          "[server]") {
  const bool large = GENERATE(false, true);
  StateMachine machine(nobody());
  Index index = 0;
  model::RegisterCommand node;
  node.node = "n";
  node.check.emplace().check_id = "c";
  node.check->node = node.node;
  node.check->output = std::string(large ? 9'000'000 : 9, 'x');
  REQUIRE(machine.apply(++index, node).ok());
  REQUIRE(machine.apply(++index, model::KvOperation{.key = "k", .value = "before"}).ok());
  const std::string before = image_of(machine);
  CHECK(before.find("before") != std::string::npos);
  state::Image image(machine.store().snapshot());
  CHECK_FALSE(image.write([](std::string_view) { return false; }));
  std::string written;
  CHECK(image.write([&](std::string_view piece) {
    written += piece;
    return machine.apply(++index, model::KvOperation{.key = "k", .value = std::to_string(written.size())})
        .ok();
  }));
  CHECK(bool(written == before));
  CHECK((machine.store().pending_garbage() > 0) == large);
}

TEST_CASE("a damaged snapshot changes nothing", "[server]") {
  StateMachine machine(nobody());
  std::mt19937_64 random(1);
  for (Index index = 1; index < 100; ++index)
    (void)machine.apply(index, RandomCommand(random(), machine.store().snapshot()).make());
  const std::string image = image_of(machine);
  StateMachine other(nobody());
  REQUIRE(other.apply(1, model::KvOperation{.key = "k", .value = "v"}).ok());
  const std::string before = image_of(other);
  std::size_t refused = 0;
  for (std::size_t size = 0; size < image.size(); ++size) {
    const Status status = other.restore(9, image.substr(0, size)).status();
    if (status.ok()) {  // it was cut between two records
      REQUIRE(other.restore(1, before).ok());
      continue;
    }
    REQUIRE(status.code() == Code::kDataLoss);
    ++refused;
  }
  CHECK(refused > image.size() / 2);
  REQUIRE(machine.apply(100, model::KvOperation{.key = "k", .value = std::string(10'000, 'x')}).ok());
  CHECK(other.restore(9, base::chunked_blob(image_of(machine), 100, /*fails=*/true)).status().code() ==
        Code::kUnavailable);
  CHECK(image_of(other) == before);
  const auto foreign = other.restore(9, image.substr(0, 12) + "\x2a\x80\x3f\x80\x2a\x80");
  REQUIRE(foreign.ok());
  CHECK(*foreign == state::LeftOut{{"records of type 63", 1}, {"resources", 2}});
}

TEST_CASE("an auth method takes only the tokens of its own locality with it", "[server][acl]") {
  StateMachine machine(nobody());
  Index index = 0;
  const auto change = [&](model::AclChange wanted) {
    const model::AclCommand command{std::make_shared<const model::AclChange>(std::move(wanted))};
    REQUIRE(machine.apply(++index, command).ok());
  };
  const model::AuthMethod method{.name = "m", .type = "jwt"};
  change(
      {.kind = model::AclKind::kAuthMethod, .records = {std::make_shared<const model::AuthMethod>(method)}});
  for (const std::string name : {"local", "global"}) {
    const model::AclToken token{
        .accessor = name, .secret = name, .local = name == "local", .auth_method = "m"};
    change({.records = {std::make_shared<const model::AclToken>(token)}});
  }
  change({.verb = model::AclVerb::kDelete, .kind = model::AclKind::kAuthMethod, .ids = {"m"}});
  CHECK(state::find_token_by_secret(machine.store().snapshot(), "local") == nullptr);
  CHECK(state::find_token_by_secret(machine.store().snapshot(), "global") != nullptr);
}

}  // namespace
}  // namespace discovery::server
