#include "lib/sdk/recipes/process_beacon.h"

#include <chrono>
#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/posix_sockets.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::recipes {
namespace {

/// An agent forgets a monitor after a minute, and when it restarts.
constexpr Duration kAnnounceInterval = std::chrono::seconds(5);

Status monitor_status(const Result<http1::ClientResponse>& response) {
  const auto named = [](const Status& failure) {
    return base::reworded(failure, "LeaderOptions::fast_failover: " + failure.message());
  };
  if (!response.ok()) return named(response.status());
  const int status = response->status;
  if (status == 200 && response->body.starts_with("true")) return {};
  if (status == 410) return named({Code::kUnavailable, "the session has ended"});
  if (status < 400 || status == 404 || status == 405 || status == 501)
    return named(
        {Code::kFailedPrecondition, "the agent cannot monitor processes; use discoveryd 0.3 or later"});
  return named(remote::failure_of(*response, false));
}

/// The port allows a second socket, for hold_port(). It is chosen without that option, because the kernel may
/// otherwise hand out the port of another beacon.
Result<std::unique_ptr<env::DatagramSocket>> bind_beacon_port(env::Env& env) {
  auto probe = env.bind({"127.0.0.1", 0}, {});
  if (!probe.ok()) return probe;
  const env::Endpoint unused = (*probe)->local();
  (*probe).reset();
  return env.bind(unused, {.reuse_port = true});
}

}  // namespace

ProcessBeacon::ProcessBeacon(const node::Parts& parts, Session session, std::string token, Report report)
    : parts_(parts),
      session_(std::move(session)),
      token_(std::move(token)),
      report_(std::move(report)),
      timer_(parts.env->make_timer()) {}

ProcessBeacon::~ProcessBeacon() {
  lifetime_.end();
  stop_.request_stop();
}

Result<std::unique_ptr<ProcessBeacon>> ProcessBeacon::start(const node::Parts& parts, const Session& session,
                                                            const std::string& key, const Call& scope,
                                                            Report report) {
  auto socket = bind_beacon_port(*parts.env);
  if (!socket.ok()) return monitor_status(socket.status());
  std::unique_ptr<ProcessBeacon> self(new ProcessBeacon(parts, session, scope.token, std::move(report)));
  self->socket_ = *std::move(socket);
  std::string proof;
  while (proof.size() < 32) proof += std::to_string(parts.env->random().next());
  self->socket_->start([&port = *self->socket_, proof](env::Datagram& query) {
    if (query.bytes == "proof?") port.send(query.peer, proof);
  });
  self->target_ = "/v1/session/monitor/" + base::percent_encode(session.id()) +
                  "?port=" + std::to_string(self->socket_->local().port) + "&proof=" + proof +
                  "&key=" + base::percent_encode(key);
  if (!scope.datacenter.empty()) self->target_ += "&dc=" + base::percent_encode(scope.datacenter);
  self->announce();
  return self;
}

Result<env::UniqueFd> ProcessBeacon::hold_port() const {
  if (dynamic_cast<const env::AsioEnv*>(parts_.env) == nullptr) return env::UniqueFd();
  return env::open_datagram(socket_->local(), {.reuse_port = true});
}

void ProcessBeacon::announce() {
  api::ModeStack::of(parts_).request(
      {.method = "PUT", .target = target_},
      {.token = token_, .timeout = kAnnounceInterval, .stop = stop_.get_token()},
      lifetime_.guard([this](const Result<http1::ClientResponse>& response) {
        timer_->start(kAnnounceInterval, [this] {
          // The request renews the session, which must expire once it is considered lost.
          if (session_.alive()) announce();
        });
        const Status status = monitor_status(response);
        const bool was_healthy = std::exchange(healthy_, status.ok());
        if (!std::exchange(reported_, true) || (was_healthy && !healthy_ && session_.alive()))
          report_(status);
      }));
}

}  // namespace discovery::recipes
