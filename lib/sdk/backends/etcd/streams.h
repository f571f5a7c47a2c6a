#pragma once

/// \file
/// Streaming calls on a connection to etcd. Threads: the loop's.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "lib/sdk/backends/driver/driver.h"
#include "lib/sdk/backends/etcd/failures.h"
#include "lib/sdk/backends/etcd/messages.h"
#include "lib/sdk/backends/etcd/watch_ledger.h"

namespace discovery::backends::etcd {

/// One gRPC call on a shared connection, which outlives it. Destroying it cancels the call; its callbacks may
/// do so.
class Rpc {
 public:
  enum class Kind : std::uint8_t { kUnary, kStreaming };
  using OnMessage = std::function<void(std::string_view)>;
  using OnFailure = std::function<void(const Failure&)>;

  /// A unary call gets one message or one failure. A streaming call stays open until it fails.
  Rpc(http2::ClientConnection& connection, http2::Request request, Kind kind, OnMessage on_message,
      OnFailure on_failure);
  ~Rpc();
  Rpc(const Rpc&) = delete;
  Rpc& operator=(const Rpc&) = delete;

  void send(std::string_view message);

 private:
  struct Receiver;
  const std::shared_ptr<Receiver> receiver_;
};

/// Receives the events of a watch, and at last the cause of its end. It may destroy the watch's handle.
using OnWatch = std::function<void(const Result<WatchResponse>&)>;

/// What a watch knows of its keys.
struct WatchPosition {
  KeySpan span{};
  Index revision = 0;  ///< of the listing, and then of the last event
  WatchLedger ledger;
};

/// Runs any number of watches on one stream.
class WatchStream {
 public:
  /// `on_contact` is called for each response.
  explicit WatchStream(std::function<void()> on_contact) : on_contact_(std::move(on_contact)) {}

  /// Starts a stream, to which the running watches move. Call fail() before the connection ends.
  void open(http2::ClientConnection& connection, http2::Request request);
  bool is_open() const noexcept { return rpc_.has_value(); }
  bool empty() const noexcept { return watches_.empty(); }
  /// The highest revision that a watch has reached since fail().
  Index revision() const noexcept { return revision_; }
  /// The handle must end before this object. REQUIRES: is_open().
  FollowerPtr add(WatchPosition from, OnWatch on_watch);
  /// Ends the stream and all watches.
  void fail(const Status& cause);

  /// The numbers of the running watches, in order. None is ever reused.
  std::vector<std::uint64_t> running() const;
  /// Null if the watch has ended.
  WatchPosition* position(std::uint64_t number);
  void end(std::uint64_t number, const Status& cause);

 private:
  class Handle;
  struct Entry {
    WatchPosition position;
    OnWatch on_watch;
    std::optional<std::uint64_t> id{};  ///< confirmed by the server
  };

  void create_next();
  void on_created(const WatchResponse& response);
  void end_refused();
  void on_message(std::string_view message);
  void remove(std::uint64_t number);

  const std::function<void()> on_contact_;
  std::map<std::uint64_t, Entry> watches_;          // by number, in order of creation
  std::map<std::uint64_t, std::uint64_t> numbers_;  // by ID
  std::uint64_t last_added_ = 0;
  std::uint64_t last_requested_ = 0;
  std::set<std::uint64_t> requested_;  // the numbers of those that await their creation
  std::vector<Status> refusals_;       // of some of these
  bool takes_ids_ = false;             // the server has used an ID of ours
  Index revision_ = 0;
  std::optional<Rpc> rpc_;
};

}  // namespace discovery::backends::etcd
