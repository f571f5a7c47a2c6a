#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "lib/net/http1/server_state.h"

namespace discovery::http1 {

/// The listeners for the end of one connection. Threads: the loop's.
class EndListeners {
 public:
  static constexpr std::size_t kMax = 1024;

  /// False if there are too many.
  bool add(std::weak_ptr<EndListener> listener) {
    if (all_.size() == all_.capacity()) std::erase_if(all_, [](const auto& one) { return one.expired(); });
    if (all_.size() >= kMax) return false;
    if (!listener.expired()) all_.push_back(std::move(listener));
    return true;
  }

  bool any() const {
    return std::any_of(all_.begin(), all_.end(), [](const auto& one) { return !one.expired(); });
  }

  /// Calls and forgets them; later, since they may do anything. Not at shutdown, when no client has left.
  void notify(ServerState& server) {
    if (all_.empty() || server.closing) return;
    server.group.home().post([listeners = std::exchange(all_, {})] {
      for (const std::weak_ptr<EndListener>& weak : listeners) {
        if (const auto listener = weak.lock()) listener->on_connection_end();
      }
    });
  }

 private:
  std::vector<std::weak_ptr<EndListener>> all_;
};

}  // namespace discovery::http1
