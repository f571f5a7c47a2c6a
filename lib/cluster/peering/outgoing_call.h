#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/peering/channel.h"
#include "lib/model/mesh/peering.h"
#include "lib/net/dial/opening.h"

namespace discovery::peering {

/// A call to one of a peer's servers, on a connection of its own. It ends with kUnavailable if that cannot be
/// made or if the first response is late. Its handler must not destroy it. Threads: the loop's.
class OutgoingCall final : public Channel, private grpc::ClientHandler {
 public:
  static constexpr Duration kConnectTimeout = std::chrono::seconds(3);
  static constexpr Duration kResponseTimeout = std::chrono::seconds(10);

  OutgoingCall(env::Env& env, const model::Peering& peering, std::string address, std::string_view method);

  void send(std::string_view message) override;
  void finish_sending() override;
  bool writable() const override { return call_ && call_->writable(); }
  void set_paused(bool paused) override;
  void close(grpc::StatusCode code, std::string_view reason) override;

 private:
  Status connect(const model::Peering& peering, std::string_view method);
  void fail_in(Duration delay, std::string reason);
  void on_message(std::string_view message) override;
  void on_writable() override;
  void on_end(grpc::StatusCode code, std::string_view message) override;

  env::Env& env_;
  const std::string address_;
  health::Dialer dialer_{env_};
  const std::unique_ptr<env::Timer> timeout_ = env_.make_timer();
  std::unique_ptr<health::Opening> opening_;
  std::vector<std::string> unsent_;  ///< until it is connected
  bool sent_all_ = false;
  std::unique_ptr<grpc::ClientCall> call_;
};

}  // namespace discovery::peering
