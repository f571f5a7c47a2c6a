#pragma once

/// \file
/// HTTP/1.1 messages as values (RFC 9110, RFC 9112), laid out so that the common ones need no allocation.
/// All of it is pure: no clock, no socket, no thread.

#include <array>
#include <cassert>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

namespace discovery::http1 {

/// One header field as it came: the name in the sender's spelling, the value without the whitespace around
/// it.
struct Header {
  std::string_view name;
  std::string_view value;
};

/// The value of the first field of that name; empty if there is none (or if it is empty).
std::string_view find_header(std::span<const Header> headers, std::string_view name) noexcept;

/// Whether a comma separated list, as in Connection or Accept-Encoding, has this token. Parameters after a
/// ';' are not looked at.
bool list_has_token(std::string_view list, std::string_view token) noexcept;

/// A request as a handler sees it. All views point into the connection's buffer: they hold until handle()
/// returns, whoever needs more copies it. The body is the handler's to take.
struct Request {
  std::string_view method{};          ///< "GET", in the client's spelling
  std::string_view target{};          ///< origin form, still percent-encoded: "/v1/kv/a%20b?raw"; or "*"
  std::string_view host{};            ///< the Host field, or the authority of a target in absolute form
  int version = 11;                   ///< 10 for HTTP/1.0, 11 for HTTP/1.1
  std::span<const Header> headers{};  ///< in the order of their coming
  std::string body{};                 ///< decoded from chunks; empty while the head alone is looked at
  std::optional<std::uint64_t> content_length{};  ///< as declared; none for a chunked body or no body
  bool body_too_large = false;        ///< over Handler::body_limit(); the body was not read and is empty
  bool keep_alive = true;             ///< whether the connection goes on after the answer
  std::string_view remote_address{};  ///< the peer's IP address, empty for a Unix socket
  std::uint16_t remote_port = 0;

  /// The value of the first field of that name; empty if there is none.
  std::string_view header(std::string_view name) const noexcept { return find_header(headers, name); }
};

/// The fields of a response, kept as the lines that go on the wire. Up to kInline bytes of them need no
/// allocation.
class HeaderBlock {
 public:
  HeaderBlock() noexcept = default;
  HeaderBlock(const HeaderBlock& other) : spill_(other.spill_) { copy_inline(other); }
  HeaderBlock(HeaderBlock&& other) noexcept : spill_(std::move(other.spill_)) {
    copy_inline(other);
    other.clear();
  }
  HeaderBlock& operator=(const HeaderBlock& other) {
    if (this != &other) {
      spill_ = other.spill_;
      copy_inline(other);
    }
    return *this;
  }
  HeaderBlock& operator=(HeaderBlock&& other) noexcept {
    if (this != &other) {
      spill_ = std::move(other.spill_);
      copy_inline(other);
      other.clear();
    }
    return *this;
  }

  /// Adds one line. Line breaks and NULs in the value become spaces, so that no value can start another line;
  /// `name` must be a token.
  void add(std::string_view name, std::string_view value);
  /// Adds one line with a number.
  void add(std::string_view name, std::uint64_t value);
  /// Adds the line unless there is one of that name.
  void add_default(std::string_view name, std::string_view value);
  /// The value of the first line of that name.
  std::optional<std::string_view> find(std::string_view name) const noexcept;
  /// All lines, each "Name: value\r\n".
  std::string_view lines() const noexcept {
    return spill_.empty() ? std::string_view(inline_.data(), size_) : std::string_view(spill_);
  }
  bool empty() const noexcept { return lines().empty(); }
  void clear() noexcept {
    size_ = 0;
    spill_.clear();
  }

  static constexpr std::size_t kInline = 400;

 private:
  void copy_inline(const HeaderBlock& other) noexcept {
    size_ = other.size_;
    std::memcpy(inline_.data(), other.inline_.data(), size_);
  }
  /// Room for `count` more bytes at the end.
  char* grow(std::size_t count);

  std::string spill_;  // all lines, once they do not fit in
  std::size_t size_ = 0;
  std::array<char, kInline> inline_;  // the first size_ bytes count
};

/// The bytes of a response, owned or shared by all who get the same answer; shared ones are never copied but
/// when they are short.
class Body {
 public:
  Body() noexcept = default;
  Body(std::string bytes) : bytes_(std::move(bytes)) {}  // NOLINT: implicit by design
  Body(const char* text) : bytes_(std::string(text)) {}  // NOLINT: implicit by design
  Body(std::shared_ptr<const std::string> shared)
      : bytes_(std::move(shared)) {}  // NOLINT: implicit by design

  std::string_view view() const noexcept {
    if (const auto* own = std::get_if<std::string>(&bytes_)) return *own;
    const auto& shared = *std::get_if<std::shared_ptr<const std::string>>(&bytes_);
    return shared ? std::string_view(*shared) : std::string_view();
  }
  std::size_t size() const noexcept { return view().size(); }
  bool empty() const noexcept { return view().empty(); }

 private:
  std::variant<std::string, std::shared_ptr<const std::string>> bytes_;
};

/// An answer. The server adds what belongs to the connection: Date, Content-Length or Transfer-Encoding,
/// Connection; do not add these here.
struct Response {
  int status = 200;
  HeaderBlock headers{};
  Body body{};
};

/// An answer that is a text for people: Content-Type `text/plain; charset=utf-8`, nothing appended.
Response text_response(int status, std::string text);

/// The reason phrase of a status code, e.g. "Not Found"; empty for one that is not registered
/// (https://www.iana.org/assignments/http-status-codes).
std::string_view reason_phrase(int status) noexcept;

/// What the connection adds to a response's head.
struct HeadDetails {
  enum class BodyKind : std::uint8_t { kNone, kLength, kChunked, kUntilClose };

  int version = 11;  ///< of the request; the answer is in the same
  bool keep_alive = true;
  BodyKind body = BodyKind::kLength;
  std::uint64_t length = 0;  ///< for kLength
  std::string_view date;     ///< as format_date() makes it
};

/// Appends the status line and all fields with the empty line after them (RFC 9112, section 4). The fields of
/// the connection follow those of the response: Date, Content-Length or Transfer-Encoding, Connection.
void append_response_head(std::string& out, const Response& response, const HeadDetails& details);

/// Appends the line that begins a chunk of `size` bytes; 0 appends the end of the whole body.
void append_chunk_head(std::string& out, std::uint64_t size);

/// "Mon, 02 Jan 2006 15:04:05 GMT" (RFC 9110, section 5.6.7).
std::string format_date(std::chrono::system_clock::time_point time);

/// Whether a response of this status has no body and says nothing of one (RFC 9110, section 6.4.1).
bool has_no_body(int status) noexcept;

// --- read buffer -------------------------------------------------------------------------------------------

/// Memory of the first size of ReadBuffer, handed round among the connections of one server.
class BufferPool {
 public:
  static constexpr std::size_t kSize = 4096;
  static constexpr std::size_t kKept = 256;

  std::unique_ptr<char[]> take() {
    if (free_.empty()) return std::unique_ptr<char[]>(new char[kSize]);
    auto memory = std::move(free_.back());
    free_.pop_back();
    return memory;
  }
  void give_back(std::unique_ptr<char[]> memory) {
    if (free_.size() < kKept) free_.push_back(std::move(memory));
  }

 private:
  std::vector<std::unique_ptr<char[]>> free_;
};

/// Bytes that were received and not yet consumed: one contiguous piece, without memory while it is empty and
/// released. What it was given stays where it is until reserve(), shrink() or release().
class ReadBuffer {
 public:
  ReadBuffer() noexcept = default;
  ReadBuffer(const ReadBuffer&) = delete;
  ReadBuffer& operator=(const ReadBuffer&) = delete;

  std::string_view data() const noexcept { return {memory_.get() + begin_, end_ - begin_}; }
  std::size_t size() const noexcept { return end_ - begin_; }
  bool empty() const noexcept { return begin_ == end_; }
  std::size_t capacity() const noexcept { return capacity_; }
  /// Where the next bytes go. Empty if it is full or released.
  std::span<char> space() const noexcept { return {memory_.get() + end_, capacity_ - end_}; }
  void added(std::size_t count) noexcept {
    assert(count <= capacity_ - end_);
    end_ += count;
  }
  void consume(std::size_t count) noexcept {
    assert(count <= size());
    begin_ += count;
    if (begin_ == end_) begin_ = end_ = 0;
  }
  /// Keeps the first `count` bytes only.
  void truncate(std::size_t count) noexcept { end_ = begin_ + count; }

  /// Makes room for `count` more bytes; may move what is there.
  void reserve(std::size_t count, BufferPool& pool) {
    if (capacity_ - end_ >= count) return;
    if (capacity_ - size() >= count && capacity_ != 0) {
      std::memmove(memory_.get(), memory_.get() + begin_, size());
    } else {
      const std::size_t wanted =
          size() + count <= BufferPool::kSize ? BufferPool::kSize : 2 * (size() + count);
      auto larger = wanted == BufferPool::kSize ? pool.take() : std::unique_ptr<char[]>(new char[wanted]);
      if (size() > 0) std::memcpy(larger.get(), memory_.get() + begin_, size());
      std::swap(memory_, larger);
      if (capacity_ == BufferPool::kSize) pool.give_back(std::move(larger));
      capacity_ = wanted;
    }
    end_ -= begin_;
    begin_ = 0;
  }
  /// Gives memory away that it does not need for what it holds.
  void shrink(BufferPool& pool) {
    if (capacity_ <= BufferPool::kSize || size() > BufferPool::kSize) return;
    auto smaller = pool.take();
    if (size() > 0) std::memcpy(smaller.get(), memory_.get() + begin_, size());
    memory_ = std::move(smaller);
    capacity_ = BufferPool::kSize;
    end_ -= begin_;
    begin_ = 0;
  }
  /// Gives the memory away. What it still held is lost.
  void release(BufferPool& pool) {
    if (capacity_ == BufferPool::kSize) pool.give_back(std::move(memory_));
    memory_.reset();
    capacity_ = begin_ = end_ = 0;
  }

 private:
  std::unique_ptr<char[]> memory_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

// --- handler -----------------------------------------------------------------------------------------------
// Between the HTTP connection and those who answer requests: `Handler` is called with each request and a
// `Responder`, through which it answers at once, later, or in pieces. Neither knows a socket: tests make a
// Responder over an Exchange of their own.
//
// Threads: the loop's only, all of it.

/// Somebody who wants to know when a connection ends, whatever it did meanwhile.
class EndListener {
 public:
  virtual ~EndListener() = default;
  /// The client has gone: it has closed the connection, it has ended its sending, or it was too slow. Called
  /// once, from the loop.
  virtual void on_connection_end() = 0;
};

/// Where the answer to one request goes: the server's connection, or a test. Not called by handlers, who hold
/// a Responder. Its user ends it by exactly one of send(), finish(), abandon(), and does not touch it after
/// that.
class Exchange {
 public:
  virtual void send(Response&& response) = 0;
  /// Sends the head and says that the body comes by write(); `response.body` is the first piece.
  virtual void start_stream(Response&& head) = 0;
  virtual void write(Body&& piece, UniqueFunction<void(Status)> done) = 0;
  virtual void finish() = 0;
  /// Nobody will answer.
  virtual void abandon() noexcept = 0;
  virtual void on_disconnect(UniqueFunction<void()> callback) = 0;
  virtual bool disconnected() const noexcept = 0;
  virtual bool on_connection_end(std::weak_ptr<EndListener> listener) = 0;

 protected:
  ~Exchange() = default;
};

/// An answer that is sent in pieces, each as one chunk (RFC 9112, section 7.1; for HTTP/1.0 the connection's
/// end ends it). Destroying it before finish() breaks the connection off, so that the client sees that
/// something is missing.
class ResponseStream {
 public:
  explicit ResponseStream(Exchange& exchange) noexcept : exchange_(&exchange) {}
  ResponseStream(ResponseStream&& other) noexcept : exchange_(std::exchange(other.exchange_, nullptr)) {}
  ResponseStream& operator=(ResponseStream&& other) noexcept {
    std::swap(exchange_, other.exchange_);
    return *this;
  }
  ~ResponseStream() {
    if (exchange_ != nullptr) exchange_->abandon();
  }

  /// Sends one piece; the next may be given after `done`, which comes from the loop and says kUnavailable
  /// when the client has gone. An empty piece sends nothing. Destroying the stream drops `done`.
  void write(Body piece, UniqueFunction<void(Status)> done) {
    exchange_->write(std::move(piece), std::move(done));
  }
  /// The answer is complete. Not while a write is under way.
  void finish() && { std::exchange(exchange_, nullptr)->finish(); }
  /// As Responder::on_disconnect().
  void on_disconnect(UniqueFunction<void()> callback) { exchange_->on_disconnect(std::move(callback)); }

 private:
  Exchange* exchange_;
};

/// The right and the duty to answer one request: small, move-only, to be kept as long as the answer takes; a
/// request that waits costs no thread and little memory. Destroying it unanswered answers 500; if the client
/// has gone, it ends the connection without a word.
class Responder {
 public:
  explicit Responder(Exchange& exchange) noexcept : exchange_(&exchange) {}
  Responder(Responder&& other) noexcept : exchange_(std::exchange(other.exchange_, nullptr)) {}
  Responder& operator=(Responder&& other) noexcept {
    std::swap(exchange_, other.exchange_);
    return *this;
  }
  ~Responder() {
    if (exchange_ != nullptr) exchange_->abandon();
  }

  /// Answers. To a client that has gone this does nothing.
  void send(Response response) && { std::exchange(exchange_, nullptr)->send(std::move(response)); }

  /// Answers in pieces: sends the head now, and `head.body` as the first piece.
  ResponseStream start_stream(Response head) && {
    Exchange* exchange = std::exchange(exchange_, nullptr);
    exchange->start_stream(std::move(head));
    return ResponseStream(*exchange);
  }

  /// Calls `callback` once, from the loop, when the client goes before the answer; never after it. Use it to
  /// free what waits. Asked after the client went, it is called soon. A later callback replaces an earlier
  /// one.
  void on_disconnect(UniqueFunction<void()> callback) { exchange_->on_disconnect(std::move(callback)); }

  /// Tells `listener`, as long as somebody else holds it, when the client ends the connection, which may be
  /// long after the answer; soon, if it has gone already. A connection with a listener may be idle as long as
  /// it likes. When the server itself ends, nobody is told. False if there are too many for one connection,
  /// or there is no connection.
  bool on_connection_end(std::weak_ptr<EndListener> listener) {
    return exchange_->on_connection_end(std::move(listener));
  }

  /// Whether the client has gone.
  bool disconnected() const noexcept { return exchange_->disconnected(); }

 private:
  Exchange* exchange_;
};

/// Who answers requests. It outlives the servers that call it.
class Handler {
 public:
  virtual ~Handler() = default;

  /// How many bytes of body this request may have, asked when its head is there (its body is empty then) and
  /// only if a body follows. A request with more comes to handle() with `body_too_large` and without its
  /// body; its connection ends after the answer.
  virtual std::uint64_t body_limit(const Request& head) = 0;

  /// Answers through `responder`, now or later. The request's views end with this call.
  virtual void handle(Request& request, Responder responder) = 0;
};

}  // namespace discovery::http1
