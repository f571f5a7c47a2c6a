#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/raft/node.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// Servers' connections to each other, as hashicorp/raft has them (lib/cluster/raft/wire.h). To each server
/// there are some that stay open: for heartbeats and votes, for entries, and for commands, so that no
/// heartbeat waits behind an entry. Snapshots go over connections of their own. Threads: the loop's.
class TcpTransport final : public Transport {
 public:
  struct Options {
    std::string address{};                                 ///< its own, as the configuration has it
    Duration heartbeat_timeout = std::chrono::seconds(1);  ///< for answers to heartbeats and votes
    Duration timeout = std::chrono::seconds(10);           ///< for others; a snapshot has more by its size
    /// Opens a connection to another server's port, where a byte 1 says what it is for. Empty: plain TCP, to
    /// an IP address or a name with a port.
    using Opened = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)>;
    std::function<void(const std::string& address, Opened done)> dial{};
  };

  /// `env` outlives it.
  TcpTransport(env::Env& env, Options options);
  ~TcpTransport() override;

  void start(std::string id, Receive receive) override;
  void send(const Server& to, Message message) override;
  const std::string& address_of(const Server& server) const override;
  /// Takes up a connection that another server has opened, behind its first byte, which whoever owns the port
  /// has read.
  void accept(std::unique_ptr<env::Stream> stream);
  /// The same; `greeted` says whether the first byte has been read.
  void begin_session(std::unique_ptr<env::Stream> stream, bool greeted);
  /// Opens a plain TCP connection: the default of Options::dial.
  void dial(const std::string& address, Options::Opened done);
  /// Reaches a server at `address` instead of its address in the Raft configuration; empty undoes that.
  void set_address(const std::string& id, const std::string& address);
  /// Has the port for itself. Errors: as env::Env::listen().
  Status listen(const env::Endpoint& at);

  /// Connections that others have opened at a time; for a further one that which has been silent for longest
  /// is closed.
  static constexpr std::size_t kMostSessions = 256;
  /// Requests on one connection that wait for their answers; no more are read before.
  static constexpr std::size_t kMostUnanswered = 256;

 private:
  class Output;
  class Link;
  class Session;

  /// Hands a message over, outside of all that is under way.
  void deliver(Message message);
  void drop(std::uint64_t number);
  /// Heartbeats are not answered there any more: what else was sent will not be either. New connections are
  /// sooner of use than old ones that try again more and more seldom.
  void break_off(const std::string& address);

  env::Env& env_;
  Options options_;
  base::Lifetime lifetime_;
  std::string id_;
  std::set<std::string> members_;  ///< IDs of this server and of all that it has sent requests to
  std::map<std::string, std::string> addresses_;  ///< by ID; see set_address()
  Receive receive_;
  std::uint64_t last_number_ = 0;
  std::map<std::pair<std::string, int>, std::unique_ptr<Link>> links_;  ///< by address and lane
  std::map<std::uint64_t, std::unique_ptr<Link>> snapshots_;
  std::map<std::uint64_t, std::unique_ptr<Session>> sessions_;
  std::uint64_t receives_state_ = 0;  ///< the session that does; 0: none
  std::unique_ptr<env::Listener> listener_;
  const std::unique_ptr<env::Workers> disk_ = env_.make_waiting_workers(Configuration::kMaxServers);
};

}  // namespace discovery::raft
