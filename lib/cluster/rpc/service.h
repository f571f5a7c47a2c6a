#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lib/cluster/raft/cluster_id.h"
#include "lib/cluster/rpc/health_versions.h"
#include "lib/cluster/rpc/mux.h"
#include "lib/cluster/rpc/present_token.h"
#include "lib/cluster/rpc/server_methods.h"
#include "lib/cluster/rpc/unknown_fields.h"
#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::rpc {

/// Answers calls of Consul's RPC methods (methods.h) from a Backend: the server's side. On each stream one
/// call follows the other; who goes away stops what it waits for.
///
/// Large replies are encoded on worker threads, a piece at a time as their callers take them.
///
/// Threads: the loop's. Blocks: never.
class Service {
 public:
  struct Options {
    std::string datacenter = "dc1";                        ///< the server's own
    bool default_allow = true;                             ///< what counts where no intention says otherwise
    std::size_t max_request_bytes = std::size_t{8} << 20;  ///< of one call
    std::size_t max_streams = 16'384;                      ///< of one connection; each waits for one answer
    std::size_t max_incoming_bytes = std::size_t{256} << 20;  ///< of all calls that are coming in
    std::size_t max_outgoing_bytes = std::size_t{512} << 20;  ///< of all answers that callers have not taken
    Duration max_wait = std::chrono::minutes(10);             ///< of a blocking query
    std::function<void()> count_unknown_field{};              ///< see UnknownFields
    audit::Log* audit = nullptr;                              ///< null: calls are not recorded
    std::function<raft::ClusterId()> cluster{};               ///< the server's own; null: it has none
    PresentToken present_token{};                             ///< called for each read and write
  };

  /// All of it outlives the service.
  Service(env::Env& env, model::Backend& backend, ServerCalls& server, Options options);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  /// Takes a connection behind its first byte, with calls as they are, or with many streams of them.
  void accept(std::unique_ptr<env::Stream> stream);
  void accept_multiplexed(std::unique_ptr<env::Stream> connection);

  /// Refuses all further calls in words that send callers to another server: this one is about to stop.
  void drain() noexcept { draining_ = true; }

  /// How many streams are open.
  std::size_t callers() const noexcept { return callers_.size(); }

 private:
  class Caller;
  /// Buffers of all streams in one direction.
  struct Buffers {
    explicit Buffers(std::size_t limit) : ledger(limit) {}
    Ledger ledger;
    base::IntrusiveList<Caller> holders;  ///< the oldest buffer first
  };

  /// His address; empty: nobody is known.
  std::string leader();

  env::Env& env_;
  model::Backend& backend_;
  ServerCalls& server_;
  const Options options_;
  const std::shared_ptr<Ledger> unread_;  ///< in the windows of multiplexed streams
  Buffers incoming_, outgoing_;
  UnknownFields unknown_fields_;
  RecentVersions versions_;
  const std::unique_ptr<env::Workers> workers_;
  std::uint64_t last_number_ = 0;
  bool draining_ = false;
  std::map<std::uint64_t, std::shared_ptr<Caller>> callers_;
  std::map<std::uint64_t, std::unique_ptr<Mux>> connections_;
};

}  // namespace discovery::rpc
