#pragma once

/// \file
/// HTTP/2 as a client on any stream (RFC 9113). Frames are nghttp2's affair; bytes move on the stream below.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http2/nghttp2.h"

namespace discovery::http2 {

/// What TLS is told that will be spoken above it (ALPN, RFC 7301).
inline constexpr std::string_view kProtocol = "h2";

struct Request {
  std::string method = "GET";
  std::string scheme = "http";
  std::string authority{};  ///< "host:port"; servers refuse requests without
  std::string path = "/";
  std::vector<Field> fields{};
  std::string body{};
  /// Called when the request is passed to the socket, unless it has ended. Must not use the connection.
  std::function<void()> on_sent{};
};

struct Response {
  int status = 0;
  std::vector<Field> fields{};  ///< those of the head, then the trailers
  std::string body{};

  /// The value of the last field of that name; null if there is none.
  const std::string* field(std::string_view name) const noexcept;
};

/// What a client takes of one answer.
struct Limits {
  std::size_t max_field_bytes = 64U << 10;
  std::size_t max_body_bytes = 4U << 20;
  /// Once there is a final status the request succeeds, with the last `max_body_bytes` that have arrived.
  bool best_effort_body = false;
  std::int32_t window_bytes = NGHTTP2_INITIAL_WINDOW_SIZE;  ///< of each stream, and of the connection
  Duration keepalive_interval{};  ///< silence during a request after which the server is pinged; 0: never
  Duration keepalive_timeout{};   ///< further silence after which the connection fails
  /// How many responses may exceed 64 KiB at a time; the others stall there. 0: any number. Not for
  /// connections with streamed requests.
  std::size_t max_large_responses = 0;
  std::uint16_t first_setting = 0;  ///< an extension to announce with the value 1; 0: none
};

/// Receives the events of a request whose bodies are streamed.
class StreamObserver {
 public:
  virtual ~StreamObserver() = default;
  /// Part of the body of a response with status 200. It occupies the window until it is consumed.
  virtual void on_data(std::string_view data) = 0;
  /// The queue of the request's body has been empty.
  virtual void on_drained() = 0;
};

/// The client's end of one connection, which may carry many requests at a time. Callers bound the time.
///
/// Threads: the loop's. Blocks: never. It may be destroyed at any
/// time, also by its own callbacks: then nothing more is called. Callbacks come from the loop, never inside
/// the call that asked.
class ClientConnection {
 public:
  using Answered = UniqueFunction<void(Result<Response>)>;
  using Ponged = UniqueFunction<void(Status)>;

  /// Begins to speak on a connected stream.
  static Result<std::unique_ptr<ClientConnection>> open(env::Env& env, std::unique_ptr<env::Stream> stream,
                                                        const Limits& limits);
  ~ClientConnection();
  ClientConnection(const ClientConnection&) = delete;
  ClientConnection& operator=(const ClientConnection&) = delete;

  /// Sends a request, in one write with the others that are ready.
  /// Errors: kUnavailable (the connection broke, or the server gave the request up),
  /// kResourceExhausted (the answer is beyond the limits), kFailedPrecondition (this is no HTTP/2).
  /// Reason::kNotBegun means that the server has not processed the request.
  /// Returns the stream's ID. With an `observer`, which lives as long as `done`, both bodies are streamed.
  std::int32_t ask(Request request, Answered done, StreamObserver* observer = nullptr);
  /// Resets a stream. Its `done` is called only if the stream had already ended.
  void cancel(std::int32_t stream);
  /// \name Streamed requests. These do nothing after the stream's end.
  /// @{
  void write(std::int32_t stream, std::string_view data, bool last);
  std::size_t unsent(std::int32_t stream) const;
  /// Lets the server send that much more.
  void consume(std::int32_t stream, std::size_t bytes);
  /// @}
  /// False once the connection has failed or the server has announced its end.
  bool accepts_requests() const;
  /// How many streams the server allows at a time. Further requests wait inside the connection.
  std::size_t stream_limit() const;
  /// Asks for a sign of life (RFC 9113, section 6.7). Errors: kUnavailable, kFailedPrecondition.
  void ping(Ponged done);
  /// Ends all requests and pings as if the connection had broken for this reason.
  void fail(Status why);

 private:
  /// A request and what has come for it.
  struct Exchange {
    std::string body{};
    std::size_t sent = 0;
    Response response{};
    std::size_t field_bytes = 0;
    Status failure{};
    Answered done{};
    StreamObserver* observer = nullptr;
    bool body_complete = true;
    bool response_complete = false;
    std::function<void()> on_sent{};
  };
  struct Callbacks;  // what nghttp2 calls
  using Session = std::unique_ptr<nghttp2_session, decltype(&::nghttp2_session_del)>;

  ClientConnection(env::Env& env, std::unique_ptr<env::Stream> stream, const Limits& limits);
  Status begin();
  void read();
  void on_read(const Result<std::size_t>& size);
  void send();
  void send_soon();
  void check_liveness();
  /// Opens the windows of stalled responses, as far as Limits::max_large_responses allows.
  void admit_large_responses();
  /// Queues the callback of an exchange that has ended.
  void conclude(Exchange& exchange);
  /// Has what is decided told from the loop.
  void tell_soon();
  void tell();

  env::Env& env_;
  const Limits limits_;
  std::unique_ptr<env::Stream> stream_;
  Session session_;
  std::map<std::int32_t, Exchange> exchanges_;  // by the stream's number
  std::map<std::uint64_t, Ponged> pings_;       // by what they carry
  std::set<std::int32_t> large_, stalled_;      // streams; may include some that have ended
  std::uint64_t last_ping_ = 0;
  std::deque<UniqueFunction<void()>> decided_;  // callbacks that are due
  Status failure_;                              // why the connection is over
  bool is_foreign_ = false;                     // the peer speaks something else
  bool writing_ = false;
  bool send_posted_ = false;
  bool yielding_ = false;  // between two batches of callbacks
  std::string out_;        // on its way
  std::unique_ptr<char[]> in_;
  std::unique_ptr<env::Timer> keepalive_;  // null: no keepalive
  Duration silent_since_{};
  bool probing_ = false;
  base::Lifetime lifetime_;
};

}  // namespace discovery::http2
