#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/frontend/http/live/source.h"
#include "lib/net/http1/handler.h"

namespace discovery::http {

struct Context;
class Reply;

namespace live {

/// One response without an end that carries any number of watches, as lines of JSON:
///
///     {"stream":"<id>"}                      first; names the stream in requests that change it
///     {"watch":3,"version":"...",...}        a new version; the other members are those of its WatchSource
///     {"watch":3,"error":"..."}              the watch fails; null: it no longer does
///     an empty line                          a heartbeat
///
/// Lines are made only when the client has taken the previous ones, so nothing queues up for a slow client.
/// A large line counts toward the server's memory for large responses. While it has no room, or waits long
/// for a worker, its watch reports an outage.
///
/// Threads: the loop's. Blocks: never. The context outlives it.
class Stream {
 public:
  /// The interval of heartbeats, and the least time for which a source without viewers can be resumed.
  static constexpr Duration kBeat = std::chrono::seconds(15);

  /// Sends the head and the first line. `released` is called with each source that a watch stops showing,
  /// except when the stream is destroyed.
  Stream(Context& context, Reply reply, UniqueFunction<void(WatchSource&)> released = nullptr);
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  const std::string& id() const noexcept { return id_; }
  /// `callback` may destroy the stream.
  void on_disconnect(UniqueFunction<void()> callback) { out_.on_disconnect(std::move(callback)); }

  /// Adds or replaces a watch, whose client has `version` of the source (0: none). `has_result`: it shows a
  /// result of another source meanwhile.
  void set(std::uint32_t number, std::shared_ptr<WatchSource> source, std::uint64_t version,
           bool has_result = false);
  void erase(std::uint32_t number);
  /// The source of a watch, or null.
  const WatchSource* source_of(std::uint32_t number) const;
  std::vector<std::uint32_t> numbers() const;
  std::size_t size() const noexcept { return watches_.size(); }
  /// Whether the client has taken nothing since `time`, and so keeps a failed watch from being removed.
  bool holds_failed_watch(Duration time) const;

  /// Sends what is due. Call it after set().
  void send();
  void beat();

 private:
  struct Watch;
  struct Rendering;
  using Queue = std::list<Watch*>;

  Duration now() const;
  void enqueue(Watch& watch, Queue& queue);
  static void dequeue(Watch& watch);
  void gather();
  void gather(Watch& watch, std::string& text);

  // Lines that a worker renders.
  bool is_rendering(const Watch& watch) const;
  bool is_superseded(const Watch& watch) const;
  void abandon_rendering(const Watch& watch);
  void defer(Watch& watch, Queue& queue);
  void arm_tick();
  void tick();
  void report_delay(Watch& watch, const std::string& why);
  void take_turn();
  void reserve(std::size_t bytes, void (Stream::*then)());
  void render();
  void deliver();
  void refuse(std::size_t bytes, const Status& why);
  void fail(const Status& why);
  Watch* end_rendering();

  Context& context_;
  const std::string id_;
  http1::ResponseStream out_;
  UniqueFunction<void(WatchSource&)> released_;
  std::map<std::uint32_t, std::unique_ptr<Watch>> watches_;
  Queue ready_;     // watches with news
  Queue deferred_;  // watches whose next piece needs the worker
  Queue refused_;   // watches that wait for room
  std::unique_ptr<env::Timer> tick_;
  bool ticks_ = false;
  std::deque<http1::Body> unsent_;
  std::unique_ptr<Rendering> rendering_;  // one piece at a time is made on a worker
  bool has_reservation_ = false;
  bool sending_ = false;
  Duration write_began_{};
  base::Lifetime lifetime_;
};

}  // namespace live
}  // namespace discovery::http
