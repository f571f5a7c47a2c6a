#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/rpc/yamux.h"
#include "lib/foundation/env/env.h"

namespace discovery::rpc {

/// Bytes that several hold together, and how many they may.
class Ledger {
 public:
  explicit Ledger(std::size_t limit) : limit_(limit) {}

  /// False: it is too much. It counts all the same.
  bool add(std::size_t bytes) noexcept { return (bytes_ += bytes) <= limit_; }
  void remove(std::size_t bytes) noexcept { bytes_ -= bytes; }
  std::size_t bytes() const noexcept { return bytes_; }

 private:
  const std::size_t limit_;
  std::size_t bytes_ = 0;
};

/// Streams on a connection: a Yamux with a socket and a clock. A side that has long been silent is asked for
/// a sign of life.
///
/// Threads: the loop's. Blocks: never. It may be destroyed at any time, also by its own callbacks; streams
/// may outlive it, and are broken then.
class Mux {
 public:
  struct Options {
    Yamux::Side side = Yamux::Side::kDialler;
    std::string greeting{};            ///< what goes before the first frame
    std::size_t max_streams = 16'384;  ///< that the other side may have open
    /// What has come and nobody has read, of all connections that share it; who goes over it is cut off.
    std::shared_ptr<Ledger> unread{};
    Duration ping_interval = std::chrono::seconds(30);
    Duration ping_timeout = std::chrono::seconds(10);
    /// An early warning that leaves the connection open. If set, the other side is also pinged after
    /// `probe_interval` of silence, and this is called after each further `probe_timeout` of it.
    std::function<void()> on_silence{};
    Duration probe_interval = std::chrono::seconds(3);
    Duration probe_timeout = std::chrono::seconds(2);
  };
  using Accepted = UniqueFunction<void(std::unique_ptr<env::Stream>)>;
  using Ended = UniqueFunction<void(const Status&)>;

  /// `accepted` gets what the other side opens; `ended` is called once if the connection breaks.
  Mux(env::Env& env, std::unique_ptr<env::Stream> connection, const Options& options, Accepted accepted,
      Ended ended);
  ~Mux();
  Mux(const Mux&) = delete;
  Mux& operator=(const Mux&) = delete;

  /// A stream on which something should be sent at once. Null when the connection is over, or has had as many
  /// as it can.
  std::unique_ptr<env::Stream> open();
  /// How many streams are open.
  std::size_t streams() const noexcept;

 private:
  class Impl;
  class Stream;
  std::shared_ptr<Impl> impl_;
};

}  // namespace discovery::rpc
