#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/accept_gate.h"
#include "lib/foundation/env/env.h"

namespace discovery::rpc {

/// What a connection to a server's port begins with: one byte that says what is spoken behind it.
enum class Protocol : std::uint8_t {
  kCalls = 0,      ///< Service::accept()
  kRaft = 1,       ///< raft::TcpTransport::accept()
  kTls = 3,        ///< TLS, and within it another of these bytes
  kManyCalls = 4,  ///< Service::accept_multiplexed()
  kSnapshot = 5,
  kEnrolment = 7,  ///< TLS without the caller's certificate, and within it one call (enrolment.h)
  kGrpc = 8,
};

/// The one port of a server: takes connections, and hands each to who is there for its kind.
///
/// Threads: the loop's. Blocks: never.
class Port {
 public:
  struct Limits {
    std::size_t max_connections = 16'384;           ///< at a time; see make_room()
    std::size_t max_per_address = 100;              ///< see make_room_at(); 0: any number
    Duration first_byte = std::chrono::seconds(5);  ///< until then a connection has to say what it is
  };
  using Take = std::function<void(std::unique_ptr<env::Stream>)>;

  Port(env::Env& env, const Limits& limits);
  ~Port();
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  /// Hands connections of a kind, behind their first byte, to `take`. Those of other kinds are closed.
  void serve(Protocol protocol, Take take);
  /// Who comes in, and how. It outlives the port.
  class Guard {
   public:
    /// Begins TLS, and calls `secured` unless that fails.
    virtual void secure(std::unique_ptr<env::Stream> stream, Protocol protocol, Take secured) = 0;
    /// Whether a connection may speak a protocol.
    virtual bool admits(const env::Stream& stream, Protocol protocol, bool secured) = 0;

   protected:
    ~Guard() = default;
  };
  /// Without one everybody does, in the clear.
  void set_guard(Guard& guard) noexcept { guard_ = &guard; }

  /// Tells callers apart. A connection is then expendable, unless it has carried a token that is still valid,
  /// or comes from a known server. At a limit, the expendable one that has been quiet for longest gives way.
  struct Ranking {
    std::function<bool(const std::string& token)> is_valid{};
    std::function<bool(const std::string& address)> is_server{};  ///< these are always admitted
  };
  /// Before listen().
  void set_ranking(Ranking ranking) { ranking_ = std::move(ranking); }
  /// `has_descriptor` is asked for each new connection. It may call push_out().
  void set_budget(std::function<bool()> has_descriptor, env::AcceptGate gate = {});
  /// A call has arrived on the connection `from`. Returns whether its token ranks as valid.
  bool present_token(const env::Endpoint& from, const std::string& token);
  /// How many connections push_out() may close.
  std::size_t expendable();
  /// Closes an expendable connection. False if there is none.
  bool push_out();

  /// Errors: as env::Env::listen().
  Status listen(const env::Endpoint& at);
  /// Where it listens. REQUIRES: listen() was ok.
  const env::Endpoint& local() const { return listener_->local(); }
  /// Takes a connection that has come in another way, as if it had come here.
  void accept(std::unique_ptr<env::Stream> stream);

  /// How many connections there are, handed over or not.
  std::size_t connections() const noexcept;
  /// How many were closed since there were too many, since the start.
  std::uint64_t refused() const noexcept { return refused_; }

 private:
  class Counted;
  struct Waiting;
  struct Table;

  /// For an address that has `own` connections, closes an expendable one. Without a ranking, closes the
  /// latest of the address that has most, if that is more than an agent needs.
  bool make_room(std::size_t own);
  /// Closes an expendable connection from `address`. False if there is none.
  bool make_room_at(const std::string& address);
  std::size_t count_at(const std::string& address) const;
  bool is_server(const std::string& address) const {
    return ranking_.is_server && ranking_.is_server(address);
  }
  Counted* find(const env::Endpoint& remote) const;
  void recheck_tokens();
  void protect_if_server(const env::Endpoint& from, Protocol protocol);
  void await_first_byte(std::unique_ptr<env::Stream> stream, bool secured);
  void hand_over(std::uint64_t number, const Result<std::size_t>& size);

  env::Env& env_;
  const Limits limits_;
  Guard* guard_ = nullptr;
  base::Lifetime lifetime_;
  std::map<Protocol, Take> takers_;
  std::uint64_t last_number_ = 0;
  std::uint64_t refused_ = 0;
  Ranking ranking_;
  std::function<bool()> has_descriptor_;
  env::AcceptGate gate_;
  Duration recheck_at_{};
  const std::shared_ptr<Table> table_;                         ///< connections may outlive the port
  std::map<std::uint64_t, std::unique_ptr<Waiting>> waiting_;  ///< for their first byte
  std::unique_ptr<env::Listener> listener_;
};

}  // namespace discovery::rpc
