#include "lib/agent/agentless/write_order.h"

#include <random>
#include <vector>

#include <catch2/catch.hpp>

namespace discovery::agentless {
namespace {

using namespace std::chrono_literals;
using OrderedVerb = model::AgentlessChange::Verb;

bool admit(WriteOrder& order, const model::WriteTicket& ticket, model::AgentlessChange change,
           std::string_view instance, Duration now) {
  change.ticket = ticket;
  if (!order.allows(change, instance, now)) return false;
  order.note(change, instance, now);
  return true;
}

TEST_CASE("a ticket is valid only at its issuer, and only for its lifetime", "[agentless]") {
  const model::AgentlessChange change{OrderedVerb::kDeregisterService, "a"};
  WriteOrder order(1, 5s), successor(2, 5s);
  const model::WriteTicket ticket = order.issue(6s);
  CHECK(successor.issue(6s).issued == ticket.issued);
  CHECK_FALSE(admit(successor, ticket, change, "a", 6s));
  CHECK_FALSE(admit(order, {1, ticket.issued + 1ns}, change, "a", 7s));
  CHECK(admit(order, ticket, change, "a", 6s + WriteOrder::kTicketLifetime));
  CHECK_FALSE(admit(order, ticket, change, "a", 6s + WriteOrder::kTicketLifetime + 1ns));
}

TEST_CASE("IDs that differ only in case share one order", "[agentless]") {
  WriteOrder order(1, 0s);
  const model::WriteTicket earlier = order.issue(1s), later = order.issue(1s);
  CHECK(
      admit(order, later, {.verb = OrderedVerb::kUpdateCheck, .id = "Ttl", .status = "passing"}, "Web", 1s));
  CHECK_FALSE(admit(order, earlier, {.verb = OrderedVerb::kUpdateCheck, .id = "ttl", .status = "critical"},
                    "web", 1s));
}

TEST_CASE("a write is refused exactly if it has expired or a later one conflicts", "[agentless]") {
  struct Write {
    model::WriteTicket ticket;
    Duration issued_at;
    std::string instance;
    model::AgentlessChange change;
  };
  std::mt19937 random(GENERATE(range(1U, 21U)));
  WriteOrder order(1, 0s);
  std::vector<Write> waiting, admitted;
  Duration now = 1s;
  for (int step = 0; step < 500; ++step, now += std::chrono::milliseconds(random() % 3 * 100)) {
    const auto pick = [&](const char* one, const char* other) { return random() % 2 == 0 ? one : other; };
    waiting.push_back({order.issue(now),
                       now,
                       pick("a", "b"),
                       {.verb = random() % 4 == 0 ? OrderedVerb::kRegisterService : OrderedVerb::kUpdateCheck,
                        .id = pick("c", "d"),
                        .status = pick("passing", "critical")}});
    if (waiting.size() < 8) continue;
    std::swap(waiting[random() % waiting.size()], waiting.back());
    const Write write = waiting.back();
    waiting.pop_back();

    const bool is_heartbeat = write.change.verb == OrderedVerb::kUpdateCheck;
    bool is_overtaken = false;
    const Write* last_heartbeat = &write;
    for (const Write& other : admitted) {
      if (other.instance != write.instance || other.ticket.issued < write.ticket.issued) continue;
      if (other.change.verb != OrderedVerb::kUpdateCheck) {
        is_overtaken = true;
      } else if (is_heartbeat && other.change.id == write.change.id &&
                 other.ticket.issued > last_heartbeat->ticket.issued) {
        last_heartbeat = &other;
      }
    }
    const bool is_valid = now - write.issued_at <= WriteOrder::kTicketLifetime && !is_overtaken &&
                          last_heartbeat->change.status == write.change.status;
    REQUIRE(admit(order, write.ticket, write.change, write.instance, now) == is_valid);
    if (is_valid) admitted.push_back(write);
  }
}

}  // namespace
}  // namespace discovery::agentless
