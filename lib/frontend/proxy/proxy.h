#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/env/loops.h"
#include "lib/frontend/proxy/connection.h"

namespace discovery::proxy {

/// The built-in L4 proxy: keeps its listeners in line with the latest snapshot. Established connections
/// survive all changes. Threads: the loop's.
class Proxy {
 public:
  static constexpr Duration kListenRetry = std::chrono::seconds(1);
  /// The most warnings about single connections in a second.
  static constexpr int kMaxWarningsPerSecond = 10;

  /// `failed` is called if the first snapshot's certificate or public listener is unusable. It must not
  /// destroy the proxy. Other failures are logged and retried. Connections are spread over `loops` event
  /// loops.
  Proxy(env::Env& env, std::function<void(const Status&)> failed, std::size_t loops = 1);
  ~Proxy() { loops_.stop(); }
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;

  /// REQUIRES: the snapshot is for Consumer::kBuiltIn.
  void apply(const proxycfg::Snapshot& snapshot);

 private:
  struct Port {
    std::shared_ptr<const ListenerState> state;
    std::shared_ptr<const void> open = std::make_shared<bool>();  ///< each connection holds a copy
    bool required = false;
    std::string failure;
    std::unique_ptr<health::Dialer::Attempt> lookup;
    std::unique_ptr<env::Timer> retry;
    std::unique_ptr<env::Listener> socket;
  };

  struct PerLoop {
    explicit PerLoop(env::Loop& on) : loop(on), state{on.env()} {}
    env::Loop& loop;
    ProxyState state;
    std::list<Connection> connections;
  };

  void share_config(PerLoop& with);
  void configure(Port& port, ListenerPlan plan);
  void open(Port& port);
  Status listen(Port& port, const health::Dialer::Addresses& addresses);
  void accept(Port& port, std::unique_ptr<env::Stream> stream);
  void log(Level level, const std::string& line);
  void log_connection(Level level, const std::string& line);

  env::Loops loops_;
  env::Dealer dealer_{loops_};
  ProxyState state_;
  const std::function<void(const Status&)> failed_;
  EndpointCache endpoints_;
  Warnings warnings_;  // already logged
  base::RateLimiter connection_warnings_{kMaxWarningsPerSecond, kMaxWarningsPerSecond};
  base::RateLimiter suppression_notices_{1, 1};
  std::map<std::string, Port> ports_;
  std::vector<std::unique_ptr<PerLoop>> by_loop_;  // null until the loop starts; never resized
};

}  // namespace discovery::proxy
