#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/foundation/metrics/buffer.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/frontend/http/bound_sessions.h"
#include "lib/frontend/http/feeds.h"
#include "lib/frontend/http/live/streams.h"
#include "lib/frontend/http/live/turns.h"
#include "lib/frontend/http/live/watch_streams.h"
#include "lib/frontend/http/options.h"
#include "lib/frontend/http/process_monitors.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/site.h"
#include "lib/model/acl/rule_index.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/agent/event.h"
#include "lib/model/agent/finding.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/backend.h"
#include "lib/model/cluster/history.h"
#include "lib/model/mesh/leaf.h"
#include "lib/model/mesh/proxy_status.h"
#include "lib/net/http1/message.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::http {

/// Which reads have been asked with `?cached` before: what X-Cache tells (Consul's agent caching,
/// https://developer.hashicorp.com/consul/api-docs/features/caching). No answer is kept: each one is
/// evaluated when it is asked for, from state that is at hand, so a "HIT" is as fresh as a "MISS" and its Age
/// is always 0. Only hashes are kept, in a table of fixed size where a newer read pushes out an older one.
/// Threads: safe.
class CacheNotes {
 public:
  static constexpr std::size_t kSlots = 4096;

  /// Notes the read that has this spelling; returns whether it was noted before.
  bool note(std::string_view spelling);

 private:
  std::array<std::atomic<std::uint64_t>, kSlots> hashes_{};
};

/// What an agent's APIs on all event loops share. Threads: safe.
struct SharedContext {
  CacheNotes cache_notes{};
  /// Explaining a denied request costs a query.
  base::RateLimiter explanations{10, 101};
};

/// What an API may have beside backend and agent; endpoints that need what is missing are not available.
struct Surroundings {
  model::AgentControl* control = nullptr;
  model::EventBus* events = nullptr;
  metrics::Registry* metrics = nullptr;
  std::shared_ptr<env::LogTap> log{};
  std::shared_ptr<const model::Chronicle> chronicle{};  ///< null: nothing is known of when things happened
  SiteBundle site{};
  model::LeafSource* leaves = nullptr;
  std::function<model::ProxyStatus(const std::string& proxy_id)> proxy_status{};
  std::shared_ptr<SharedContext> shared = std::make_shared<SharedContext>();
  metrics::Buffer* timings = nullptr;          ///< this loop's way into `metrics`
  const std::string* default_token = nullptr;  ///< replaces that of `control`
  std::function<Status()> admit_write{};       ///< fails while the server sheds writes
  std::function<Status()> readiness{};         ///< for GET /v1/status/ready; only on the main loop
  audit::Log* audit = nullptr;                 ///< null: there is no audit log
  /// For GET /v1/operator/doctor; only on the main loop.
  std::function<Async<std::vector<model::Finding>>(Call)> diagnose{};
};

/// What all endpoints of one API work with. Threads: the loop's.
struct Context {
  model::Backend& backend;
  model::LocalAgent& agent;
  env::Env& env;
  const Options options;
  const Surroundings around{};
  /// Those of every answer of an endpoint, if the default ACL policy is deny and if it is allow.
  std::array<http1::HeaderBlock, 2> common_headers{};
  CacheNotes& cache_notes = around.shared->cache_notes;
  live::Turns line_turns{env};
  std::unique_ptr<Renderings> renderings{};  ///< never null
  Feeds feeds{env, backend, options};
  env::DelayedTasks later{env};
  acl::RuleIndex explained_rules{};
  BoundSessions bound_sessions{backend};
  ProcessMonitors process_monitors{env, backend};
  live::Streams live{*this};
  live::WatchStreams watches{*this};
  std::vector<metrics::Series*> timings{};  ///< of requests, by route and method; made when they are needed
};

}  // namespace discovery::http
