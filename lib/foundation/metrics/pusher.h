#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::metrics {

/// Writes values as lines in the forms of statsd
/// (https://github.com/statsd/statsd/blob/master/docs/metric_types.md), which is also statsite's, and of
/// DogStatsD (https://docs.datadoghq.com/developers/dogstatsd/datagram_shell), as Consul does:
/// "consul.box.runtime.alloc_bytes:12.000000|g", counters "|c", measurements "|ms". Where there are no tags
/// the values of labels are at the end of the name; where there are, the host's name is no part of the name.
/// Threads: one at a time. Pure.
class LineWriter {
 public:
  enum class Dialect : std::uint8_t { kStatsd, kDogstatsd };
  struct Options {
    Dialect dialect = Dialect::kStatsd;
    std::string prefix = "consul";
    std::string host_name{};          ///< part of gauges' names; empty: it is not
    std::vector<std::string> tags{};  ///< of all lines, if the dialect has any
  };

  explicit LineWriter(Options options) : options_(std::move(options)) {}

  /// Appends a line with its end; nothing for a value that is no finite number.
  void append(std::string& out, const Series& series, double value);

 private:
  /// What is the same in all lines of a series.
  struct Frame {
    std::string before, after;
  };
  const Frame& frame_of(const Series& series);
  Frame make_frame(const Series& series) const;

  Options options_;
  std::unordered_map<const Series*, Frame> frames_;  // as many as the registry has series
};

// --- sink --------------------------------------------------------------------------------------------------
// Where the values of a registry are sent to as they come. A sink that cannot be reached delays nobody: what
// comes meanwhile is dropped, and counted in the registry as `telemetry.dropped`.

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
  bool complained_ = false;

 protected:
  base::Lifetime lifetime_;
};

// --- pusher ------------------------------------------------------------------------------------------------

/// Sends the values of a registry to other programs as they come
/// (https://developer.hashicorp.com/consul/docs/agent/telemetry).
/// Threads: the loop's. Blocks: never. Env and registry outlive it; there is at most one for a registry.
class Pusher {
 public:
  struct Target {
    std::string host;  ///< a name or an IP address
    std::uint16_t port = 0;
  };
  struct Options {
    std::optional<Target> statsd{};          ///< over UDP
    std::optional<Target> statsite{};        ///< over TCP
    std::optional<Target> dogstatsd{};       ///< over UDP, with tags
    std::vector<std::string> global_tags{};  ///< of all that goes to `dogstatsd`
    bool wanted() const { return statsd || statsite || dogstatsd; }
  };

  Pusher(env::Env& env, Registry& registry, const Options& options);
  /// What has come since the last time still goes out where that needs no waiting.
  ~Pusher();
  Pusher(const Pusher&) = delete;
  Pusher& operator=(const Pusher&) = delete;

  /// Begins. Values that were set before are not sent.
  void start();

  static constexpr Duration kInterval = std::chrono::milliseconds(100);

 private:
  void arm();
  void flush();

  Registry& registry_;
  std::vector<std::unique_ptr<Sink>> sinks_;
  std::vector<Event> events_;
  Series* const overrun_;  // values that came too fast to be kept for anybody
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::metrics
