#pragma once

/// \file
/// Where the values of a registry are sent to as they come. A sink that cannot be reached delays nobody: what
/// comes meanwhile is dropped, and counted in the registry as `telemetry.dropped`.

#include <chrono>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/line_writer.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::metrics {

/// One receiver of values. Threads: the loop's. Blocks: never.
class Sink {
 public:
  virtual ~Sink() = default;
  /// Begins to look for the receiver.
  virtual void start() = 0;
  /// Sends values, or drops them.
  virtual void push(std::span<const Event> events) = 0;

  /// Until a receiver that cannot be reached is tried again.
  static constexpr Duration kRetryAfter = std::chrono::seconds(5);
};

/// The counter of values that did not reach the sink `name`.
Series* dropped_series(Registry& registry, const std::string& name);

/// What all kinds of sinks are made of; all that is referred to outlives them.
struct SinkParts {
  env::Env& env;
  Registry& registry;
  std::string name;  ///< "statsd": for the log, and the label of what is dropped
  std::string host;  ///< a name or an IP address
  std::uint16_t port = 0;
  LineWriter writer;
};

/// One that takes datagrams: lines are gathered into packets of at most kMaxPacket bytes.
std::unique_ptr<Sink> make_datagram_sink(SinkParts parts);
/// One that takes a stream of TCP.
std::unique_ptr<Sink> make_stream_sink(SinkParts parts);

inline constexpr std::size_t kMaxPacket = 1400;
/// So many bytes wait for a receiver that reads too slowly; what comes then is dropped.
inline constexpr std::size_t kMaxWaiting = 256U << 10;
/// How long an address of a name counts.
inline constexpr Duration kNameLifetime = std::chrono::minutes(1);

/// Chooses among a receiver's addresses: IPv4 first, where most receivers listen, and the next one after each
/// failed connection. REQUIRES: there is one. Pure.
std::string choose_address(std::vector<std::string> addresses, std::size_t failed_connects);

/// What both kinds do alike: find the receiver's address, complain once, count what is dropped.
class SinkBase : public Sink {
 public:
  explicit SinkBase(SinkParts parts);
  SinkBase(const SinkBase&) = delete;
  SinkBase& operator=(const SinkBase&) = delete;

  void start() override { look_up(); }

 protected:
  /// Finds the address and calls found(), at once where the host is an address; else tries again later.
  void look_up();
  virtual void found(const env::Endpoint& at) = 0;
  /// Something failed: says so unless it has been said, and calls start() again after kRetryAfter.
  void fail(const Status& why);
  /// It works again.
  void recover();
  void drop(std::uint64_t count);
  /// Drops values; those that say how many were dropped do not count, or there would be no end of it.
  void drop(std::span<const Event> events);

  SinkParts parts_;
  std::size_t failed_connects_ = 0;

 private:
  Series* const dropped_;
  const std::unique_ptr<env::Timer> retry_;
  env::BackgroundTask task_{parts_.env, "telemetry", parts_.name};

 protected:
  base::Lifetime lifetime_;
};

}  // namespace discovery::metrics
