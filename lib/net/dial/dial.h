#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::health {

/// How many of a host's addresses are outside a Dialer's networks.
enum class Refused : std::uint8_t { kNone, kSome, kAll };

/// Moves one of a name's addresses to the front, or to the back.
struct Preference {
  std::string address{};
  bool is_avoided = false;
};

/// Connects to hosts by name or address, for all checks of one agent. The addresses of a name are kept for
/// kNameLifetime, so that many checks of one host cost one lookup.
///
/// Threads: one, the loop's. Blocks: never.
class Dialer {
 public:
  using Done = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)>;
  using Addresses = std::vector<std::string>;
  using Found = UniqueFunction<void(const Result<Addresses>&)>;
  /// An attempt under way. Destroying it cancels it: its callback then never runs.
  class Attempt {
   public:
    virtual ~Attempt() = default;
  };

  static constexpr Duration kNameLifetime = std::chrono::seconds(1);
  static constexpr std::size_t kMaxNames = 4096;

  using Networks = std::optional<std::vector<base::Cidr>>;

  /// With `allowed`, only addresses in those networks are found and dialed, and no Unix sockets.
  explicit Dialer(env::Env& env, Networks allowed = {}) : env_(env), allowed_(std::move(allowed)) {}
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  /// Tries the addresses of `host` one after another, all within `timeout`. Errors are kUnavailable and
  /// kDeadlineExceeded, with the text that Go has for them ("dial tcp 127.0.0.1:1: connect: connection
  /// refused"). For `refused`, see find().
  [[nodiscard]] std::unique_ptr<Attempt> dial(const std::string& host, std::uint16_t port, Duration timeout,
                                              Done done, Refused* refused = nullptr,
                                              Preference preference = {});

  /// Finds the addresses of `host`, at least one. What needs no lookup is handed to `found` inside this call,
  /// which returns null then. Errors have the texts of Go ("lookup db: no such host").
  /// `*refused`, which outlives the attempt, is raised before `found` is called, and never lowered.
  [[nodiscard]] std::unique_ptr<Attempt> find(const std::string& host, Duration timeout, Found found,
                                              Refused* refused = nullptr);

 private:
  class Dialing;
  class Finding;
  struct Lookup {
    Result<Addresses> addresses = Addresses{};
    Refused refused = Refused::kNone;
  };
  using Waiter = UniqueFunction<void(const Lookup&)>;
  struct Name {
    Lookup latest;
    Duration until{};  // when the addresses are too old; zero while they are looked up
    std::vector<Waiter> waiting;
  };

  static void deliver(const Lookup& lookup, Found found, Refused* refused);
  Lookup keep_allowed(const std::string& host, Result<Addresses> addresses) const;
  void look_up(const std::string& host);

  env::Env& env_;
  const Networks allowed_;
  std::map<std::string, Name, std::less<>> names_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::health
