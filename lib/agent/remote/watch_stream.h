#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/remote/link.h"
#include "lib/agent/remote/stream_lines.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::remote {

/// The connection that watches share with a discoveryd (docs/reference/watch-stream.md). It is open while it
/// has watches. If the agent has no such endpoint, or a proxy in between breaks it, all watches are declined
/// for a while.
///
/// Threads: the loop's. Blocks: never. It outlives its listeners, and the link outlives it.
class WatchStream final : private Link::Observer {
 public:
  /// Calls come from the loop, and may add and remove watches.
  class Listener {
   public:
    virtual void on_line(StreamLine line) = 0;
    /// The stream broke, and the watch is removed. Link::Observer::on_up() or on_down() follows.
    virtual void on_lost(const Status& why) = 0;
    /// The watch is removed, and needs a blocking query.
    virtual void on_declined() = 0;

   protected:
    ~Listener() = default;
  };

  /// How long blocking queries are used before the stream is tried again, unless the agent restarts.
  static constexpr Duration kRetryInterval = std::chrono::minutes(5);
  /// The stream counts as broken after two missed heartbeats.
  static constexpr Duration kMaxSilence = std::chrono::seconds(35);

  explicit WatchStream(Link& link);
  ~WatchStream() override;
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;

  /// Whether a query, whose request has this target, should be added. After kRetryInterval, this opens a
  /// stream without watches, and they are accepted again once that has worked.
  bool accepts(const model::Query& query, std::string_view target);
  /// Reports that a blocking query failed too. If the stream was given up because it kept failing, the cause
  /// was an outage: watches are accepted again, and the result is true.
  bool note_outage();
  bool is_open() const noexcept { return !id_.empty(); }
  std::size_t size() const noexcept { return watches_.size(); }
  std::uint64_t bytes_received() const noexcept { return bytes_received_; }

  /// Returns the number of the new watch. `version` is the latest that the listener has, if any.
  std::uint64_t add(std::string target, std::string token, std::string version, Listener& listener);
  void remove(std::uint64_t number);

 private:
  struct Addition {
    std::string target;
    std::string token;
    std::string version;
  };

  void on_up() override {}
  void on_down(const Status& why) override;

  void flush_soon();
  void flush();
  void open(const std::string& token);
  bool on_bytes(std::string_view bytes);
  bool on_line(Result<StreamLine> line);
  void on_stream_end(const Ending& ending, const std::string& token);
  void send_changes();
  void on_changed(const Ending& ending);
  void expect_bytes_within(Duration timeout);
  void close();
  void fail(const Status& why, bool is_strike);
  void decline_token(const std::string& token);
  void decline_all(const std::string& why, bool after_strikes = false);
  template <class Tell>
  void end_all(Tell tell);
  Duration now() const { return link_.env().clock().monotonic(); }

  Link& link_;
  std::map<std::uint64_t, Listener*> watches_;
  std::map<std::uint64_t, Addition> additions_;  // not sent yet
  std::vector<std::uint64_t> removals_;          // likewise
  std::uint64_t last_number_ = 0;
  bool flush_posted_ = false;

  std::unique_ptr<Link::Ticket> stream_;
  std::unique_ptr<Link::Ticket> change_;  // one at a time, to keep their order
  std::optional<LineReader> reader_;
  std::string id_;
  Status malformed_;
  Duration heard_at_{};
  std::uint64_t bytes_received_ = 0;
  const std::unique_ptr<env::Timer> silence_;

  int strikes_ = 0;  // consecutive streams that ended without a line for a watch
  std::optional<Duration> declined_at_;
  bool declined_after_strikes_ = false;
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
