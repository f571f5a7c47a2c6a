#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/net/dial/opening.h"
#include "lib/net/grpc/client_protocol.h"
#include "lib/sdk/backends/driver/driver.h"
#include "lib/sdk/backends/etcd/cluster.h"
#include "lib/sdk/backends/etcd/streams.h"
#include "lib/sdk/backends/etcd/watch_audit.h"

namespace discovery::backends::etcd {

enum class Work : std::uint8_t {
  kChange,  ///< a stopping agent waits for it
  kRead,
  kRenewal,  ///< overtakes the others; its timeout makes the client leave a silent member
};

/// What a request is for, and how long it may take.
struct Purpose {
  std::string what{};  ///< for errors: "reading app/key"
  Duration timeout{};  ///< 0: the default
  std::stop_token stop{};
  Work work = Work::kChange;
  bool needs_leader = true;  ///< a member without one refuses at once
};

/// Calls an etcd cluster over one HTTP/2 connection, and moves to the next address when that one fails,
/// stalls or has no leader. Requests that were sent keep their connection until they end; those beyond the
/// stream limit wait here. Callbacks come from the loop, and are dropped with the client. A write that may
/// have reached a member fails with kUnknownOutcome, and is never repeated.
class Client {
 public:
  /// What happens to a write when its member stalls. Callers that reconcile need not wait for its timeout.
  enum class StalledWrites : std::uint8_t { kAwait, kFail };

  /// The references outlive it.
  Client(const Host& host, Cluster& cluster, StalledWrites stalled_writes);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// \name The views in a response are valid during its callback
  /// @{
  void range(const RangeRequest& request, Purpose purpose, Callback<RangeResponse> done);
  void txn(const TxnRequest& request, bool writes, Purpose purpose, Callback<TxnResponse> done);
  /// @}
  void grant(std::chrono::seconds ttl, Purpose purpose, Callback<LeaseId> done);
  /// kNotFound: the lease has expired.
  void keep_alive(LeaseId lease, Purpose purpose, Callback<Unit> done);
  /// Succeeds also if the lease is gone.
  void revoke(LeaseId lease, Callback<Unit> done);
  /// A linearizable read.
  void confirm_quorum(Purpose purpose, Callback<Unit> done);

  /// Call it right after a response; null if the connection has ended since. The watch ends with
  /// kDeadlineExceeded if the member stalls, and with kUnavailable if it misses a change.
  FollowerPtr watch(WatchPosition from, OnWatch on_watch);

  WallTime last_contact() const noexcept { return heard_wall_; }
  /// The IP address of the current or last member; empty before the first connection.
  const std::string& member_address() const noexcept { return member_address_; }
  env::Env& env() const noexcept { return host_.env; }
  const std::shared_ptr<Observer>& observer() const noexcept { return host_.options.observer; }

 private:
  struct Pending;
  using PendingPtr = std::shared_ptr<Pending>;
  struct Link;
  using LinkPtr = std::shared_ptr<Link>;

  void call(std::string_view method, std::string message, bool repeatable, Purpose purpose,
            Callback<std::string_view> done);
  void enqueue(const PendingPtr& call);
  void send_queued();
  bool has_room(const Pending& call) const;
  void send(const PendingPtr& call);
  void arm(const PendingPtr& call);
  void on_timer(const PendingPtr& call);
  void on_timeout(const PendingPtr& call);
  void on_message(const PendingPtr& call, std::string_view message);
  void on_failure(const PendingPtr& call, const Failure& failure);
  void retry(const PendingPtr& call, const Status& cause);
  void finish(const PendingPtr& call, const Result<std::string_view>& result);

  void connect();
  void dial(const Result<health::Dialer::Addresses>& addresses);
  void on_connected(Result<std::unique_ptr<env::Stream>> stream);
  void begin_greeting();
  void greet();
  void on_greeting_failed(bool was_login, const Failure& failure);
  void on_ready();
  /// If `link` is the current one, ends its watches and sends further requests to the next address.
  void leave(LinkPtr link, const Status& cause);
  Status check_cluster(const Link& link, std::string_view message);
  void check_history(Index current, Index watched);
  void pulse();
  void probe();

  http2::Request request_for(std::string_view method, std::string_view message, bool needs_leader) const;
  void note_contact(Link& link);
  std::size_t address_count() const { return cluster_.members.size() * cluster_.addresses_per_member; }
  Duration now() const { return host_.env.clock().monotonic(); }

  const Host& host_;
  Cluster& cluster_;
  const StalledWrites stalled_writes_;
  health::Dialer dialer_;
  std::optional<std::size_t> next_member_;  // after a failure
  std::string member_address_;
  WallTime heard_wall_{};
  base::RetryState causes_;  // of failed connections
  std::string token_;        // outlives its connection, because a login needs a leader
  bool needs_login_ = true;
  std::uint64_t logins_ = 0;
  std::uint64_t watch_login_ = 0;    // whose token the watch stream has
  std::uint64_t watch_cluster_ = 0;  // the ID of the cluster that the watches began with
  bool probing_ = false;
  LinkPtr link_;
  WatchStream watches_;
  WatchAudit audit_;
  std::uint64_t last_call_ = 0;
  std::map<std::uint64_t, PendingPtr> calls_;
  std::map<std::pair<bool, std::uint64_t>, PendingPtr> queued_;  // renewals first, then by age
  const std::unique_ptr<env::Timer> setup_timer_;
  const std::unique_ptr<env::Timer> pulse_timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
