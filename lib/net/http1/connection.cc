#include "lib/net/http1/connection.h"

#include <algorithm>
#include <cstring>
#include <exception>
#include <new>
#include <utility>

#include "lib/net/http1/message.h"
#include "lib/net/http1/normalize.h"

namespace discovery::http1 {
namespace {

/// Bodies up to this size are copied behind the head; larger ones are sent from where they are.
constexpr std::size_t kSmallBody = 2048;
/// The room for a head's next bytes, and for those of a body whose length is not known.
constexpr std::size_t kHeadRoom = 512;
constexpr std::size_t kBodyRoom = 16384;
/// So much of a body has its memory at once, and is received at once, if the client says that it comes.
constexpr std::size_t kBodyAtOnce = 64U << 10;

constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
constexpr std::string_view kChunkEnd = "\r\n";

constexpr std::string_view kPushedOut =
    "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
    "This agent has too many connections or requests without a token, please try again later";

/// What Consul answers to a client with too many connections, and a field for the limit.
std::string surplus_response(const ServerOptions& options) {
  return "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain\r\nContent-Length: 80\r\n"
         "Connection: close\r\nX-Discovery-Limit: limits.http_max_conns_per_client=" +
         std::to_string(options.max_connections_per_address) + "\r\n\r\n" + kTooManyConnections;
}

/// Status line and text for a head that is no request, as Go's net/http has them.
struct Refusal {
  std::string_view status;
  std::string_view text;
};

Refusal refusal(HeadError error) {
  const auto same = [](std::string_view text) { return Refusal{text, text}; };
  switch (error) {
    case HeadError::kTooManyFields:
      return same("431 Request Header Fields Too Large");
    case HeadError::kUnknownVersion:
      return same("505 HTTP Version Not Supported: unsupported protocol version");
    case HeadError::kUnknownCoding:
      return {"501 Not Implemented", "Unsupported transfer encoding"};
    case HeadError::kMissingHost:
      return same("400 Bad Request: missing required Host header");
    case HeadError::kSeveralHosts:
      return same("400 Bad Request: too many Host headers");
    case HeadError::kMalformedHost:
      return same("400 Bad Request: malformed Host header");
    case HeadError::kMalformed:
    case HeadError::kNone:
      break;
  }
  return same("400 Bad Request");
}

/// Whether an incomplete head is of another protocol, such as TLS, whose client would wait for an answer and
/// never end it. Takes constant time.
bool is_other_protocol(std::string_view start) {
  constexpr std::size_t kInspected = 256, kVersionSize = std::string_view(" HTTP/1.1").size();
  if (!start.empty() && start.front() != '\r' && static_cast<unsigned char>(start.front()) < ' ') return true;
  std::size_t end = start.substr(0, kInspected).find('\n');
  if (end == std::string_view::npos) return false;
  if (start[end - 1] == '\r') --end;
  return end < kVersionSize || !start.substr(end - kVersionSize).starts_with(" HTTP/");
}

/// Clients send this much in one write. If it arrives in pieces, they are refused and use HTTP/1.1.
bool asks_for_http2(std::string_view start) {
  constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  constexpr std::size_t kSetting = kPreface.size() + 9;  // after the frame's header
  const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(start[at]); };
  return start.size() > kSetting + 1 && start.starts_with(kPreface) &&
         byte(kSetting) * 256 + byte(kSetting + 1) == kCleartextSetting;
}

}  // namespace

Connection::Connection(ServerState& server, std::unique_ptr<env::Stream> stream)
    : server_(&server),
      stream_(std::move(stream)),
      address_(stream_->remote().is_unix() ? "" : stream_->remote().address) {}

Connection::~Connection() = default;

void Connection::serve(ServerState& server, std::unique_ptr<env::Stream> stream, bool surplus,
                       Successor successor) {
  auto* connection = new Connection(server, std::move(stream));
  connection->successor_ = successor;
  server.joined(*connection, connection->address_, surplus) ? connection->await_request()
                                                            : connection->refuse_surplus();
}

void Connection::refuse_surplus() {
  out_ = surplus_response(server_->options);
  forget_request();
  keep_alive_ = false;
  phase_ = Phase::kAnswering;
  write_out({}, {});
}

void Connection::push_out() {
  // A write that is being handled may still be applied, which 429 would deny.
  const bool awaits_response = phase_ == Phase::kBody || (phase_ == Phase::kHandling && only_reads_) ||
                               (phase_ == Phase::kHead && surplus_ && !has_share_);
  if (awaits_response && !writing_) {
    out_ = surplus_ ? surplus_response(server_->options) : std::string(kPushedOut);
    const std::string_view pieces[] = {out_};
    stream_->write(pieces, [](const Status&) {});
    stream_->close();  // sends what the socket takes at once
  }
  cut();
}

// --- reading
// ---------------------------------------------------------------------------------------------------------

void Connection::read() {
  if (reading_) return;  // the watch, whose bytes are taken for what is wanted by then
  watching_ =
      phase_ == Phase::kHandling || phase_ == Phase::kStreaming || (phase_ == Phase::kHead && in_.empty());
  if (phase_ == Phase::kHead && !in_.empty()) in_.reserve(kHeadRoom, server_->buffers);
  std::span<char> room = watching_ ? std::span<char>(watch_) : in_.space();
  if (phase_ == Phase::kLingering) room = server_->discarded;
  if (phase_ == Phase::kBody && incoming_->decoder.plain_content() > 0) room = make_room_in_place();
  if (uploading()) {
    if (!streamed_->upload.wants_more()) return;
    room = streamed_->buffer;
  }
  reading_ = true;
  stream_->read_some(room, [this](const Result<std::size_t>& result) { on_read(result); });
}

void Connection::on_read(const Result<std::size_t>& result) {
  reading_ = false;
  if (!result || *result == 0) return on_client_end(!result);
  server_->before_more_comes(*this);
  if (uploading()) return on_upload_read(*result);
  if (phase_ == Phase::kLingering) {
    drained_ += *result;
    return drained_ > server_->options.max_drain_bytes ? close() : read();
  }
  if (in_place_ > 0) {
    std::string& body = incoming_->request.body;
    body.resize(body.size() - std::exchange(in_place_, 0) + *result);
    incoming_->decoder.pass(*result);
    return continue_body();
  }
  if (watching_) {
    try {
      in_.reserve(*result, server_->buffers);
    } catch (const std::bad_alloc&) {
      return run_out_of_memory();
    }
    std::memcpy(in_.space().data(), watch_.data(), *result);
  }
  in_.added(*result);
  switch (phase_) {
    case Phase::kHead:
      return read_head();
    case Phase::kBody:
      return continue_body();
    case Phase::kHandling:
    case Phase::kStreaming:
      // The client has sent on. What it sends is kept for later, up to a bound.
      if (in_.size() < BufferPool::kSize) read();
      return;
    case Phase::kAnswering:
    case Phase::kLingering:
      return;
  }
}

void Connection::on_client_end(bool broken) {
  switch (phase_) {
    case Phase::kHead:
    case Phase::kBody:
    case Phase::kLingering:
      return close();
    case Phase::kAnswering:
      client_gone_ = true;
      keep_alive_ = false;
      if (broken) close();
      return;
    case Phase::kHandling:
    case Phase::kStreaming:
      // It may have ended its sending only: an answer that comes all the same is still sent.
      keep_alive_ = false;
      // Most likely it has hung up, and so could leave any number of requests behind.
      if (protected_) server_->expose(*this, Transfer::kUnverified);
      return broken ? cut() : report_end();
  }
}

// --- the request
// -----------------------------------------------------------------------------------------------------

void Connection::await_request() {
  phase_ = Phase::kHead;
  scanner_ = {};
  if (surplus_ && !protected_) server_->expose(*this);
  if (!in_.empty()) return read_head();
  wait_for(end_listeners_.any() ? Wait::kNothing : Wait::kRequest);
  end_listeners_.any() ? server_->protect(*this) : server_->expose(*this);
  in_.release(server_->buffers);
  note_memory();
  read();
}

void Connection::read_head() {
  try {
    look_for_head();
  } catch (const std::bad_alloc&) {
    run_out_of_memory();
  }
}

void Connection::look_for_head() {
  while (true) {
    const HeadScanner::Result found = scanner_.scan(in_.data());
    if (found == HeadScanner::Result::kNeedMore) break;
    if (scanner_.size() > server_->options.max_header_bytes) return reject(HeadError::kTooManyFields);
    if (scanner_.size() > 2) return parse_head(scanner_.size());
    // An empty line before a request is skipped (RFC 9112, section 2.2).
    in_.consume(scanner_.size());
    if (in_.empty()) return await_request();
    scanner_ = {};
  }
  if (is_other_protocol(in_.data())) return reject(HeadError::kMalformed);
  if (in_.size() >= server_->options.max_header_bytes) return reject(HeadError::kTooManyFields);
  if (waits_for_ != Wait::kHead) wait_for(Wait::kHead);  // from the first byte on
  read();
  note_memory();
}

void Connection::parse_head(std::size_t size) {
  if (const Successor successor = std::exchange(successor_, nullptr);
      successor != nullptr && asks_for_http2(in_.data()))
    return hand_over(successor);
  incoming_ = server_->take_incoming();
  Incoming& incoming = *incoming_;
  incoming.head_size = size;
  std::string_view head = in_.data().substr(0, size);
  if (scanner_.has_bare_lf()) {
    incoming.normalized_head = normalize_line_ends(head);
    head = incoming.normalized_head;
  }
  const HeadError error = parse_request_head(head, incoming.fields, incoming.request, incoming.head);
  if (error != HeadError::kNone) return reject(error);
  if (incoming.head.expect_other) return reject("417 Expectation Failed", {});
  const env::Endpoint& remote = stream_->remote();
  if (!remote.is_unix()) {
    incoming.request.remote_address = remote.address;
    incoming.request.remote_port = remote.port;
  }
  if (incoming.head.framing == Framing::kNone) {
    dispatch();
  } else {
    receive_body();
  }
}

void Connection::reject(HeadError error) {
  const Refusal answer = refusal(error);
  if (error != HeadError::kTooManyFields) return reject(answer.status, answer.text);
  reject(answer.status, head_too_large(server_->options));
}

void Connection::reject(std::string_view status, std::string_view text) {
  ++server_->counters.bad_requests;
  forget_request();
  keep_alive_ = false;
  phase_ = Phase::kAnswering;
  out_ = server_->take_output();
  out_ += "HTTP/1.1 ";
  out_ += status;
  out_ += "\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n";
  write_out(std::string(text), {});
}

void Connection::receive_body() {
  Incoming& incoming = *incoming_;
  Request& request = incoming.request;
  const std::uint64_t limit = server_->handler.body_limit(request);
  if (request.content_length.value_or(0) > limit) {
    request.body_too_large = true;
    return dispatch();
  }
  incoming.decoder.start(incoming.head.framing, request.content_length.value_or(0), limit);
  request.body.reserve(std::min<std::uint64_t>(request.content_length.value_or(0), kBodyAtOnce));
  phase_ = Phase::kBody;
  if (surplus_ && !protected_)
    server_->expose(*this, server_->handler.is_anonymous(request) ? Transfer::kNone : Transfer::kUnverified);
  wait_for(Wait::kBody);
  if (!incoming.head.expect_continue || request.version < 11 || in_.size() > incoming.head_size)
    return continue_body();
  make_room_for_body();
  writing_ = true;
  stream_->write(std::span(&kContinue, 1), [this](const Status& status) {
    writing_ = false;
    return status.ok() ? continue_body() : close();
  });
}

void Connection::continue_body() {
  if (writing_) return;  // the invitation; its end comes here again
  try {
    decode_body();
  } catch (const std::bad_alloc&) {
    run_out_of_memory();
  }
}

void Connection::decode_body() {
  Incoming& incoming = *incoming_;
  std::string_view bytes = in_.data().substr(incoming.head_size);
  const std::size_t before = bytes.size();
  const BodyDecoder::Result result = incoming.decoder.decode(bytes, incoming.request.body);
  switch (result) {
    case BodyDecoder::Result::kDone:
      incoming.head_size += before - bytes.size();
      return dispatch();
    case BodyDecoder::Result::kBad:
      return reject(HeadError::kMalformed);
    case BodyDecoder::Result::kTooLarge:
      incoming.request.body = {};
      incoming.request.body_too_large = true;
      return dispatch();
    case BodyDecoder::Result::kNeedMore:
      break;
  }
  in_.truncate(incoming.head_size);
  if (incoming.request.body.size() >= Upload::kPieceBytes && !reading_ &&
      server_->handler.streams_body(incoming.request))
    return begin_upload();
  if (!protected_) server_->expose(*this, transfers_);  // behind the connections that make no progress
  wait_for(Wait::kBody);
  make_room_for_body();
  note_memory();
  read();
}

/// What comes next is content only: it is received where it belongs.
std::span<char> Connection::make_room_in_place() {
  std::string& body = incoming_->request.body;
  const std::size_t before = body.size();
  in_place_ =
      static_cast<std::size_t>(std::min<std::uint64_t>(incoming_->decoder.plain_content(), kBodyAtOnce));
  body.resize(before + in_place_);
  return std::span(body).subspan(before);
}

/// The request's views move with what they point to.
void Connection::make_room_for_body() {
  Incoming& incoming = *incoming_;
  Request& request = incoming.request;
  const std::string_view before = in_.data();
  // Room for the watch, too, whose bytes must not move anything when they come.
  in_.reserve(incoming.decoder.plain_content() > 0 ? watch_.size() : kBodyRoom, server_->buffers);
  const char* const after = in_.data().data();
  if (after == before.data()) return;
  const auto move = [&](std::string_view& view) {
    // The path "/" of an absolute target without one is not in the buffer.
    const bool inside = std::greater_equal<>{}(view.data(), before.data()) &&
                        std::less<>{}(view.data(), before.data() + before.size());
    if (inside) view = {after + (view.data() - before.data()), view.size()};
  };
  move(request.method);
  move(request.target);
  move(request.host);
  for (Header& field : incoming.fields) {
    move(field.name);
    move(field.value);
  }
}

void Connection::dispatch() {
  Request& request = incoming_->request;
  has_share_ = !server_->handler.is_anonymous(request);
  if (!server_->admits(*this, stream_->remote(), has_share_)) return refuse_surplus();
  ++server_->counters.requests;
  ++server_->counters.waiting;
  if (request.body_too_large) ++server_->counters.bodies_too_large;
  phase_ = Phase::kHandling;
  wait_for(Wait::kNothing);
  responder_out_ = true;
  to_head_ = request.method == "HEAD";
  only_reads_ = to_head_ || request.method == "GET";
  http10_ = request.version < 11;
  keep_alive_ = request.keep_alive && !request.body_too_large && !request.body_continues;
  try {
    Responder responder(*this);
    if (!has_share_) {
      anonymous_ = server_->admit_anonymous(anonymous_link_);
    } else {
      server_->protect(*this);
    }
    server_->handler.handle(request, std::move(responder));
  } catch (const std::bad_alloc&) {  // its Responder has answered as it went
    ++server_->counters.out_of_memory;
    server_->free_reserve();
  }
  in_.consume(incoming_->head_size);
  forget_request();
  in_.shrink(server_->buffers);
  note_memory();
  if (phase_ != Phase::kHandling && phase_ != Phase::kStreaming) return;
  if (in_.empty()) in_.release(server_->buffers);
  if (!client_gone_) read();
}

void Connection::forget_request() {
  if (incoming_) server_->give_back(std::move(incoming_));
}

/// Tells the server when the memory that the request takes has changed; the usual small one is not counted.
void Connection::note_memory() {
  const auto beyond_small = [](std::size_t bytes) { return bytes > BufferPool::kSize ? bytes : 0; };
  std::size_t bytes = beyond_small(in_.capacity());
  if (incoming_) bytes += beyond_small(incoming_->request.body.capacity());
  if (incoming_) bytes += beyond_small(incoming_->normalized_head.capacity());
  if (bytes != held_) server_->holds(*this, held_, bytes);
}

/// While a request comes in.
void Connection::run_out_of_memory() {
  ++server_->counters.out_of_memory;
  server_->free_reserve();
  if (phase_ == Phase::kHead || phase_ == Phase::kBody) {
    try {
      return reject("503 Service Unavailable", kNoMemory);
    } catch (const std::bad_alloc&) {  // then without a word
    }
  }
  cut();
}

// --- the answer
// ------------------------------------------------------------------------------------------------------

void Connection::send(Response&& response) {
  if (is_refusal(response.status)) has_share_ = false;
  if (!end_waiting()) return;
  phase_ = Phase::kAnswering;
  if (response.body.size() > kSlice &&
      !server_->has_room_to_send(Download::of(response.body.view()), has_share_)) {
    response = text_response(503, kNoRoomToSend);
  }
  // A small response proves nothing, since some routes ignore the token.
  if (has_share_ && !protected_ && response.status == 200 && response.body.size() > kSlice)
    server_->expose(*this, Transfer::kVerified);
  begin_answer(response, false);
  write_out(with_body_ ? std::move(response.body) : Body(), {});
}

void Connection::begin_answer(const Response& response, bool streamed) {
  using BodyKind = HeadDetails::BodyKind;
  HeadDetails details;
  details.version = http10_ ? 10 : 11;
  details.body = has_no_body(response.status) ? BodyKind::kNone
                 : !streamed                  ? BodyKind::kLength
                 : http10_                    ? BodyKind::kUntilClose
                                              : BodyKind::kChunked;
  details.length = response.body.size();
  details.date = server_->date;
  with_body_ = !to_head_ && details.body != BodyKind::kNone;
  chunked_ = details.body == BodyKind::kChunked;
  keep_alive_ = keep_alive_ && !server_->closing && details.body != BodyKind::kUntilClose;
  details.keep_alive = keep_alive_;
  out_ = server_->take_output();
  append_response_head(out_, response, details);
}

void Connection::write_out(Body body, std::string_view tail) {
  body_sent_ = 0;
  if (body.size() <= kSmallBody) {
    out_ += body.view();
    out_ += tail;
    body_ = {};
    tail_ = {};
  } else {
    body_ = std::move(body);
    tail_ = tail;
    if (phase_ == Phase::kAnswering && body_.size() > kSlice) server_->sends(out_link_, body_.view());
  }
  write_slice();
}

void Connection::write_slice() {
  std::array<std::string_view, 3> pieces;
  std::size_t count = 0;
  if (!out_.empty()) pieces[count++] = out_;
  const std::string_view slice = body_.view().substr(body_sent_, kSlice);
  if (!slice.empty()) pieces[count++] = slice;
  if (body_sent_ + slice.size() == body_.size() && !tail_.empty()) pieces[count++] = tail_;
  body_sent_ += slice.size();
  if (out_link_.linked() || reserved_ > 0) server_->sends_on(*this);
  writing_ = true;
  wait_for(Wait::kWrite);
  stream_->write(std::span(pieces.data(), count), [this](const Status& status) { on_written(status); });
}

void Connection::on_written(const Status& status) {
  writing_ = false;
  if (!status.ok()) return cut();
  out_.clear();
  if (body_sent_ < body_.size()) return write_slice();
  forget_body();
  if (phase_ == Phase::kStreaming) {
    on_piece_written();
  } else {
    answered();
  }
}

void Connection::forget_body() {
  if (reserved_ > 0) out_link_.unlink();  // a stream that waits for its handler is not slow
  if (out_link_.linked()) server_->sent(out_link_, body_.view());
  body_ = {};
}

void Connection::answered() {
  server_->release_reservation(*this);
  server_->give_back(std::move(out_));
  out_.clear();
  if (!keep_alive_) return linger();
  if (server_->closing && in_.empty()) return close();
  await_request();
}

void Connection::start_stream(Response&& head) {
  phase_ = Phase::kStreaming;
  if (!stream_) return;
  begin_answer(head, true);
  piece_ = std::move(head.body);
  write_piece();
}

void Connection::write(Body&& piece, UniqueFunction<void(Status)> done) {
  piece_ = std::move(piece);
  piece_done_ = std::move(done);
  if (!stream_) return call_later(&Connection::report_end);
  if (writing_) {
    piece_waits_ = true;
  } else {
    write_piece();
  }
}

void Connection::reserve(std::size_t bytes, UniqueFunction<void(Status)> done) {
  const Status status = stream_ ? server_->reserve(*this, bytes) : Status();
  if (reserved_ > 0 && writing_ && stream_) server_->sends_on(*this);
  if (done) done(status);
}

void Connection::write_piece() {
  Body piece = std::exchange(piece_, {});
  if (!with_body_) piece = {};
  if (out_.empty() && piece.empty()) return call_later(&Connection::on_piece_written);
  if (chunked_ && !piece.empty()) append_chunk_head(out_, piece.size());
  const std::string_view tail = chunked_ && !piece.empty() ? kChunkEnd : std::string_view();
  write_out(std::move(piece), tail);
}

void Connection::on_piece_written() {
  wait_for(Wait::kNothing);
  if (std::exchange(piece_waits_, false)) return write_piece();
  if (end_waits_) return end_stream();
  if (piece_done_) {
    UniqueFunction<void(Status)> done = std::move(piece_done_);
    done(Status());
  }
}

void Connection::finish() {
  if (!end_waiting()) return;
  if (writing_) {
    if (has_share_ && !protected_) server_->expose(*this, Transfer::kVerified);  // streams check the token
    end_waits_ = true;
  } else {
    end_stream();
  }
}

void Connection::end_stream() {
  end_waits_ = false;
  phase_ = Phase::kAnswering;
  if (!chunked_ || !with_body_) return call_later(&Connection::answered);
  append_chunk_head(out_, 0);
  write_out({}, {});
}

void Connection::linger() {
  server_->release_reservation(*this);
  in_.release(server_->buffers);
  note_memory();
  if (client_gone_) return close();
  stream_->shutdown_send();
  phase_ = Phase::kLingering;
  if (surplus_ && !protected_) server_->expose(*this);
  if (streamed_) std::string().swap(streamed_->upload.bytes());
  wait_for(Wait::kLinger);
  read();
}

void Connection::abandon() noexcept {
  if (phase_ == Phase::kStreaming) {
    if (!end_waiting()) return;
    // Without the last chunk, the client does not take a part for the whole.
    keep_alive_ = false;
    piece_waits_ = false;
    if (!writing_) return linger();
    phase_ = Phase::kAnswering;
    return;
  }
  if (client_gone_) {
    if (end_waiting()) close();
    return;
  }
  if (server_ != nullptr) ++server_->counters.unanswered;
  try {
    const bool no_memory = std::uncaught_exceptions() > 0;
    if (no_memory && server_ != nullptr) server_->free_reserve();
    send(no_memory ? text_response(503, kNoMemory) : text_response(500, "Internal Server Error"));
  } catch (const std::bad_alloc&) {
    cut();
  }
}

}  // namespace discovery::http1
