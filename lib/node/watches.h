#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/event.h"
#include "lib/net/dial/web_request.h"
#include "lib/net/http1/message.h"

namespace discovery::node {

/// What is to be done with what a watch has found.
struct WatchHandler {
  std::vector<std::string> args;  ///< a program to run; empty: a request is sent
  health::WebTarget hook;
};

/// A watch of a configuration file, ready to run
/// (https://developer.hashicorp.com/consul/docs/dynamic-app-config/watches).
struct WatchPlan {
  std::string where;  ///< of its definition
  std::string type;
  std::string target;     ///< what is asked of the API again and again, with its query; ends in '?' or '&'
  bool by_hash = false;   ///< waits for another hash, not for another index
  bool by_event = false;  ///< waits for events called `event` (empty: for any); `target` shows the latest
  std::string event;
  bool one_entry = false;  ///< the list's only entry is shown instead of the list
  std::string token;
  WatchHandler handler;
};

using WatchPlans = std::vector<WatchPlan>;

/// Reads the watches of a configuration. Pure. Errors: kInvalidArgument with Consul's text for the first that
/// is wrong: "Failed to parse watch (a.hcl:3): Must specify a single key to watch". Values are not shown: a
/// token may be among them.
Result<WatchPlans> read_watches(const agent::Config& config);

/// What a watch with these parameters asks; there is no handler among them. Pure. Errors: kInvalidArgument
/// with Consul's text.
Result<WatchPlan> read_question(const hcl::Value& parameters);

// --- watches -----------------------------------------------------------------------------------------------

/// Runs the watches of a configuration: each asks the agent's own API, waits for changes, and hands what it
/// finds to its handler, one change after the other. What a handler does not keep up with is skipped, never
/// queued. One for events hands over what is fired from then on: those that come while its handler is at work
/// together, the latest model::EventBus::kMaxEvents of them.
///
/// Threads: the loop's. Blocks: never. Owns: the watches and their handlers' processes; `api`, `events` and
/// `env` outlive it, and it is destroyed before what the API asks.
class Watches {
 public:
  /// The contexts are those of handlers that are asked by HTTPS: with and without a proof of who they are.
  Watches(env::Env& env, http1::Handler& api, model::EventBus& events,
          std::shared_ptr<const tls::Context> tls, std::shared_ptr<const tls::Context> tls_unverified,
          const http1::ProxySettings& proxies = {});
  ~Watches();
  Watches(const Watches&) = delete;
  Watches& operator=(const Watches&) = delete;

  /// Ends those that run and begins these.
  void replace(std::vector<WatchPlan> plans);

  /// How long a watch waits after failures in a row: 5 s times their number squared, at most this.
  static constexpr Duration kMaxBackOff = std::chrono::minutes(3);

 private:
  class Watch;
  env::Env& env_;
  http1::Handler& api_;
  model::EventBus& events_;
  health::Dialer dialer_;
  const health::WebWorld hooks_;
  std::vector<std::unique_ptr<Watch>> watches_;
};

}  // namespace discovery::node
