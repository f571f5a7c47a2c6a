#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "lib/cluster/peering/channel.h"
#include "lib/cluster/peering/context.h"
#include "lib/cluster/peering/exporter.h"

namespace discovery::peering {

/// The replication protocol on one authenticated stream, at either end: subscriptions, acknowledgements,
/// heartbeats and termination. It sends what its Exporter produces, and offers received resources to its
/// owner one at a time. Threads: the loop's.
class Stream final : private grpc::ClientHandler {
 public:
  static constexpr Duration kHeartbeatInterval = std::chrono::seconds(15);
  static constexpr Duration kSilenceTimeout = std::chrono::minutes(2);
  static constexpr Duration kTerminationTimeout = std::chrono::seconds(5);

  /// Wall-clock times; zero: never.
  struct Activity {
    Duration heartbeat{}, received{}, sent{};
  };
  struct Ending {
    std::string reason;
    bool terminated = false;  ///< the peer has deleted the peering
    bool not_leader = false;  ///< another of the peer's servers is to be dialed
  };

  /// `wake` asks the owner to look at the stream later. `context` and `activity` outlive it.
  Stream(const Context& context, const model::Peering& peering, std::shared_ptr<Channel> channel,
         Activity& activity, std::function<void()> wake);
  ~Stream() override;
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void on_commit(const state::Touched& touched);
  /// Sends a bounded part of what has changed.
  void send_changes();

  /// The next resource. No other is read before acknowledge().
  std::optional<Resource> take_resource();
  /// Answers the resource that was taken, if any. An error rejects it.
  void acknowledge(const Status& result);

  /// Tells the peer that the peering is deleted. The stream ends when the peer has closed it.
  void terminate();
  void fail(grpc::StatusCode code, const std::string& reason);

  /// Whether the peer has sent anything.
  bool connected() const { return connected_; }
  const std::optional<Ending>& ending() const { return ending_; }
  /// Whether the latest version of some resource was rejected, in either direction.
  bool has_rejections() const { return !rejected_exports_.empty() || !rejected_imports_.empty(); }
  const Exporter& exporter() const { return exporter_; }

 private:
  using ResourceKey = std::pair<ResourceType, std::string>;

  void on_message(std::string_view bytes) override;
  void on_writable() override;
  void on_end(grpc::StatusCode code, std::string_view message) override;
  void on_request(const Request& request);
  void send_resource(Resource resource);
  void schedule_heartbeat();
  void record(std::set<ResourceKey>& rejected, const ResourceKey& id,
              const std::optional<std::string>& error);
  static void forget_withdrawn(std::set<ResourceKey>& rejected, const Resource& list);
  bool can_send() const;
  Duration wall_time() const { return context_.env.clock().wall().time_since_epoch(); }

  const Context& context_;
  const std::string peer_;
  const std::shared_ptr<Channel> channel_;
  Activity& activity_;
  const std::function<void()> wake_;
  const std::unique_ptr<env::Timer> timer_;
  Exporter exporter_;
  std::uint64_t last_nonce_ = 0;
  std::map<std::string, ResourceKey> unacknowledged_;  ///< by nonce
  std::optional<Response> received_;
  bool importing_ = false;
  std::size_t unread_replies_ = 0;
  std::set<ResourceKey> rejected_exports_, rejected_imports_;
  Duration silence_{};
  bool connected_ = false;
  bool terminating_ = false;
  std::optional<Ending> ending_;
};

}  // namespace discovery::peering
