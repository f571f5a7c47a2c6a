#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "lib/backends/etcd/streams.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::backends::etcd {

class Client;

/// Ends a watch stream that misses changes while its connection works, as behind a gRPC proxy whose own watch
/// was refused. A progress request cannot show that, because the proxy does not support it.
///
/// Each round reads the cluster's revision. If that has changed, it asks for the number of keys in each
/// watched span, and for one that is newer than the watch. One request is in flight at a time. Threads: the
/// loop's.
class WatchAudit {
 public:
  /// The references outlive it.
  WatchAudit(Client& client, WatchStream& watches);

  /// Runs rounds until there are no watches. Does nothing if it is running.
  void start();

 private:
  /// A watch, and its revision when the request was sent.
  struct Check {
    std::uint64_t number;
    Index revision;
  };

  void begin_round();
  void send_batch();
  void on_batch(const std::vector<Check>& batch, const Result<TxnResponse>& response);
  void end_round();
  /// Null if the watch has ended or has had an event since.
  const WatchPosition* unmoved(const Check& check) const;

  Client& client_;
  WatchStream& watches_;
  bool running_ = false;
  Index verified_ = 0;             // the revision of the last round, if that has verified every watch
  std::deque<std::uint64_t> due_;  // the watches that this round has yet to check
  std::size_t batch_size_ = 0;
  std::vector<Check> behind_;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
