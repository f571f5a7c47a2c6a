#include "lib/net/http2/server_session.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <new>
#include <utility>

namespace discovery::http2 {
namespace {

constexpr std::size_t kIdleReadBytes = 1024;
constexpr std::size_t kBusyReadBytes = 16384;
constexpr std::size_t kWriteBatchBytes = 65536;
constexpr std::int32_t kConnectionWindowBytes = 4 << 20;
constexpr std::size_t kFieldOverheadBytes = 32;
/// Bounds what header compression can expand one read to.
constexpr std::size_t kMaxQueuedHeadBytes = std::size_t{2} << 20;
/// With more frames than this waiting for a client, its input is not read.
constexpr std::size_t kMaxQueuedFrames = 4096;
constexpr Duration kCloseTimeout = std::chrono::seconds(1);
constexpr Duration kCheckResolution = std::chrono::milliseconds(100);

/// Raises limits that nghttp2 has had since 1.57 and 1.61, or as backports. Its defaults close a connection
/// for 150 KB of header fields, or when a client cancels a thousand blocking queries.
template <class Option>
void raise_limits(Option* option, std::size_t max_head_bytes) {
  constexpr std::size_t kFrameBytes = 16384, kSpareFrames = 8;
  constexpr std::uint64_t kResetBurst = 16384, kResetsPerSecond = 1000;
  if constexpr (requires { nghttp2_option_set_max_continuations(option, 0); })
    nghttp2_option_set_max_continuations(option, 2 * max_head_bytes / kFrameBytes + kSpareFrames);
  if constexpr (requires { nghttp2_option_set_stream_reset_rate_limit(option, 0, 0); })
    nghttp2_option_set_stream_reset_rate_limit(option, kResetBurst, kResetsPerSecond);
}

bool ends_stream(const nghttp2_frame& frame) {
  return (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) &&
         (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

}  // namespace

/// These only queue events, because the owner may destroy the session when it gets one.
struct ServerSession::Callbacks {
  /// Keeps exceptions out of nghttp2.
  template <class Body>
  static int run(void* user, const Body& body) {
    try {
      body(*static_cast<ServerSession*>(user));
      return 0;
    } catch (const std::bad_alloc&) {
      return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
  }

  static int on_begin_frame(nghttp2_session*, const nghttp2_frame_hd* header, void* user) {
    return run(user, [&](ServerSession& self) {
      if (header->type != NGHTTP2_CONTINUATION && self.head_) take_head(self);  // it was malformed
    });
  }

  static int on_begin_headers(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    return run(user, [&](ServerSession& self) {
      if (frame->headers.cat != NGHTTP2_HCAT_REQUEST) return;
      self.head_ = std::make_unique<RequestHead>();
      self.head_since_ = self.read_at_;
    });
  }

  // NOLINTNEXTLINE(readability-function-size): the signature is nghttp2's
  static int on_header(nghttp2_session*, const nghttp2_frame*, const std::uint8_t* name_bytes,
                       std::size_t name_size, const std::uint8_t* value_bytes, std::size_t value_size,
                       std::uint8_t, void* user) {
    return run(user, [&](ServerSession& self) {
      if (!self.head_ || self.head_->too_large) return;  // trailers are discarded
      RequestHead& head = *self.head_;
      head.bytes += name_size + value_size + kFieldOverheadBytes;
      head.too_large = head.bytes > self.options_.max_head_bytes;
      if (head.too_large) return;
      const std::string_view name = text_of(name_bytes, name_size), value = text_of(value_bytes, value_size);
      if (!name.starts_with(':')) {
        head.fields.push_back({std::string(name), std::string(value)});
      } else if (name == ":method") {
        head.method = value;
      } else if (name == ":path") {
        head.path = value;
      } else if (name == ":authority") {
        head.authority = value;
      }
    });
  }

  static std::unique_ptr<RequestHead> take_head(ServerSession& self) {
    self.head_since_.reset();
    return std::move(self.head_);
  }

  static int on_invalid_frame(nghttp2_session*, const nghttp2_frame*, int, void* user) {
    return run(user, [](ServerSession& self) {
      if (self.head_) take_head(self);
    });
  }

  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    return run(user, [&](ServerSession& self) {
      const StreamId id = frame->hd.stream_id;
      if (std::unique_ptr<RequestHead> head = take_head(self)) {
        self.streams_.emplace(id, Output{});
        // The client will repeat a request that follows GOAWAY, even if that frame is still queued.
        if (self.draining_ || self.queued_head_bytes_ > kMaxQueuedHeadBytes)
          return self.reset(id, ResetCode::kRefused);
        self.queued_head_bytes_ += head->bytes;
        head->has_body = !ends_stream(*frame);
        self.events_.push_back({Event::Kind::kRequest, id, {}, std::move(head)});
      }
      if (ends_stream(*frame)) self.events_.push_back({Event::Kind::kRequestEnd, id});
      if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
        StreamId pinged = 0;  // as in a keepalive ping
        std::memcpy(&pinged, frame->ping.opaque_data, sizeof pinged);
        self.events_.push_back({Event::Kind::kPingReply, pinged});
      }
    });
  }

  static int on_data(nghttp2_session* session, std::uint8_t, StreamId id, const std::uint8_t* data,
                     std::size_t size, void* user) {
    // Only the stream's window waits for the owner, so that a paused stream does not stall the others.
    nghttp2_session_consume_connection(session, size);
    return run(user, [&](ServerSession& self) {
      self.events_.push_back({Event::Kind::kData, id, text_of(data, size)});
    });
  }

  static int on_frame_sent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (!static_cast<ServerSession*>(user)->options_.reset_after_response) return 0;
    if (ends_stream(*frame) && nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0)
      nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    return 0;
  }

  static int on_frame_not_sent(nghttp2_session*, const nghttp2_frame* frame, int, void* user) {
    return run(user, [&](ServerSession& self) {
      if (frame->hd.type == NGHTTP2_HEADERS) self.reset(frame->hd.stream_id, ResetCode::kInternal);
    });
  }

  static int on_stream_close(nghttp2_session*, StreamId id, std::uint32_t, void* user) {
    return run(user, [&](ServerSession& self) {
      if (!self.streams_.contains(id)) return;
      self.events_.push_back({Event::Kind::kStreamClosed, id});
      self.streams_.erase(id);
    });
  }

  static ssize_t read_body(nghttp2_session* session, StreamId id, std::uint8_t* to, std::size_t room,
                           std::uint32_t* flags, nghttp2_data_source*, void* user) {
    std::size_t count = 0;
    const int error = run(user, [&](ServerSession& self) {
      const auto found = self.streams_.find(id);
      if (found == self.streams_.end()) return;
      Output& output = found->second;
      count = output.unsent.copy(reinterpret_cast<char*>(to), room);
      output.unsent.remove_prefix(count);
      output.progress_at = self.write_at_;
      // Dropping the sent half moves each byte about once, even if the reader never catches up.
      if (output.buffer.size() > 2 * output.unsent.size()) {
        std::string(output.unsent).swap(output.buffer);
        output.unsent = output.buffer;
      }
      if (!output.unsent.empty()) return;
      if (!output.finished) {
        if (count > 0) self.events_.push_back({Event::Kind::kDrained, id});
        return;
      }
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (output.trailers.empty()) return;
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      const std::vector<nghttp2_nv> fields = name_values(output.trailers);
      nghttp2_submit_trailer(session, id, fields.data(), fields.size());
    });
    if (error != 0) return error;
    if (count == 0 && (*flags & NGHTTP2_DATA_FLAG_EOF) == 0) return NGHTTP2_ERR_DEFERRED;
    return static_cast<ssize_t>(count);
  }
};

ServerSession::ServerSession(env::Env& env, std::unique_ptr<env::Stream> socket, const Options& options,
                             Owner& owner)
    : env_(env),
      options_(options),
      owner_(owner),
      session_(nullptr, nghttp2_session_del),
      read_at_(now()),
      head_since_(read_at_),
      socket_(std::move(socket)),
      timer_(env.make_timer()) {
  if (!start()) socket_.reset();
  check_timeouts();
  advance_soon();
}

ServerSession::~ServerSession() = default;

bool ServerSession::start() {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* option = nullptr;
  if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0) {
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, Callbacks::on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, Callbacks::on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_header);
    // Without this, nghttp2 1.67 drops an invalid field, such as a token, and lets the request through.
    nghttp2_session_callbacks_set_on_invalid_header_callback(
        callbacks, [](auto...) -> int { return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; });
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, Callbacks::on_invalid_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, Callbacks::on_frame_sent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, Callbacks::on_frame_not_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_stream_close);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    raise_limits(option, options_.max_head_bytes);
    nghttp2_option_set_no_http_messaging(option, options_.validate_http ? 0 : 1);
    // Otherwise a token with a trailing space would be dropped, and the request run without it.
    nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(option, 1);
    nghttp2_session* session = nullptr;
    if (nghttp2_session_server_new2(&session, callbacks, this, option) == 0) session_.reset(session);
  }
  nghttp2_option_del(option);
  nghttp2_session_callbacks_del(callbacks);
  const std::array<nghttp2_settings_entry, 3> settings = {
      {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, options_.max_streams},
       {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<std::uint32_t>(options_.max_head_bytes)},
       {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, options_.stream_window_bytes}}};
  return session_ &&
         nghttp2_submit_settings(session_.get(), NGHTTP2_FLAG_NONE, settings.data(), settings.size()) == 0 &&
         nghttp2_session_set_local_window_size(session_.get(), NGHTTP2_FLAG_NONE, 0,
                                               kConnectionWindowBytes) == 0;
}

void ServerSession::respond(StreamId id, std::span<const nghttp2_nv> fields, bool has_body) {
  Output* const output = resume(id);
  if (output == nullptr) return;
  output->finished = !has_body;
  const nghttp2_data_provider body{{.ptr = nullptr}, Callbacks::read_body};
  if (nghttp2_submit_response(session_.get(), id, fields.data(), fields.size(), has_body ? &body : nullptr) !=
      0)
    reset(id, ResetCode::kInternal);
}

void ServerSession::invite_body(StreamId id) {
  if (resume(id) == nullptr) return;
  const nghttp2_nv status = name_value(":status", "100");
  nghttp2_submit_headers(session_.get(), NGHTTP2_FLAG_NONE, id, nullptr, &status, 1, nullptr);
}

void ServerSession::send(StreamId id, std::string_view data) {
  Output* const output = resume(id);
  if (output == nullptr) return;
  const std::size_t sent = output->buffer.size() - output->unsent.size();
  output->buffer += data;
  output->unsent = std::string_view(output->buffer).substr(sent);
}

void ServerSession::send_borrowed(StreamId id, std::string_view data) {
  if (Output* const output = resume(id)) output->unsent = data;
}

void ServerSession::finish(StreamId id, std::vector<Field> trailers) {
  Output* const output = resume(id);
  if (output == nullptr) return;
  output->finished = true;
  output->trailers = std::move(trailers);
}

ServerSession::Output* ServerSession::resume(StreamId id) {
  const auto found = streams_.find(id);
  if (found == streams_.end() || found->second.finished) return nullptr;
  Output& output = found->second;
  if (output.unsent.empty() && options_.write_timeout > Duration::zero()) {
    output.progress_at = now();
    check_at(output.progress_at + options_.write_timeout);
  }
  nghttp2_session_resume_data(session_.get(), id);
  advance_soon();
  return &output;
}

void ServerSession::reset(StreamId id, ResetCode code) {
  if (streams_.erase(id) == 0) return;
  nghttp2_submit_rst_stream(session_.get(), NGHTTP2_FLAG_NONE, id, static_cast<std::uint32_t>(code));
  events_.push_back({Event::Kind::kStreamClosed, id});
  advance_soon();
}

void ServerSession::consume(StreamId id, std::size_t bytes) {
  if (bytes == 0 || !streams_.contains(id)) return;
  nghttp2_session_consume_stream(session_.get(), id, bytes);
  advance_soon();
}

void ServerSession::ping(StreamId id) {
  if (!streams_.contains(id)) return;
  std::array<std::uint8_t, sizeof(nghttp2_ping::opaque_data)> payload{};
  std::memcpy(payload.data(), &id, sizeof id);
  if (nghttp2_submit_ping(session_.get(), NGHTTP2_FLAG_NONE, payload.data()) != 0)
    reset(id, ResetCode::kInternal);
  advance_soon();
}

void ServerSession::drain() {
  if (!socket_ || std::exchange(draining_, true)) return;
  nghttp2_submit_goaway(session_.get(), NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(session_.get()), NGHTTP2_NO_ERROR, nullptr,
                        0);
  advance_soon();
}

std::size_t ServerSession::unsent(StreamId id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? 0 : found->second.unsent.size();
}

std::size_t ServerSession::buffered(StreamId id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? 0 : found->second.buffer.size();
}

void ServerSession::read() {
  if (reading_ || !socket_) return;
  if (!out_.empty() && nghttp2_session_get_outbound_queue_size(session_.get()) > kMaxQueuedFrames) return;
  const std::size_t room = last_read_bytes_ < kIdleReadBytes ? kIdleReadBytes : kBusyReadBytes;
  if (in_.size() != room) in_ = std::vector<char>(room);
  reading_ = true;
  socket_->read_some(in_, [this](const Result<std::size_t>& size) { on_read(size); });
}

void ServerSession::on_read(const Result<std::size_t>& size) {
  reading_ = false;
  read_at_ = now();
  if (std::exchange(ping_since_, std::nullopt)) check_at(read_at_ + options_.keepalive_interval);
  last_read_bytes_ = size.ok() ? *size : 0;
  queued_head_bytes_ = 0;
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(in_.data());
  if (last_read_bytes_ == 0 ||
      (!linger_since_ && nghttp2_session_mem_recv(session_.get(), bytes, last_read_bytes_) < 0) ||
      (head_since_ && expired(*head_since_, options_.head_timeout)))
    socket_.reset();
  advance();
}

void ServerSession::write() {
  if (!out_.empty() || !socket_ || linger_since_) return;
  write_at_ = now();
  while (out_.size() < kWriteBatchBytes) {
    const std::uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_.get(), &bytes);
    if (size < 0) return socket_.reset();
    if (size == 0) break;
    out_.append(text_of(bytes, static_cast<std::size_t>(size)));
  }
  if (out_.empty()) {
    out_.shrink_to_fit();
    if (nghttp2_session_want_read(session_.get()) == 0 && nghttp2_session_want_write(session_.get()) == 0)
      linger();
    return;
  }
  if (options_.write_timeout > Duration::zero()) check_at(write_at_ + options_.write_timeout);
  const std::string_view piece = out_;
  socket_->write({&piece, 1}, [this](const Status& status) {
    out_.clear();
    if (!status.ok()) socket_.reset();
    advance();
  });
}

/// Closing with unread input would reset the connection, and the client could lose the last response.
void ServerSession::linger() {
  socket_->shutdown_send();
  linger_since_ = now();
  check_at(*linger_since_ + kCloseTimeout);
}

void ServerSession::advance_soon() {
  if (advancing_) return;
  env_.post(lifetime_.guard([this] { advance(); }));
  advancing_ = true;
}

void ServerSession::advance() {
  const auto alive = lifetime_.token();
  advancing_ = true;
  try {
    do {
      for (Event& event : std::exchange(events_, {})) {
        deliver(event);
        if (alive.expired()) return;
      }
      write();
    } while (!events_.empty());
    read();
  } catch (const std::bad_alloc&) {
    if (alive.expired()) return;
    socket_.reset();
  }
  advancing_ = false;
  if (socket_) {
    const std::size_t bytes = head_ ? head_->bytes : 0;
    if (std::exchange(reported_head_bytes_, bytes) != bytes) owner_.on_partial_head(bytes);
    return;
  }
  events_.clear();
  streams_.clear();
  if (!std::exchange(closed_, true)) owner_.on_session_closed();
}

void ServerSession::deliver(Event& event) {
  if (event.kind != Event::Kind::kStreamClosed && !streams_.contains(event.id)) return;
  switch (event.kind) {
    case Event::Kind::kRequest:
      return owner_.on_request(event.id, std::move(*event.head));
    case Event::Kind::kData:
      return owner_.on_data(event.id, event.data);
    case Event::Kind::kRequestEnd:
      return owner_.on_request_end(event.id);
    case Event::Kind::kDrained:
      if (unsent(event.id) == 0) owner_.on_drained(event.id);
      return;
    case Event::Kind::kPingReply:
      return owner_.on_ping_reply(event.id);
    case Event::Kind::kStreamClosed:
      return owner_.on_stream_closed(event.id);
  }
}

void ServerSession::check_at(Duration deadline) {
  if (next_check_ && *next_check_ <= deadline) return;
  next_check_ = deadline;
  timer_->start(std::max(deadline - now(), kCheckResolution), [this] {
    next_check_.reset();
    check_timeouts();
    advance();
  });
}

bool ServerSession::expired(Duration start, Duration timeout) {
  if (timeout <= Duration::zero()) return false;
  if (now() - start >= timeout) return true;
  check_at(start + timeout);
  return false;
}

void ServerSession::check_timeouts() {
  if (!socket_) return;
  if (!ping_since_ && expired(read_at_, options_.keepalive_interval)) {
    nghttp2_submit_ping(session_.get(), NGHTTP2_FLAG_NONE, nullptr);
    ping_since_ = now();
  }
  if ((head_since_ && expired(*head_since_, options_.head_timeout)) ||
      (ping_since_ && expired(*ping_since_, options_.keepalive_timeout)) ||
      (linger_since_ && expired(*linger_since_, kCloseTimeout)) ||
      (!out_.empty() && expired(write_at_, options_.write_timeout)))
    return socket_.reset();
  for (auto next = streams_.begin(); next != streams_.end();) {
    const auto& [id, output] = *next++;
    if ((output.finished || !output.unsent.empty()) && expired(output.progress_at, options_.write_timeout))
      reset(id, ResetCode::kCancel);
  }
}

}  // namespace discovery::http2
