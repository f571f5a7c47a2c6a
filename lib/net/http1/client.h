#pragma once

/// \file
/// The client side of HTTP/1.1: one request on one connection. HTTP checks stand on it.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/blob.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http1/message.h"
#include "lib/net/http1/parser.h"
#include "lib/net/http1/read_buffer.h"

namespace discovery::http1 {

/// What a client asks. The client adds what belongs to the connection: Host, Content-Length, Connection.
struct ClientRequest {
  std::string method = "GET";
  std::string target = "/";  ///< origin form, percent-encoded
  std::string host{};        ///< the Host field
  HeaderBlock headers{};
  std::string body{};
  bool keep_alive = false;  ///< the connection is to carry further requests
  bool chunked = false;     ///< `body` is empty; the content comes from ClientConnection::set_body_source()
};

/// What a client takes, and how long it waits.
struct ClientLimits {
  Duration timeout = std::chrono::seconds(10);  ///< for all of it, connecting included
  std::size_t max_header_bytes = 64U << 10;     ///< over it kResourceExhausted
  std::size_t max_body_bytes = 4U << 20;        ///< over it the body is cut and `truncated`
  bool keep_end = false;    ///< of such a body all is read and the end is kept; else it is read no further
  bool keep_fields = true;  ///< of all answers; else of redirections (3xx) only
  BufferPool* buffers = nullptr;  ///< where its memory comes from; must outlive it. Null: its own
  /// The body is only for display: once the head has arrived the request succeeds, even if the body is
  /// malformed, cut off or late. A gzip body is decompressed.
  bool best_effort_body = false;
};

/// A request as it goes over the wire.
struct EncodedRequest {
  std::string bytes;        ///< head and body
  bool to_head = false;     ///< a HEAD, whose answer has no body
  bool keep_alive = false;  ///< the connection is to carry further requests
};

/// kInvalidArgument: a method or target that would break the request line. Pure.
Result<EncodedRequest> encode(const ClientRequest& request);

/// What a server answered.
struct ClientResponse {
  int status = 0;
  std::string reason{};  ///< the words after the status, as the server gave them
  std::vector<std::pair<std::string, std::string>> headers{};
  std::string body{};
  bool truncated = false;
  std::uint64_t body_size = 0;  ///< how much of it has come; of a truncated one less is kept

  /// The value of the first field of that name; empty if there is none.
  std::string_view header(std::string_view name) const noexcept;
};

/// A request under way. Destroying it cancels it: its callback then never runs.
class Fetch {
 public:
  virtual ~Fetch() = default;
};

/// Sends `request` to `endpoint` over a connection of its own and calls `done` from the loop with the answer,
/// whatever its status. Errors: kUnavailable (no connection, or it broke), kDeadlineExceeded,
/// kResourceExhausted (head); an answer that is no HTTP is kUnavailable, too, as it is not the service that
/// was asked for. kInvalidArgument: a method or target that would break the request line. Threads: the
/// loop's.
[[nodiscard]] std::unique_ptr<Fetch> fetch(env::Env& env, const env::Endpoint& endpoint,
                                           const ClientRequest& request, const ClientLimits& limits,
                                           UniqueFunction<void(Result<ClientResponse>)> done);

/// The same over a stream that is connected already, TLS or not; limits.timeout counts from here. `request`
/// must outlive the Fetch.
[[nodiscard]] std::unique_ptr<Fetch> round_trip(env::Env& env, std::unique_ptr<env::Stream> stream,
                                                const EncodedRequest& request, const ClientLimits& limits,
                                                UniqueFunction<void(Result<ClientResponse>)> done);

// --- client connection -------------------------------------------------------------------------------------

/// The client's end of one connection: it carries one exchange after another, as long as the server keeps it
/// open (RFC 9112, section 9.3).
///
/// Threads: the loop's. Blocks: never. Owns: the stream. It may be destroyed at any time, also by its own
/// callbacks: then nothing more is called.
class ClientConnection {
 public:
  using Done = UniqueFunction<void(Result<ClientResponse>)>;

  /// `buffers` must outlive it; null: memory of its own.
  ClientConnection(env::Env& env, std::unique_ptr<env::Stream> stream, BufferPool* buffers = nullptr);
  ~ClientConnection();
  ClientConnection(const ClientConnection&) = delete;
  ClientConnection& operator=(const ClientConnection&) = delete;

  /// Sends `request`, which must stay until the end of the exchange, and calls `done` from the loop with the
  /// answer, whatever its status. limits.timeout counts from here; limits.buffers means nothing here. Errors:
  /// as fetch(); the connection is closed then. REQUIRES: open(), and no exchange is under way.
  void round_trip(const EncodedRequest& request, const ClientLimits& limits, Done done);

  /// From now on hands over the body of answers with status 200 in pieces, as it comes, instead of gathering
  /// it, however long it is. `take` returns whether more is wanted, and leaves the connection alone; without,
  /// the exchange ends well and the connection is closed.
  void on_body(UniqueFunction<bool(std::string_view)> take) { take_ = std::move(take); }

  /// Supplies the body of the next request, which must be `chunked`. `source` runs on the loop; its error
  /// ends the exchange.
  void set_body_source(base::ChunkSource source) { source_ = std::move(source); }

  /// Whether it may carry another exchange once this one is over.
  bool open() const noexcept { return stream_ != nullptr; }
  /// REQUIRES: open().
  const env::Endpoint& remote() const { return stream_->remote(); }
  /// See env::Stream. REQUIRES: open().
  void discard_undelivered_on_close() { stream_->discard_undelivered_on_close(); }
  /// See env::Stream. REQUIRES: open().
  void limit_retransmission(Duration limit) { stream_->limit_retransmission(limit); }
  /// See env::Stream. The connection carries no further request. REQUIRES: open().
  void shutdown_send() { stream_->shutdown_send(); }
  /// Whether any byte has come of the answer to the latest request.
  bool heard() const noexcept { return heard_; }
  /// Says what to do when the server closes the connection while nothing is under way.
  void on_close(UniqueFunction<void()> closed) { closed_ = std::move(closed); }

 private:
  void write(std::string_view bytes);
  void write_chunk();
  void read();
  void on_read(const Result<std::size_t>& size);
  void on_end();
  /// Takes the head out of what has come, after those of interim answers; then the body can be taken.
  void take_head();
  void keep(const ResponseHead& head);
  void take_body();
  void succeed(bool keeps_open);
  void fail(Status why);
  void end(Result<ClientResponse> result, bool keeps_open);

  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Stream> stream_;  // null: closed
  BufferPool own_pool_;
  BufferPool& pool_;
  UniqueFunction<void()> closed_;
  UniqueFunction<bool(std::string_view)> take_;
  base::ChunkSource source_;
  std::string chunk_;
  bool reading_ = false;
  bool writing_ = false;

  // Of the present exchange, or the latest one.
  ClientLimits limits_;
  Done done_;  // empty: none is under way
  bool to_head_ = false;
  bool heard_ = false;
  Status write_failure_;
  ReadBuffer in_;
  HeadScanner scanner_;
  bool has_head_ = false;
  bool gzipped_ = false;  // and to be decompressed
  bool keep_alive_ = false;
  BodyDecoder decoder_;
  ClientResponse response_;
};

}  // namespace discovery::http1
