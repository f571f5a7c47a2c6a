#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <discovery/observer.h>
#include <discovery/types.h>

#include "lib/foundation/base/retry.h"
#include "lib/net/tls/connection.h"

namespace discovery::remote {

/// What bounds the traffic with a remote agent; a call over a limit gets kResourceExhausted.
struct Limits {
  std::size_t max_connections = 8;  ///< for each kind of Traffic
  std::size_t max_calls = 512;      ///< of Traffic::kProgram in flight, if the agent can take so many
  /// Blocking queries that wait at a time, each on a connection of its own. If there are more, they take
  /// turns of kTurn, the longest waiting first.
  std::size_t max_waiting = 64;
  std::size_t max_queued = 16384;                        ///< requests that wait for a connection
  std::size_t max_answer_bytes = std::size_t{64} << 20;  ///< of one answer's body
  std::size_t max_cached_answers = 256;                  ///< files below cache_dir
  std::size_t max_cached_bytes = std::size_t{4} << 20;   ///< of one of them; a longer answer is not kept
  std::size_t max_txn_operations = 128;                  ///< as Consul's servers have it
  Duration connect_timeout = std::chrono::seconds(5);    ///< for one address, TLS included
  Duration call_timeout = std::chrono::seconds(30);      ///< where Call::timeout is 0
  Duration wait = std::chrono::minutes(5);               ///< of the blocking query behind a watch
  Duration poll = std::chrono::seconds(10);  ///< what cannot be waited for is asked again after this
  /// When nothing was heard for so long while something is watched, the agent is asked for a sign of life. It
  /// has pulse_timeout to give it.
  Duration pulse = std::chrono::seconds(10);
  Duration pulse_timeout = std::chrono::seconds(5);
  Duration min_retry = base::kRetryBackoff.first;    ///< after a failure; doubled with each further one
  Duration max_retry = 2 * base::kRetryBackoff.max;  ///< a program can have thousands of watches
  Duration grace =
      std::chrono::seconds(1);  ///< so long a first answer is waited for before an old one is shown

  static constexpr Duration kTurn = std::chrono::seconds(2);
};

/// How long a blocking query waits at an agent of Consul's kind
/// (https://developer.hashicorp.com/consul/api-docs/features/blocking).
inline constexpr Duration kDefaultWait = std::chrono::minutes(5);
inline constexpr Duration kMaxWait = std::chrono::minutes(10);

/// When the answer to one that waits for `wait` is overdue: an agent adds up to a sixteenth.
constexpr Duration patience(Duration wait) { return wait + wait / 16 + std::chrono::seconds(10); }

/// Which agent is asked, and how.
struct Options {
  /// "http://host:port", "https://host:port" or "unix:///path", perhaps with a path below which the API lies.
  /// The first that can be reached is asked until it cannot be.
  std::vector<std::string> urls{"http://127.0.0.1:8500"};
  std::string token{};       ///< where Call::token is empty
  std::string datacenter{};  ///< where Call::datacenter is empty; empty: the agent's own
  bool use_stream = true;    ///< whether watches share one stream if the agent offers it
  tls::Context::Options tls{};
  std::string tls_server_name{};  ///< whose certificate an https server must show; empty: that of its host
  /// Where the latest answers are kept for the time after a restart; empty: nowhere. One process at a time
  /// may use a directory.
  std::string cache_dir{};
  Limits limits{};
  std::shared_ptr<Observer> observer{};  ///< called on the loop, so it must not block
};

}  // namespace discovery::remote
