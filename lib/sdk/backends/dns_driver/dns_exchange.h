#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/net/dial/dial.h"
#include "lib/sdk/backends/dns_driver/dns_answers.h"
#include "lib/sdk/backends/driver/address_rotation.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {

/// What the queries of one agent share. Threads: the loop's.
struct NameServers {
  /// Reads resolv.conf. Call it before each lookup. Blocks on the disk.
  void configure();

  env::Env& env;
  const std::vector<HostPort> given;  ///< empty: those of resolv.conf
  health::Dialer dialer{env};
  AddressRotation addresses{};  ///< of servers that are given by name
  ResolverConfig config{};
  std::size_t preferred = 0;  ///< the server that answered last
  std::size_t rotations = 0;
};

/// One question to the name servers in turn: over UDP, and over TCP if the response may be incomplete. It
/// follows aliases that a response leaves unresolved. Destroying it cancels it.
class DnsExchange {
 public:
  struct Answer {
    RecordSet set;
    std::vector<dns::Record> additional;
  };

  /// `done` is called from the loop, and may destroy this. kUnavailable: no server responded.
  /// kFailedPrecondition: one responded with an error. `shared` outlives it.
  DnsExchange(NameServers& shared, dns::QuestionEntry question, Callback<Answer> done);

 private:
  std::size_t server_index() const noexcept { return (first_server_ + attempts_) % servers_.size(); }
  void begin_query();
  void begin_attempt();
  void send_datagram();
  void on_datagram(const std::string& bytes, bool is_late);
  void connect();
  void read_stream();
  void on_response(dns::Message response);
  void on_answer(dns::Message response);
  void fail_attempt(Code code, const std::string& problem);
  /// Runs `next` after the running callback, whose socket it may close.
  void then(UniqueFunction<void()> next) { timer_->start({}, std::move(next)); }

  NameServers& shared_;
  const Duration timeout_;
  std::vector<HostPort> servers_;
  dns::QuestionEntry question_;
  Callback<Answer> done_;
  std::size_t first_server_ = 0;
  std::size_t addresses_ = 1;  // the most that a server's name has had
  int aliases_ = 0;
  std::uint32_t alias_ttl_ = UINT32_MAX;
  bool has_answer_ = false;
  std::size_t attempts_ = 0;
  std::uint16_t id_ = 0;
  bool edns_ = true;
  Status failure_;
  env::Endpoint server_;
  std::optional<dns::Message> large_;  // a response over UDP that is used if TCP fails
  std::string out_, in_;
  std::array<char, 4096> buffer_{};
  std::unique_ptr<health::Dialer::Attempt> dialing_;
  std::vector<std::unique_ptr<env::DatagramSocket>> sockets_;  // of all attempts, for late responses
  std::unique_ptr<env::Stream> stream_;
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::backends
