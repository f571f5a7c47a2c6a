// Sessions, locks and elections.

#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <discovery/lock.h>
#include <discovery/session.h>

#include "lib/sdk/c_api/agent.h"
#include "lib/sdk/c_api/options.h"
#include "lib/sdk/c_api/view.h"

// NOLINTBEGIN(readability-identifier-naming): C types
struct discovery_session {
  discovery::Session session;
};

struct discovery_lock {
  discovery::Held held;
  const uint64_t fence = held.fence();
  const std::stop_token lost = held.lost();
  std::stop_source released{};
  mutable std::mutex mutex{};  ///< guards held; not held while waiting
};
// NOLINTEND(readability-identifier-naming)

namespace discovery::c_api {
namespace {

bool read_session_option(const Option& option, SessionSpec& spec) {
  return option.read("name", spec.name) || option.read("ttl_ms", spec.ttl) ||
         option.read("lock_delay_ms", spec.lock_delay) || option.read("delete_keys", spec.delete_keys) ||
         option.read("outlive_agent", spec.outlive_agent) || option.read("node", spec.node);
}

/// Takes a key with `acquire`, a member of Lock or LeaderElection.
template <class Contender>
discovery_code contend(Async<Held> (Contender::*acquire)(const Call&) const, discovery_session* session,
                       const char* key, const void* value, size_t size, const discovery_call* call,
                       discovery_lock** out) {
  return create(out, [&] {
    const Call limits = begin_call(call);
    Contender contender(required(session, "session")->session, required(key, "key"),
                        bytes(value, size, "value"));
    return new discovery_lock{await((contender.*acquire)(limits))};
  });
}

discovery_view leader_view(const std::string& key, const View<std::optional<Leader>>& view) {
  auto pair = std::make_shared<std::optional<KvPair>>();
  if (const std::optional<Leader>& leader = *view.value)
    *pair = KvPair{.key = key, .value = leader->value, .modified = leader->fence, .session = leader->session};
  return to_view(View<std::optional<KvPair>>{view.meta, std::move(pair)});
}

}  // namespace

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_session_open(discovery_agent* agent, const char* const* options,
                                      const discovery_call* call, discovery_session** out) {
  return create(out, [&] {
    discovery::Call limits = begin_call(call);
    discovery::SessionSpec spec;
    read_options(options, [&](const Option& option) {
      return option.read(limits) || read_session_option(option, spec);
    });
    return new discovery_session{await(agent_of(agent).open_session(std::move(spec), limits))};
  });
}

const char* discovery_session_id(const discovery_session* session) {
  return session == nullptr ? nullptr : session->session.id().c_str();
}

int32_t discovery_session_alive(const discovery_session* session) {
  return session != nullptr && session->session.alive();
}

discovery_code discovery_session_close(discovery_session* session, const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = begin_call(call);
    await_write(required(session, "session")->session.close(), limits);
  });
}

void discovery_session_free(discovery_session* session) { delete session; }

discovery_code discovery_lock_acquire(discovery_session* session, const char* key, const void* value,
                                      size_t size, const discovery_call* call, discovery_lock** out) {
  return contend(&discovery::Lock::acquire, session, key, value, size, call, out);
}

discovery_code discovery_lock_try_acquire(discovery_session* session, const char* key, const void* value,
                                          size_t size, const discovery_call* call, discovery_lock** out) {
  return contend(&discovery::Lock::try_acquire, session, key, value, size, call, out);
}

uint64_t discovery_lock_fence(const discovery_lock* lock) { return lock == nullptr ? 0 : lock->fence; }

int32_t discovery_lock_alive(const discovery_lock* lock) {
  if (lock == nullptr || lock->released.stop_requested()) return 0;
  const std::lock_guard guard(lock->mutex);
  return lock->held.alive();
}

discovery_code discovery_lock_wait_lost(discovery_lock* lock, const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = begin_call(call);
    if (discovery_lock_alive(required(lock, "lock")) == 0) return;
    Signal ended;
    const auto wake = [&ended] { ended.set(); };
    const std::stop_callback on_loss(lock->lost, wake);
    const std::stop_callback on_release(lock->released.get_token(), wake);
    check(ended.wait(limits));
  });
}

discovery_code discovery_lock_release(discovery_lock* lock, const discovery_call* call) {
  return guarded([&] {
    const discovery::Call limits = begin_call(call);
    std::unique_lock guard(required(lock, "lock")->mutex);
    discovery::Async<discovery::Unit> operation = lock->held.release();
    guard.unlock();
    lock->released.request_stop();
    await_write(std::move(operation), limits);
  });
}

void discovery_lock_free(discovery_lock* lock) { delete lock; }

discovery_code discovery_election_campaign(discovery_session* session, const char* key, const void* value,
                                           size_t size, const discovery_call* call, discovery_lock** out) {
  return contend(&discovery::LeaderElection::campaign, session, key, value, size, call, out);
}

discovery_code discovery_election_observe(discovery_agent* agent, const char* key, const char* const* options,
                                          discovery_watch** out) {
  return create(out, [&] {
    const std::string name = required(key, "key");
    return new TypedWatch<std::optional<discovery::Leader>>(
        discovery::LeaderElection::observe(agent_of(agent).kv(), name,
                                           with_options(discovery::Read{}, options)),
        [name](const discovery::View<std::optional<discovery::Leader>>& view) {
          return leader_view(name, view);
        });
  });
}
