#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/frontend/dns/message.h"
#include "lib/frontend/dns/zone.h"

namespace discovery::dns {

/// Whoever knows the zones that are not ours.
class Recursor {
 public:
  /// The answer's message, with the id of the query.
  using Done = UniqueFunction<void(Result<std::string>)>;

  virtual ~Recursor() = default;

  /// Sends a query on, as it is but for its id, to one of the zone's recursors after another until there is
  /// an answer. Nothing is kept. Errors: kUnavailable (none of them gave one), kResourceExhausted (too much
  /// is under way already). `done` may be called on any thread, also inside this call.
  /// Threads: any. Blocking: never.
  virtual void ask(std::string query, Transport transport, std::shared_ptr<const Zone> zone, Done done) = 0;
};

// --- forwarder ---------------------------------------------------------------------------------------------

/// Forwards queries to other name servers over UDP and TCP, by the rules of RFC 5452: each attempt has an id
/// and, over UDP, a port of its own, and only the answer of the server that was asked, to the question that
/// was asked, counts. One that is neither NOERROR nor NXDOMAIN sends the query on to the next server, and so
/// does silence.
///
/// Threads: any may ask; the work is done on the env's loop. Destroying it drops what is under way: no `done`
/// is called after that. Blocking: never.
class Forwarder final : public Recursor {
 public:
  /// Queries under way; more are refused.
  static constexpr std::size_t kMaxUnderWay = 4096;

  /// `env` outlives it.
  explicit Forwarder(env::Env& env);
  ~Forwarder() override;
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  void ask(std::string query, Transport transport, std::shared_ptr<const Zone> zone, Done done) override;

  /// Each holds a socket. Threads: the loop's.
  std::size_t under_way() const noexcept { return under_way_.size(); }
  /// `has_descriptor` is asked on the loop for each query, which otherwise gets kResourceExhausted.
  void set_budget(std::function<bool()> has_descriptor) { has_descriptor_ = std::move(has_descriptor); }

  struct Counters {
    std::uint64_t asked = 0;     ///< queries that were forwarded
    std::uint64_t attempts = 0;  ///< the servers that they were sent to
    std::uint64_t failed = 0;    ///< queries that nobody answered
    std::uint64_t refused = 0;   ///< by kMaxUnderWay or the budget
  };
  /// Threads: safe; the numbers are each right, if not of one instant.
  Counters counters() const noexcept;

 private:
  class Exchange;
  using Exchanges = std::list<std::unique_ptr<Exchange>>;

  struct Tally {
    std::atomic<std::uint64_t> asked{0}, attempts{0}, failed{0}, refused{0};
  };

  void begin(std::string query, Transport transport, const std::shared_ptr<const Zone>& zone, Done done);

  env::Env& env_;
  base::Lifetime lifetime_;
  std::function<bool()> has_descriptor_;
  Tally tally_;
  Exchanges under_way_;
};

}  // namespace discovery::dns
