#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/sdk/backends/etcd/streams.h"

namespace discovery::backends::etcd {

class Client;

/// Ends a watch stream that misses changes while its connection works, as behind a gRPC proxy whose own watch
/// was refused. A progress request cannot show that, because the proxy does not support it.
///
/// Each round reads the cluster's revision. For each watch that is not verified at it, it reads the number of
/// keys and those that have changed, gives the events time to arrive, and compares. One request is in flight
/// at a time. After a miss, rounds follow quickly until that watch delivers again. Threads: the loop's.
class WatchAudit {
 public:
  /// The references outlive it.
  WatchAudit(Client& client, WatchStream& watches);

  /// Runs rounds until there are no watches. Does nothing if it is running.
  void start();

 private:
  /// A watch, and what etcd has in its span.
  struct Check {
    std::uint64_t number;
    WatchLedger::Summary actual;
  };

  /// A watch that has missed a change, and delivered none since.
  struct Suspect {
    Duration last_watched{};
    Duration polled_until{};
  };

  bool polls() const;
  void begin_round();
  void send_batch();
  void on_batch(const std::vector<std::uint64_t>& batch, const Result<TxnResponse>& response);
  void end_round();
  void repair(std::uint64_t number);
  void forget_unwatched_suspects();
  Duration now() const;

  Client& client_;
  WatchStream& watches_;
  bool running_ = false;
  std::deque<std::uint64_t> due_;  // the watches that this round has yet to check
  std::size_t batch_size_ = 0;
  std::vector<Check> checks_;
  std::map<std::string, Suspect> suspects_;  // by key
  Duration round_began_{}, read_time_{};
  Duration next_reopening_ = Duration::min();
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
