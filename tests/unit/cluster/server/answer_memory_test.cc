// The memory limits on cached answers and their rendered forms.

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/query/memory_ledger.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

using model::SharedAnswer;
constexpr auto kJson = SharedAnswer::Form::kJson;
constexpr std::size_t kLarge = 100'000;

model::Query keys(const std::string& prefix) { return model::ListKeysWithValues{prefix}; }

SharedAnswer::Bytes render(const SharedAnswer& answer, std::size_t size) {
  return answer.bytes(kJson, [size](const model::Value&) { return std::string(size, 'x'); });
}

TEST_CASE("kept answers are bounded by their bytes, small forms included", "[server]") {
  World world({.max_answer_bytes = 10'000});
  const auto ask_and_render = [&](const char* prefix, std::size_t size) {
    const Answer answer = *world.ask(keys(prefix));
    render(*answer.shared, size);
    REQUIRE(world.ask(model::ListNodes{}).ok());  // evicts
    return std::weak_ptr(answer.shared);
  };
  const auto first = ask_and_render("a", 6'000);
  REQUIRE_FALSE(first.expired());
  REQUIRE(world.server->query_statistics().answer_bytes >= 6'000);
  const auto second = ask_and_render("b", 6'000);
  CHECK(first.expired());
  CHECK_FALSE(second.expired());
  CHECK(ask_and_render("c", 20'000).expired());
  CHECK(world.server->query_statistics().answer_bytes <= 10'000);
}

TEST_CASE("large forms are evicted at once, also while queries wait on their answers", "[server]") {
  World world({.max_form_bytes = 2 * kLarge});
  std::list<Waiting> waiting;
  std::vector<Answer> answers;
  for (const char* prefix : {"a", "b", "c", "d"}) {
    const Answer& answer = answers.emplace_back(*world.ask(keys(prefix)));
    waiting.emplace_back(world, keys(prefix), answer.meta.index + 1);
    render(*answer.shared, kLarge);
    REQUIRE(answers.front().shared->find(kJson));  // which makes it the most recently used
    CHECK(world.server->query_statistics().answer_bytes < 2 * kLarge + 10'000);
  }
  CHECK_FALSE(answers[1].shared->find(kJson));
  CHECK_FALSE(answers[2].shared->find(kJson));
  CHECK(answers[3].shared->find(kJson));
  CHECK(render(*answers[1].shared, kLarge)->size() == kLarge);
  for (const Answer& answer : answers) CHECK_FALSE(answer.shared->superseded());
  for (const Waiting& query : waiting) CHECK_FALSE(query.result.has_value());
}

TEST_CASE("a form over the limit is shared while it is held, and evicts no other", "[server]") {
  const auto ledger = std::make_shared<query::MemoryLedger>(2 * kLarge);
  const SharedAnswer huge(model::KvEntries(), ledger);
  {
    const SharedAnswer other(model::KvEntries(), ledger);
    render(other, kLarge);
    SharedAnswer::Bytes sent = render(huge, 3 * kLarge);
    CHECK(render(huge, 3 * kLarge) == sent);
    sent.reset();
    CHECK_FALSE(huge.find(kJson));
    CHECK(other.find(kJson));
    CHECK(ledger->form_bytes() == kLarge);
  }
  CHECK(ledger->form_bytes() == 0);
}

TEST_CASE("threads render, evict and free forms at the same time", "[server]") {
  const auto ledger = std::make_shared<query::MemoryLedger>(2 * kLarge);
  {
    const SharedAnswer common(model::KvEntries(), ledger);
    std::vector<std::size_t> rendered(4);
    std::vector<std::thread> threads;
    threads.reserve(rendered.size());
    for (std::size_t& total : rendered) {
      threads.emplace_back([&, total = &total] {
        for (int round = 0; round < 200; ++round) {
          const SharedAnswer own(model::KvEntries(), ledger);
          *total += render(own, kLarge + 1)->size() + render(common, kLarge)->size();
        }
      });
    }
    for (std::thread& thread : threads) thread.join();
    for (const std::size_t total : rendered) CHECK(total == 200 * (2 * kLarge + 1));
  }
  CHECK(ledger->form_bytes() == 0);
  CHECK(ledger->answer_bytes() == 0);
}

TEST_CASE("an answer can be rendered after its server is gone", "[server]") {
  const std::shared_ptr<const SharedAnswer> answer = World().ask(keys("a"))->shared;
  CHECK(render(*answer, kLarge)->size() == kLarge);
  CHECK(answer->find(kJson));
}

}  // namespace
}  // namespace discovery::server
