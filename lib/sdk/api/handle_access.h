#pragma once

#include <memory>
#include <utility>

#include <discovery/kv_store.h>
#include <discovery/lock.h>
#include <discovery/registry.h>
#include <discovery/session.h>

namespace discovery::api {

/// Converts between public handles and the objects behind them.
struct HandleAccess {
  static Registry registry(std::shared_ptr<AgentCore> core) { return Registry(std::move(core)); }
  static KVStore kv(std::shared_ptr<AgentCore> core) { return KVStore(std::move(core)); }
  static Session session(std::shared_ptr<OpenSession> open) { return Session(std::move(open)); }
  static Async<Held> held(Async<std::shared_ptr<HeldLock>> lock) { return Held::hold(std::move(lock)); }

  static std::shared_ptr<OpenSession> open(const Session& session) { return session.session_; }
  static std::shared_ptr<AgentCore> core(const Registry& registry) { return registry.core_; }
  static std::shared_ptr<AgentCore> core(const KVStore& kv) { return kv.core_; }
};

}  // namespace discovery::api
