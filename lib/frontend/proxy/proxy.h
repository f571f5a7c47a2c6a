#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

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
  /// destroy the proxy. Other failures are logged and retried.
  Proxy(env::Env& env, std::function<void(const Status&)> failed);
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;

  /// REQUIRES: the snapshot is for Consumer::kBuiltIn.
  void apply(const proxycfg::Snapshot& snapshot);

 private:
  struct Port {
    std::shared_ptr<const ListenerState> state;
    std::shared_ptr<std::size_t> open =
        std::make_shared<std::size_t>();  ///< connections, which may outlive it
    bool required = false;
    std::string failure;
    std::unique_ptr<health::Dialer::Attempt> lookup;
    std::unique_ptr<env::Timer> retry;
    std::unique_ptr<env::Listener> socket;
  };

  void configure(Port& port, ListenerPlan plan);
  void open(Port& port);
  Status listen(Port& port, const health::Dialer::Addresses& addresses);
  void accept(Port& port, std::unique_ptr<env::Stream> stream);
  void log(Level level, const std::string& line);
  void log_connection(Level level, const std::string& line);

  ProxyState state_;
  const std::function<void(const Status&)> failed_;
  Warnings warnings_;  // already logged
  Duration warning_window_end_{};
  int warnings_in_window_ = 0;
  std::map<std::string, Port> ports_;
  std::list<Connection> connections_;
};

}  // namespace discovery::proxy
