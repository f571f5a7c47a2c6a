#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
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
    std::size_t max_per_address = 100;              ///< a further one is closed; 0: any number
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
  /// Errors: as env::Env::listen().
  Status listen(const env::Endpoint& at);
  /// Where it listens. REQUIRES: listen() was ok.
  const env::Endpoint& local() const { return listener_->local(); }
  /// Takes a connection that has come in another way, as if it had come here.
  void accept(std::unique_ptr<env::Stream> stream);

  /// How many connections there are, handed over or not.
  std::size_t connections() const noexcept { return *counted_; }
  /// How many were closed since there were too many, since the start.
  std::uint64_t refused() const noexcept { return refused_; }

 private:
  class Counted;
  struct Waiting;
  using Counts = std::map<std::string, std::list<Counted*>>;  ///< the oldest first

  /// For an address that has `own` connections, closes the latest of the address that has most, if that is
  /// more than an agent needs.
  bool make_room(std::size_t own);
  void await_first_byte(std::unique_ptr<env::Stream> stream, bool secured);
  void hand_over(std::uint64_t number, const Result<std::size_t>& size);

  env::Env& env_;
  const Limits limits_;
  Guard* guard_ = nullptr;
  base::Lifetime lifetime_;
  std::map<Protocol, Take> takers_;
  std::uint64_t last_number_ = 0;
  std::uint64_t refused_ = 0;
  const std::shared_ptr<std::size_t> counted_ = std::make_shared<std::size_t>();
  const std::shared_ptr<Counts> by_address_ = std::make_shared<Counts>();
  std::map<std::uint64_t, std::unique_ptr<Waiting>> waiting_;  ///< for their first byte
  std::unique_ptr<env::Listener> listener_;
};

}  // namespace discovery::rpc
