#pragma once

#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/env/loops.h"
#include "lib/net/http1/handler.h"

namespace discovery::http1 {

/// Passes requests from a serving loop to a handler on the main loop, and responses back.
/// Threads: the serving loop's. Destroy it after Loops::stop().
class Relay {
 public:
  /// Both outlive it; `loop` also outlives the Responders that `handler` keeps.
  Relay(env::Loop& loop, Handler& handler) : loop_(loop), handler_(handler) {}
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  void forward(Request& request, Responder responder);

 private:
  class RelayedExchange;

  env::Loop& loop_;
  Handler& handler_;
  base::IntrusiveList<RelayedExchange> open_;  // the main loop's
};

}  // namespace discovery::http1
