#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/backends/dns_driver/dns_answers.h"
#include "lib/backends/driver/driver.h"
#include "lib/net/dial/dial.h"

namespace discovery::backends {

/// One question to the name servers in turn: over UDP, and over TCP if the response may be incomplete.
/// Destroying it cancels it.
class DnsExchange {
 public:
  /// `done` gets a response with NOERROR or NXDOMAIN, from the loop, and may destroy this. kUnavailable: no
  /// server responded. kFailedPrecondition: one responded with an error. REQUIRES: there is a
  /// server.
  DnsExchange(env::Env& env, health::Dialer& dialer, std::vector<HostPort> servers,
              dns::QuestionEntry question, Callback<dns::Message> done);

  /// The server that was asked last.
  std::size_t server_index() const noexcept { return attempts_ % servers_.size(); }

 private:
  void begin_attempt();
  void send_datagram(const std::string& address);
  void on_datagram(const std::string& bytes);
  void connect();
  void read_stream();
  void on_response(dns::Message response);
  void fail_attempt(Code code, const std::string& problem);
  /// Runs `next` after the running callback, whose socket it may close.
  void then(UniqueFunction<void()> next) { timer_->start({}, std::move(next)); }

  env::Env& env_;
  health::Dialer& dialer_;
  const std::vector<HostPort> servers_;
  const dns::QuestionEntry question_;
  Callback<dns::Message> done_;
  std::size_t attempts_ = 0;
  std::uint16_t id_ = 0;
  bool edns_ = true;
  Status failure_;
  env::Endpoint server_;
  std::optional<dns::Message> large_;  // a response over UDP that is used if TCP fails
  std::string out_, in_;
  std::array<char, 4096> buffer_{};
  std::unique_ptr<health::Dialer::Attempt> dialing_;
  std::unique_ptr<env::DatagramSocket> socket_;
  std::unique_ptr<env::Stream> stream_;
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::backends
