#pragma once

#include <cstddef>
#include <string>

#include "lib/sdk/backends/driver/records.h"
#include "lib/sdk/backends/etcd/client.h"

namespace discovery::backends::etcd {

/// Lists keys page by page at one revision, and watches them from the next. After a compaction or any other
/// break it lists again. A transaction's changes arrive in one commit.
class RangeFollower {
 public:
  struct Options {
    KeySpan span{};
    Reading reading{};
    bool keys_only = false;  ///< for the listing
    std::size_t limit = 0;   ///< of a listing that is read once; 0: none
  };

  /// The references outlive it.
  RangeFollower(Client& client, Options options, RecordObserver<KeyValue>& observer);

 private:
  void list();
  void read_page();
  void on_page(const Result<RangeResponse>& page);
  void on_listing_failed(const Status& cause);
  void on_watch(const Result<WatchResponse>& response);
  void lose_watch(const Status& cause);

  Client& client_;
  const Options options_;
  const std::string what_;
  RecordObserver<KeyValue>& observer_;
  RangeRequest next_page_;
  std::size_t page_size_;
  std::size_t listed_ = 0;
  std::size_t bytes_ = 0;  // listed, and then received by the watch
  Resync resync_;
  FollowerPtr watch_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
