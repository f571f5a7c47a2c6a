#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "lib/backends/driver/driver.h"
#include "lib/backends/etcd/messages.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/net/dial/opening.h"
#include "lib/net/grpc/client_protocol.h"

namespace discovery::backends::etcd {

struct Credentials {
  std::shared_ptr<const tls::Context> tls{};  ///< null: plain text
  std::string server_name{};
  std::string user{};
  std::string password{};
};

/// What a request is for, and how long it may take.
struct Purpose {
  std::string what{};  ///< for errors: "reading app/key"
  Duration timeout{};  ///< 0: the default
  std::stop_token stop{};
};

/// Calls an etcd cluster over one HTTP/2 connection, and moves to the next member when that one fails, stalls
/// or has no leader. Callbacks come from the loop, and are dropped with the client. A write that may have
/// reached a member fails with kUnknownOutcome, and is never repeated.
class Client {
 public:
  /// `probe_key` is read to see whether the member is in contact with a quorum. `reload_credentials` is
  /// called after they were refused. `host` outlives it.
  Client(const Host& host, std::vector<HostPort> members, Credentials credentials,
         std::function<void()> reload_credentials, std::string probe_key);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// For later connections and logins.
  void set_credentials(Credentials credentials) { credentials_ = std::move(credentials); }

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

  /// Receives the responses of a watch, and at last the cause of its end: kDeadlineExceeded if the member has
  /// stalled. It may destroy the stream.
  using OnWatch = std::function<void(const Result<WatchResponse>&)>;
  /// Call it right after a response, while the connection is known to work.
  FollowerPtr watch(const KeySpan& span, Index from_revision, OnWatch on_watch);

  WallTime last_contact() const noexcept { return heard_wall_; }
  /// The IP address of the current or last member; empty before the first connection.
  const std::string& member_address() const noexcept { return member_address_; }
  env::Env& env() const noexcept { return host_.env; }

 private:
  struct Pending;
  using PendingPtr = std::shared_ptr<Pending>;
  class WatchStream;
  class WatchHandle;
  struct Link {
    /// The connection may still have events for them, ahead of the response to any later request.
    std::vector<std::shared_ptr<WatchStream>> cancelled;
    std::unique_ptr<http2::ClientConnection> connection;
    std::string token;
    bool ready = false;  // authenticated
  };
  using LinkPtr = std::shared_ptr<Link>;

  void call(const char* method, std::string message, bool repeatable, Purpose purpose,
            Callback<std::string_view> done);
  void dispatch(const PendingPtr& call);
  void send(const PendingPtr& call);
  void arm(const PendingPtr& call);
  void on_timer(const PendingPtr& call);
  void on_response(const PendingPtr& call, const LinkPtr& link, const Result<http2::Response>& response);
  void retry(const PendingPtr& call, const Status& cause);
  void finish(const PendingPtr& call, const Result<std::string_view>& result);

  void connect();
  void on_connected(Result<std::unique_ptr<env::Stream>> stream);
  void authenticate();
  void on_authenticated(const Result<http2::Response>& response);
  void on_ready();
  void on_setup_failed(const Status& cause);
  /// Ends the connection's calls with `cause`, and turns to the next member.
  void abandon(const Status& cause);
  void pulse();

  http2::Request request_for(const char* method, std::string_view message) const;
  void note_contact();
  Duration now() const { return host_.env.clock().monotonic(); }

  const Host& host_;
  const std::vector<HostPort> members_;
  const std::string probe_key_;
  Credentials credentials_;
  const std::function<void()> reload_credentials_;
  health::Dialer dialer_;
  std::size_t member_ = 0;
  std::string member_address_;
  Duration heard_at_{};
  WallTime heard_wall_{};
  std::size_t watches_ = 0;
  std::set<PendingPtr> calls_;
  std::vector<PendingPtr> waiting_;  // for a connection
  bool setting_up_ = false;
  std::optional<health::Opening> opening_;
  LinkPtr link_;
  std::vector<LinkPtr> retired_;  // until they have delivered their failures
  const std::unique_ptr<env::Timer> setup_timer_;
  const std::unique_ptr<env::Timer> pulse_timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
