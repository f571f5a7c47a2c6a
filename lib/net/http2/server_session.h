#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http2/nghttp2.h"

namespace discovery::http2 {

using StreamId = std::int32_t;

/// The header section of a request.
struct RequestHead {
  std::string method{};
  std::string path{};
  std::string authority{};
  std::vector<Field> fields{};  ///< without pseudo-headers
  std::size_t bytes = 0;        ///< as SETTINGS_MAX_HEADER_LIST_SIZE counts
  bool too_large = false;       ///< over the limit, and therefore incomplete
  bool has_body = false;
};

/// Why a stream is reset (RFC 9113, section 7).
enum class ResetCode : std::uint8_t {
  kNone = 0,
  kInternal = 2,
  kRefused = 7,
  kCancel = 8,
  kExcessiveLoad = 11
};

/// The server's end of an HTTP/2 connection (RFC 9113): full-duplex streams with flow control, timeouts and
/// keepalive. Calls that name a closed stream do nothing. Threads: the loop's. Blocks: never.
class ServerSession {
 public:
  /// Called from the loop, never inside a call of the session, which it may destroy at any time.
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void on_request(StreamId id, RequestHead head) = 0;
    /// The client may send more once these bytes are passed to consume().
    virtual void on_data(StreamId id, std::string_view data) = 0;
    virtual void on_request_end(StreamId id) = 0;
    /// All data of the response so far have left the stream's buffer.
    virtual void on_drained(StreamId id) = 0;
    /// See ping().
    virtual void on_ping_reply(StreamId /*id*/) {}
    /// The stream is complete or reset. May name one that on_request() never announced.
    virtual void on_stream_closed(StreamId id) = 0;
    /// The last call. It also ends the streams that are still open.
    virtual void on_session_closed() = 0;
    /// The memory that an incomplete header section holds has changed.
    virtual void on_partial_head(std::size_t /*bytes*/) {}
  };

  /// A zero duration turns its timeout off.
  struct Options {
    std::uint32_t max_streams = 2048;
    std::size_t max_head_bytes = std::size_t{64} << 10;
    std::uint32_t stream_window_bytes = 65535;
    bool reset_after_response = true;  ///< whether that stops a client that is still sending
    bool validate_http = true;         ///< RFC 9113, section 8; if false, the owner checks the fields
    Duration head_timeout{};           ///< for the client's preface, and for each header section
    Duration write_timeout{};          ///< for a stream or the connection to make progress
    Duration keepalive_interval{};     ///< silence after which the client is pinged
    Duration keepalive_timeout{};      ///< further silence after which the connection is closed
  };

  ServerSession(env::Env& env, std::unique_ptr<env::Stream> socket, const Options& options, Owner& owner);
  ~ServerSession();
  ServerSession(const ServerSession&) = delete;
  ServerSession& operator=(const ServerSession&) = delete;

  /// Sends the response's header section, starting with ":status". Without a body that ends the response.
  void respond(StreamId id, std::span<const nghttp2_nv> fields, bool has_body);
  /// Sends "100 Continue".
  void invite_body(StreamId id);
  /// Appends a copy of `data` to the body.
  void send(StreamId id, std::string_view data);
  /// Sends `data`, which must stay until the stream is drained, closed or reset. REQUIRES: nothing is unsent.
  void send_borrowed(StreamId id, std::string_view data);
  /// Ends the response after the unsent data.
  void finish(StreamId id, std::vector<Field> trailers = {});
  /// Discards the stream at once. Only on_stream_closed() follows.
  void reset(StreamId id, ResetCode code);
  void consume(StreamId id, std::size_t bytes);
  /// Calls on_ping_reply() once the client has replied, unless it has reset the stream before.
  void ping(StreamId id);
  /// Sends GOAWAY, and closes the connection once the open streams are complete.
  void drain();

  std::size_t unsent(StreamId id) const;
  /// The size of a stream's send buffer: at most twice unsent().
  std::size_t buffered(StreamId id) const;

 private:
  struct Callbacks;
  struct Output {
    std::string buffer{};
    std::string_view unsent{};  ///< the end of `buffer`, or borrowed
    std::vector<Field> trailers{};
    Duration progress_at{};
    bool finished = false;
  };
  struct Event {
    enum class Kind : std::uint8_t { kRequest, kData, kRequestEnd, kDrained, kPingReply, kStreamClosed };
    Kind kind;
    StreamId id;
    std::string_view data{};  ///< points into `in_`
    std::unique_ptr<RequestHead> head{};
  };

  bool start();
  void read();
  void on_read(const Result<std::size_t>& size);
  void write();
  void linger();
  /// Delivers events, writes, and reads on. May destroy this.
  void advance();
  void advance_soon();
  void deliver(Event& event);
  /// The output of a stream that is about to get more; null if it is closed or finished.
  Output* resume(StreamId id);
  void check_at(Duration deadline);
  /// Whether `timeout` has passed since `start`. If not, schedules a check for then.
  bool expired(Duration start, Duration timeout);
  void check_timeouts();
  Duration now() const { return env_.clock().monotonic(); }

  env::Env& env_;
  const Options options_;
  Owner& owner_;
  std::unique_ptr<nghttp2_session, decltype(&::nghttp2_session_del)> session_;
  std::map<StreamId, Output> streams_;
  std::unique_ptr<RequestHead> head_;  ///< being received; header sections do not interleave
  std::size_t reported_head_bytes_ = 0;
  std::size_t queued_head_bytes_ = 0;  ///< in `events_`
  std::vector<Event> events_;
  std::vector<char> in_;
  std::string out_;  ///< not empty while a write is under way
  std::size_t last_read_bytes_ = 0;
  Duration read_at_{}, write_at_{};
  std::optional<Duration> head_since_, ping_since_, linger_since_, next_check_;
  bool reading_ = false;
  bool advancing_ = false;  ///< advance() is posted, or has yet to write
  bool draining_ = false;
  bool closed_ = false;                  ///< the owner has been told
  std::unique_ptr<env::Stream> socket_;  ///< null once the connection has ended
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::http2
