// The leader loop.

#include <atomic>
#include <chrono>
#include <functional>
#include <stop_token>
#include <utility>

#include <discovery/leader.h>

#include "lib/sdk/c_api/agent.h"
#include "lib/sdk/c_api/call.h"
#include "lib/sdk/c_api/options.h"

// NOLINTBEGIN(readability-identifier-naming): C types
struct discovery_leadership {
  discovery::Leadership loop;
  std::stop_token agent_freed;
  std::atomic<bool> stopped = false;  ///< by the program, while the agent ran
  std::stop_callback<std::function<void()>> on_agent_freed{agent_freed, [this] { loop.request_stop(); }};
};

struct discovery_term {
  discovery::Term term;
  discovery_call call{discovery::c_api::kDefaultCallTimeout};
};
// NOLINTEND(readability-identifier-naming)

namespace discovery::c_api {
namespace {

bool read_leader_option(const Option& option, LeaderOptions& leader) {
  if (option.name == "lock_delay_ms") return option.read(option.name, leader.lock_delay.emplace());
  return option.read("value", leader.value) || option.read("ttl_ms", leader.ttl) ||
         option.read("fast_failover", leader.fast_failover) || option.read("node", leader.node) ||
         option.read("token", leader.token) || option.read("datacenter", leader.datacenter);
}

}  // namespace
}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_lead(discovery_agent* agent, const char* key, const char* const* options,
                              discovery_lead_fn work, void* user, discovery_leadership** out) {
  return create(out, [&] {
    discovery::LeaderOptions leader{.key = required(key, "key")};
    read_options(options, [&](const Option& option) { return read_leader_option(option, leader); });
    const AgentGuard guard(agent);
    const auto run = [function = required(work, "work"), user, guard](const discovery::Term& term) {
      discovery_term handle{term};
      const std::stop_callback on_end(term.stop(), [&handle] { discovery_call_cancel(&handle.call); });
      guard.run([&] { call_host_blocking([&] { function(user, &handle); }); });
    };
    return new discovery_leadership{value_of(discovery::lead(agent_of(agent), std::move(leader), run)),
                                    guard.freed()};
  });
}

void discovery_leadership_stop(discovery_leadership* leadership) {
  if (leadership == nullptr) return;
  if (!leadership->agent_freed.stop_requested()) leadership->stopped = true;
  leadership->loop.request_stop();
}

discovery_code discovery_leadership_wait(discovery_leadership* leadership, const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = begin_call(call);
    await_read(required(leadership, "leadership")->loop.finished(), limits);
    if (!leadership->stopped && leadership->agent_freed.stop_requested())
      fail(discovery::Code::kCancelled, "the agent has stopped");
  });
}

void discovery_leadership_free(discovery_leadership* leadership) { delete leadership; }

uint64_t discovery_term_fence(const discovery_term* term) { return term == nullptr ? 0 : term->term.fence(); }

const char* discovery_term_session(const discovery_term* term) {
  return term == nullptr ? nullptr : term->term.session().c_str();
}

int32_t discovery_term_sleep(const discovery_term* term, uint32_t duration_ms) {
  bool alive = false;
  if (term != nullptr) guarded([&] { alive = term->term.sleep_for(std::chrono::milliseconds(duration_ms)); });
  return alive;
}

const discovery_call* discovery_term_call(const discovery_term* term) {
  if (term == nullptr) return nullptr;
  // The function may see the end of its term before the stop callback has run.
  if (!term->term.alive()) std::stop_source(term->call.stop).request_stop();
  return &term->call;
}
