#pragma once

/// \file
/// Sessions, which hold locks. When a session's holder dies, the session ends and its locks are released
/// (https://developer.hashicorp.com/consul/docs/dynamic-app-config/sessions).

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>

#include <discovery/async.h>
#include <discovery/export.h>
#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::api {
class OpenSession;
struct HandleAccess;
}  // namespace discovery::api

namespace discovery::inline v0 {

/// The options of a session. Every member is optional.
struct SessionSpec {
  std::string name{};  ///< a label for operators
  /// How long the session lives without renewal: 10 s to 24 h. The library renews it after a third of this,
  /// and considers it lost this long after the last confirmed renewal. An embedded agent without a data_dir
  /// needs no TTL, because its sessions end with the process.
  Duration ttl = std::chrono::seconds(15);
  /// How long the session's locks cannot be acquired after it ends. Consul's default of 15 s protects
  /// resources that trust a former holder. A resource that checks fences needs no delay, so this default is
  /// short.
  Duration lock_delay = std::chrono::seconds(1);
  bool delete_keys = false;  ///< when it ends, the keys that it holds are deleted instead of released
  /// In remote mode: the session depends on neither its node's health nor the connection, so it survives a
  /// failover to another URL. A crashed holder then keeps its locks until the TTL expires, as in other modes.
  bool outlive_agent = false;
  /// The catalog node that the session belongs to, and is removed with; empty: the agent's. A session in
  /// another datacenter needs a node of that datacenter.
  std::string node{};
};

/// An open session, shared by all copies of this handle and by its locks. It is closed when the last of them
/// is destroyed. It may outlive its Agent, and is then lost.
///
/// Threads: safe. Never blocks.
class DISCOVERY_EXPORT Session {
 public:
  /// A UUID.
  const std::string& id() const noexcept;

  /// Whether the session can still be trusted. False once the server reports its end, or once its TTL has
  /// passed since the last confirmed renewal, by this process's monotonic clock. Accurate even before lost()
  /// is signaled, as after the process was paused.
  bool alive() const noexcept;

  /// A stop is requested when either of those happens, or when the session is closed. Stop callbacks run on
  /// the instance's executor and must not block.
  std::stop_token lost() const noexcept;

  /// Ends the session now. Its locks are released with the lock-delay, so release them first to let others
  /// acquire them at once. After kUnknownOutcome, it ends at the latest when its TTL expires.
  Async<Unit> close() const;
  /// The same with a timeout or a stop token. They end the wait, and the change may still be made.
  Async<Unit> close(const Call& call) const;

 private:
  friend class Agent;
  friend struct api::HandleAccess;
  friend class Lock;
  friend class Semaphore;
  friend class LeaderElection;
  explicit Session(std::shared_ptr<api::OpenSession> session);
  std::shared_ptr<api::OpenSession> session_;
};

}  // namespace discovery::inline v0
