#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/foundation/base/lifetime.h"
#include "lib/frontend/xds/ads_state.h"
#include "lib/frontend/xds/containment.h"
#include "lib/frontend/xds/proxy_resources.h"
#include "lib/frontend/xds/service.h"
#include "lib/model/permission_watch.h"

namespace discovery::xds {

/// Why a part of a proxy's configuration is not in effect.
enum Cause : std::uint8_t { kBadSetting, kRejected, kDenied, kUnreadable };
inline constexpr std::array<std::string_view, 4> kCauseNames = {"setting", "rejected", "denied",
                                                                "unreadable"};

/// What the streams of a service share.
struct StreamContext : Service::Parts {
  explicit StreamContext(const Service::Parts& parts) : Service::Parts(parts) {}

  env::Loops only_main{env, 1};
  env::Dealer builders{loops != nullptr ? *loops : only_main};
  ResourceCache cache;
  std::uint32_t streams = 0, streams_with_token = 0;
  std::array<std::uint32_t, kCauseNames.size()> degraded{};  ///< streams, by cause
};

/// Drives an AdsState from a call and from snapshots. The token is checked before anything is sent, and
/// whenever its permissions change. A client that loses them loses its listeners too, since it would miss
/// later intentions. A subclass says where the snapshots come from. Threads: the loop's.
class Stream : public grpc::CallHandler {
 public:
  ~Stream() override;

  void on_message(std::string_view message) final;
  void on_half_close() final;
  void on_writable() final { check_token(); }

 protected:
  Stream(StreamContext& context, grpc::ServerCall& call, Protocol protocol);

  /// The first node. This and on_request() may call close().
  virtual void on_node(const Node& node) = 0;
  virtual void on_request(const Request& /*request*/) {}
  /// The node is known and the token valid, so snapshots may be requested. Called after every check.
  virtual void watch() = 0;
  /// Called whenever it changes.
  virtual void report(const proxycfg::Outcome& /*outcome*/) {}
  virtual std::size_t watch_bytes() const { return 0; }

  /// Requires service:write from now on, and discards the resources of a previous service.
  void require_service(const std::string& service);
  void set_snapshot(const proxycfg::SnapshotPtr& snapshot);
  /// Does nothing if the stream has a token. REQUIRES: no check is under way.
  void offer_token(std::string_view token);
  /// Then sends what is due.
  void check_token();
  void close(grpc::StatusCode code, std::string_view message);
  void log(Level level, std::string_view what, std::string_view cause) const;

  StreamContext& context() const { return context_; }
  const std::string& token() const { return token_; }
  const std::string& node_id() const { return *node_id_; }

 private:
  void fail(const Status& status);
  void read_node(std::string_view message);
  void on_identity(const Result<model::Answer>& answer);
  void record(const Status& result) const;
  void on_denial(const Status& denial);
  void schedule_check(Duration delay);
  void schedule_retry();
  void limit_warming();
  void build_resources();
  void send_due(const ResourceSet& resources);
  void report_outcome();
  void set_causes(const std::array<bool, kCauseNames.size()>& causes);

  StreamContext& context_;
  grpc::ServerCall& call_;
  const Protocol protocol_;
  const std::unique_ptr<AdsState> state_;
  std::string token_;
  std::optional<std::string> node_id_, service_;
  proxycfg::SnapshotPtr snapshot_;  ///< not yet applied
  ProxyResources resources_;
  std::optional<base::Lifetime> building_;  ///< resetting it discards the running build
  Containment containment_;
  proxycfg::Outcome reported_;
  std::array<bool, kCauseNames.size()> causes_{};
  std::optional<model::PermissionWatch> permissions_;
  std::optional<Duration> denied_at_;
  bool recorded_ = false;  ///< the audit log has the start of this stream
  bool asked_ = false;     ///< a request has arrived
  bool retry_due_ = false;
  std::uint64_t retries_ = 0;
  std::unique_ptr<env::Timer> retry_timer_;
  std::unique_ptr<env::Timer> warming_timer_;  ///< while the listeners wait for clusters
  bool warming_overdue_ = false;
  std::optional<Duration> opened_at_;  ///< until the first resources are built
  bool checking_ = false, closed_ = false;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

/// Delta ADS for the registered proxy whose service ID is the node's ID.
std::unique_ptr<grpc::CallHandler> serve_proxy(StreamContext& context, grpc::ServerCall& call);
/// State-of-the-world ADS for a gRPC client. The listeners that it requests are the services that it dials.
std::unique_ptr<grpc::CallHandler> serve_grpc_client(StreamContext& context, grpc::ServerCall& call);

}  // namespace discovery::xds
