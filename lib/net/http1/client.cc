#include "lib/net/http1/client.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/gunzip_stream.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/tail_buffer.h"
#include "lib/net/http1/normalize.h"

namespace discovery::http1 {
namespace {

/// Whether a text may stand between the spaces of a request line.
bool fits_request_line(std::string_view text) {
  return !text.empty() && std::none_of(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte <= ' ' || byte == 0x7f;
  });
}

class Exchanging final : public Fetch {
 public:
  using Done = ClientConnection::Done;

  Exchanging(env::Env& env, const ClientLimits& limits, Done done)
      : env_(env),
        limits_(limits),
        deadline_(env.clock().monotonic() + limits.timeout),
        done_(std::move(done)) {}

  void start(const env::Endpoint& endpoint, Result<EncodedRequest> request) {
    if (!request) {
      timer_ = env_.make_timer();
      timer_->start(Duration::zero(), [this, why = request.status()] { end(why); });
      return;
    }
    own_request_ = *std::move(request);
    // The attempt may outlive this object.
    env_.connect(endpoint, limits_.timeout,
                 lifetime_.emplace().guard(std::bind_front(&Exchanging::on_connected, this)));
  }

  void start(std::unique_ptr<env::Stream> stream, const EncodedRequest& request) {
    ClientLimits limits = limits_;
    limits.timeout = std::max(deadline_ - env_.clock().monotonic(), Duration(1));
    connection_.emplace(env_, std::move(stream), limits_.buffers);
    connection_->round_trip(request, limits,
                            [this](Result<ClientResponse> response) { end(std::move(response)); });
  }

 private:
  void on_connected(Result<std::unique_ptr<env::Stream>> result) {
    if (!result) return end(result.status());
    start(std::move(*result), own_request_);
  }

  void end(Result<ClientResponse> result) {
    Done done = std::move(done_);
    connection_.reset();
    done(std::move(result));  // may destroy this
  }

  env::Env& env_;
  const ClientLimits limits_;
  const Duration deadline_;
  EncodedRequest own_request_;
  Done done_;
  std::unique_ptr<env::Timer> timer_;
  std::optional<ClientConnection> connection_;
  std::optional<base::Lifetime> lifetime_;  // only needed while connecting
};

}  // namespace

std::string_view ClientResponse::header(std::string_view name) const noexcept {
  for (const auto& [field, value] : headers) {
    if (base::equal_ignoring_case(field, name)) return value;
  }
  return {};
}

Result<EncodedRequest> encode(const ClientRequest& request) {
  if (!fits_request_line(request.method) || !fits_request_line(request.target)) {
    return invalid_argument("invalid HTTP method or target: " + request.method + ' ' + request.target);
  }
  HeaderBlock own;
  own.add("Host", request.host);
  if (request.chunked) {
    own.add("Transfer-Encoding", "chunked");
  } else if (!request.body.empty() || (request.method != "GET" && request.method != "HEAD")) {
    own.add("Content-Length", std::uint64_t{request.body.size()});
  }
  if (!request.keep_alive) own.add("Connection", "close");
  EncodedRequest encoded{{}, request.method == "HEAD", request.keep_alive};
  std::string& bytes = encoded.bytes;
  bytes.reserve(request.method.size() + request.target.size() + own.lines().size() +
                request.headers.lines().size() + request.body.size() + 16);
  bytes = request.method;
  bytes.append(1, ' ').append(request.target).append(" HTTP/1.1\r\n");
  bytes.append(own.lines()).append(request.headers.lines()).append("\r\n").append(request.body);
  return encoded;
}

std::unique_ptr<Fetch> fetch(env::Env& env, const env::Endpoint& endpoint, const ClientRequest& request,
                             const ClientLimits& limits, UniqueFunction<void(Result<ClientResponse>)> done) {
  auto exchanging = std::make_unique<Exchanging>(env, limits, std::move(done));
  exchanging->start(endpoint, encode(request));
  return exchanging;
}

std::unique_ptr<Fetch> round_trip(env::Env& env, std::unique_ptr<env::Stream> stream,
                                  const EncodedRequest& request, const ClientLimits& limits,
                                  UniqueFunction<void(Result<ClientResponse>)> done) {
  auto exchanging = std::make_unique<Exchanging>(env, limits, std::move(done));
  exchanging->start(std::move(stream), request);
  return exchanging;
}

// --- client connection -------------------------------------------------------------------------------------

namespace {

constexpr int kOk = 200;
/// Reading and decompressing a gzip body each stop after this many bytes.
constexpr std::size_t kMaxGzipBytes = std::size_t{1} << 20;

/// The last `limit` bytes of what can be decompressed.
std::string gunzip_tail(std::string_view packed, std::size_t limit) {
  env::TailBuffer tail(limit);
  (void)base::GunzipStream().add(packed, [&](std::string_view piece) {
    tail.append(piece);
    return tail.total() < kMaxGzipBytes ? Status() : Status(Code::kResourceExhausted, "body too long");
  });
  return tail.take();
}

Status head_too_large(std::size_t limit) {
  return {Code::kResourceExhausted, "the response header is larger than " + std::to_string(limit) + " bytes"};
}

Status not_http() { return {Code::kUnavailable, "the response is not HTTP"}; }

}  // namespace

ClientConnection::ClientConnection(env::Env& env, std::unique_ptr<env::Stream> stream, BufferPool* buffers)
    : timer_(env.make_timer()),
      stream_(std::move(stream)),
      pool_(buffers != nullptr ? *buffers : own_pool_) {}

ClientConnection::~ClientConnection() { in_.release(pool_); }

void ClientConnection::round_trip(const EncodedRequest& request, const ClientLimits& limits, Done done) {
  limits_ = limits;
  done_ = std::move(done);
  to_head_ = request.to_head;
  heard_ = false;
  write_failure_ = {};
  scanner_ = {};
  has_head_ = false;
  gzipped_ = false;
  keep_alive_ = request.keep_alive;
  response_ = {};
  timer_->start(limits_.timeout, [this] {
    fail(base::failure(Code::kDeadlineExceeded, base::Reason::kNoResponse,
                       "timed out waiting for the response"));
  });
  write(request.bytes);
  read();
}

void ClientConnection::write(std::string_view bytes) {
  const std::array<std::string_view, 1> pieces = {bytes};
  writing_ = true;
  // An answer may come before all is written; only when none comes does the failed write count.
  stream_->write(pieces, [this](Status status) {
    writing_ = false;
    write_failure_ = std::move(status);
    if (source_ && write_failure_.ok()) write_chunk();
  });
}

void ClientConnection::write_chunk() {
  const Result<std::string_view> piece = source_();
  if (!piece.ok()) return fail(piece.status());
  chunk_.clear();
  append_chunk_head(chunk_, piece->size());
  if (piece->empty()) {
    source_ = nullptr;
  } else {
    chunk_.append(*piece).append("\r\n");
  }
  write(chunk_);
}

void ClientConnection::read() {
  if (std::exchange(reading_, true)) return;
  in_.reserve(BufferPool::kSize / 2, pool_);
  stream_->read_some(in_.space(), [this](const Result<std::size_t>& size) {
    reading_ = false;
    on_read(size);
  });
}

void ClientConnection::on_read(const Result<std::size_t>& size) {
  if (!done_) {  // the server has closed it, or says what nobody has asked for
    stream_.reset();
    UniqueFunction<void()> closed = std::move(closed_);
    if (closed) closed();  // may destroy this
    return;
  }
  if (!size) return fail(write_failure_.ok() ? size.status() : write_failure_);
  if (*size == 0) return on_end();
  heard_ = true;
  in_.added(*size);
  return has_head_ ? take_body() : take_head();
}

void ClientConnection::take_head() {
  while (!has_head_) {
    const HeadScanner::Result found = scanner_.scan(in_.data());
    if (!std::string_view("HTTP/").starts_with(in_.data().substr(0, 5))) return fail(not_http());
    const std::size_t size = found == HeadScanner::Result::kFound ? scanner_.size() : in_.size();
    if (size > limits_.max_header_bytes) return fail(head_too_large(limits_.max_header_bytes));
    if (found == HeadScanner::Result::kNeedMore) return read();
    ResponseHead head;
    const std::string_view bytes = in_.data().substr(0, size);
    std::string normalized;
    if (scanner_.has_bare_lf() || parse_response_head(bytes, to_head_, head) != HeadError::kNone) {
      normalized = normalize_response_head(bytes);
      keep_alive_ = false;
      if (parse_response_head(normalized, to_head_, head) != HeadError::kNone) return fail(not_http());
    }
    if (head.status / 100 != 1) keep(head);
    in_.consume(scanner_.size());
    scanner_ = {};
  }
  take_body();
}

void ClientConnection::keep(const ResponseHead& head) {
  has_head_ = true;
  keep_alive_ = keep_alive_ && head.keep_alive;
  response_.status = head.status;
  response_.reason = head.reason;
  const bool keep_fields = limits_.keep_fields || head.status / 100 == 3;
  for (const Header& field : head.fields) {
    if (keep_fields) response_.headers.emplace_back(field.name, field.value);
    if (limits_.best_effort_body && base::equal_ignoring_case(field.name, "Content-Encoding"))
      gzipped_ = base::equal_ignoring_case(field.value, "gzip");
  }
  decoder_.start(head.framing, head.content_length, std::numeric_limits<std::uint64_t>::max());
}

void ClientConnection::take_body() {
  std::string_view bytes = in_.data();
  const std::size_t before = response_.body.size();
  const BodyDecoder::Result result = decoder_.decode(bytes, response_.body);
  response_.body_size += response_.body.size() - before;
  in_.consume(in_.size() - bytes.size());
  if (result == BodyDecoder::Result::kBad) return fail(not_http());
  const bool done = result == BodyDecoder::Result::kDone;
  if (take_ && response_.status == kOk && !response_.body.empty()) {
    const std::string piece = std::exchange(response_.body, {});
    if (!take_(piece)) return succeed(false);
  }
  if (gzipped_) {
    if (response_.body.size() > kMaxGzipBytes) return succeed(false);
  } else if (response_.body.size() > limits_.max_body_bytes) {
    response_.truncated = true;
    if (!limits_.keep_end) {
      response_.body.resize(limits_.max_body_bytes);
      return succeed(false);
    }
    // Now and then while it comes, so that a byte is moved about once.
    const std::size_t excess = response_.body.size() - limits_.max_body_bytes;
    if (excess > limits_.max_body_bytes) response_.body.erase(0, excess);
  }
  if (done) return succeed(keep_alive_);
  read();
}

void ClientConnection::on_end() {
  if (has_head_ && decoder_.end() == BodyDecoder::Result::kDone) return succeed(false);
  fail(Status(Code::kUnavailable, "the connection ended before the response"));
}

void ClientConnection::succeed(bool keeps_open) {
  std::string& body = response_.body;
  if (gzipped_) body = gunzip_tail(body, limits_.max_body_bytes);
  if (body.size() > limits_.max_body_bytes) body.erase(0, body.size() - limits_.max_body_bytes);
  end(std::move(response_), keeps_open);
}

void ClientConnection::fail(Status why) {
  if (has_head_ && limits_.best_effort_body) return succeed(false);
  end(std::move(why), false);
}

void ClientConnection::end(Result<ClientResponse> result, bool keeps_open) {
  timer_->cancel();
  // Bytes behind the answer belong to none, and a request that is not all sent would become the next one's
  // beginning.
  if (keeps_open && !writing_ && in_.empty()) {
    read();  // so that the server's closing is seen
  } else {
    stream_.reset();
  }
  Done done = std::move(done_);
  done_ = nullptr;
  done(std::move(result));  // may destroy this
}

}  // namespace discovery::http1
