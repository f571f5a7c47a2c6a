#include "lib/net/http2/server.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>

namespace discovery::http2 {
namespace {

constexpr std::size_t kServerReadBytes = 16384;
/// So much is gathered for one write.
constexpr std::size_t kServerWriteBytes = 65536;

}  // namespace

/// nghttp2 calls these inside of mem_recv() and mem_send(). What they find out is told afterwards, since
/// whoever is told may destroy the connection.
struct ServerConnection::Callbacks {
  static ServerConnection& connection(void* user) { return *static_cast<ServerConnection*>(user); }

  static int on_begin_headers(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST)
      connection(user).exchanges_.try_emplace(frame->hd.stream_id);
    return 0;
  }

  // NOLINTNEXTLINE(readability-function-size): the signature is nghttp2's
  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t,
                       void* user) {
    Exchange* const exchange = connection(user).find(frame->hd.stream_id);
    if (exchange == nullptr) return 0;
    exchange->field_bytes += name_size + value_size;
    if (exchange->field_bytes > connection(user).limits_.max_field_bytes)
      return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;  // ends this request alone
    if (!connection(user).charge(frame->hd.stream_id, *exchange, sizeof(Field) + name_size + value_size))
      return 0;
    const std::string_view field = text_of(name, name_size);
    std::string text(text_of(value, value_size));
    if (field == ":method") {
      exchange->request.method = std::move(text);
    } else if (field == ":path") {
      exchange->request.path = std::move(text);
    } else {
      exchange->request.fields.push_back({std::string(field), std::move(text)});
    }
    return 0;
  }

  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t stream, const std::uint8_t* data,
                     std::size_t size, void* user) {
    ServerConnection& self = connection(user);
    Exchange* const exchange = self.find(stream);
    if (exchange == nullptr) return 0;
    if (exchange->request.body.size() + size > self.limits_.max_body_bytes) {
      self.reset(stream, *exchange, NGHTTP2_CANCEL);
    } else if (self.charge(stream, *exchange, size)) {
      exchange->request.body.append(text_of(data, size));
    }
    return 0;
  }

  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    const bool is_request = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    if (!is_request || (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    ServerConnection& self = connection(user);
    Exchange* const exchange = self.find(frame->hd.stream_id);
    if (exchange == nullptr) return 0;
    self.pending_bytes_ -= std::exchange(exchange->pending_bytes, 0);
    self.decided_.emplace_back(
        [&self, stream = frame->hd.stream_id, request = std::move(exchange->request)]() mutable {
          self.take_(std::move(request), Reply(self, stream));
        });
    return 0;
  }

  static int on_stream_close(nghttp2_session*, std::int32_t stream, std::uint32_t, void* user) {
    ServerConnection& self = connection(user);
    const auto found = self.exchanges_.find(stream);
    if (found == self.exchanges_.end()) return 0;
    if (found->second.gone && !found->second.ended) self.decided_.push_back(std::move(found->second.gone));
    self.pending_bytes_ -= found->second.pending_bytes;
    self.exchanges_.erase(found);
    return 0;
  }

  static ssize_t read_data(nghttp2_session* session, std::int32_t stream, std::uint8_t* out, std::size_t size,
                           std::uint32_t* flags, nghttp2_data_source*, void* user) {
    ServerConnection& self = connection(user);
    Exchange* const exchange = self.find(stream);
    if (exchange == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const std::size_t count = exchange->data.copy(reinterpret_cast<char*>(out), size, exchange->sent);
    exchange->sent += count;
    const bool drained = exchange->sent == exchange->data.size();
    // Dropping the sent half moves each byte about once, even if the reader never catches up.
    if (2 * exchange->sent >= exchange->data.size()) {
      exchange->data.erase(0, std::exchange(exchange->sent, 0));
      if (drained && exchange->data.capacity() > kServerWriteBytes) exchange->data.shrink_to_fit();
    }
    if (drained && exchange->ended) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (!exchange->trailers.empty()) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        const std::vector<nghttp2_nv> fields = name_values(exchange->trailers);
        nghttp2_submit_trailer(session, stream, fields.data(), fields.size());
      }
      return static_cast<ssize_t>(count);
    }
    if (count == 0) return NGHTTP2_ERR_DEFERRED;
    if (drained && exchange->drained) {
      self.decided_.emplace_back([weak = std::weak_ptr(exchange->drained)] {
        if (const auto call = weak.lock()) (*call)();
      });
    }
    return static_cast<ssize_t>(count);
  }
};

ServerConnection::ServerConnection(env::Env& env, std::unique_ptr<env::Stream> stream, const Limits& limits,
                                   Take take, Ended ended)
    : env_(env),
      limits_(limits),
      take_(std::move(take)),
      ended_(std::move(ended)),
      stream_(std::move(stream)),
      session_(nullptr, nghttp2_session_del),
      in_(kServerReadBytes, '\0') {}

ServerConnection::~ServerConnection() = default;

Result<std::unique_ptr<ServerConnection>> ServerConnection::open(env::Env& env,
                                                                 std::unique_ptr<env::Stream> stream,
                                                                 const Limits& limits, Take take,
                                                                 Ended ended) {
  std::unique_ptr<ServerConnection> connection(
      new ServerConnection(env, std::move(stream), limits, std::move(take), std::move(ended)));
  if (Status status = connection->begin(); !status.ok()) return status;
  return connection;
}

Status ServerConnection::begin() {
  Status no_memory(Code::kResourceExhausted, "no memory for a connection of HTTP/2");
  nghttp2_session_callbacks* callbacks = nullptr;
  if (nghttp2_session_callbacks_new(&callbacks) != 0) return no_memory;
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, Callbacks::on_begin_headers);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_stream_close);
  nghttp2_session* session = nullptr;
  const int made = nghttp2_session_server_new(&session, callbacks, this);
  nghttp2_session_callbacks_del(callbacks);
  if (made != 0) return no_memory;
  session_.reset(session);
  const std::array<nghttp2_settings_entry, 1> settings = {
      {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limits_.max_requests}}};
  if (nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings.data(), settings.size()) != 0)
    return no_memory;
  send();
  read();
  return {};
}

ServerConnection::Exchange* ServerConnection::find(std::int32_t stream) {
  const auto found = exchanges_.find(stream);
  return found == exchanges_.end() ? nullptr : &found->second;
}

bool ServerConnection::charge(std::int32_t stream, Exchange& exchange, std::size_t bytes) {
  if (pending_bytes_ + bytes > limits_.max_pending_bytes) {
    reset(stream, exchange, NGHTTP2_REFUSED_STREAM);
    return false;
  }
  pending_bytes_ += bytes;
  exchange.pending_bytes += bytes;
  return true;
}

void ServerConnection::reset(std::int32_t stream, const Exchange& exchange, std::uint32_t error) {
  nghttp2_submit_rst_stream(session_.get(), NGHTTP2_FLAG_NONE, stream, error);
  pending_bytes_ -= exchange.pending_bytes;
  exchanges_.erase(stream);
}

std::size_t ServerConnection::buffered_bytes() const {
  std::size_t bytes = pending_bytes_;
  for (const auto& [stream, exchange] : exchanges_) bytes += exchange.data.size();
  return bytes;
}

void ServerConnection::read() {
  stream_->read_some(in_, [this](const Result<std::size_t>& size) {
    const bool taken = size.ok() && *size > 0 &&
                       nghttp2_session_mem_recv(
                           session_.get(), reinterpret_cast<const std::uint8_t*>(in_.data()), *size) >= 0;
    if (!taken) {
      end();
    } else {
      send();
      if (stream_) read();
    }
    tell();  // may destroy this
  });
}

void ServerConnection::send() {
  if (writing_ || !stream_) return;
  out_.clear();
  while (out_.size() < kServerWriteBytes) {
    const std::uint8_t* bytes = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_.get(), &bytes);
    if (size < 0) return end();
    if (size == 0) break;
    out_.append(text_of(bytes, static_cast<std::size_t>(size)));
  }
  if (out_.empty()) {
    if (nghttp2_session_want_read(session_.get()) == 0 && nghttp2_session_want_write(session_.get()) == 0)
      end();
    return;
  }
  writing_ = true;
  const std::array<std::string_view, 1> pieces = {out_};
  stream_->write(pieces, [this](const Status& status) {
    writing_ = false;
    if (!status.ok()) return;  // reading says so as well
    send();
    tell();  // may destroy this
  });
}

/// What several answers have to say goes together, and none of it inside of their calls.
void ServerConnection::send_soon() {
  if (std::exchange(posted_, true)) return;
  env_.post(lifetime_.guard([this] {
    posted_ = false;
    send();
    tell();
  }));
}

void ServerConnection::end() {
  if (!stream_) return;
  stream_.reset();
  for (auto& [stream, exchange] : exchanges_)
    if (exchange.gone && !exchange.ended) decided_.push_back(std::move(exchange.gone));
  exchanges_.clear();
  pending_bytes_ = 0;
  if (ended_) decided_.push_back(std::move(ended_));
  send_soon();
}

void ServerConnection::tell() {
  const auto alive = lifetime_.token();
  for (auto& decided : std::exchange(decided_, {})) {
    decided();
    if (alive.expired()) return;
  }
}

ServerConnection::Reply::~Reply() {
  ServerConnection* const connection = live_connection();
  if (!connection) return;
  ServerConnection& self = *connection;
  Exchange* const exchange = self.find(stream_);
  if (exchange == nullptr) return;
  exchange->drained = nullptr;
  exchange->gone = nullptr;
  if (exchange->ended) return;
  nghttp2_submit_rst_stream(self.session_.get(), NGHTTP2_FLAG_NONE, stream_, NGHTTP2_CANCEL);
  self.send_soon();
}

void ServerConnection::Reply::begin(const std::vector<Field>& fields) {
  ServerConnection* const connection = live_connection();
  if (!connection || connection->find(stream_) == nullptr) return;
  const std::vector<nghttp2_nv> pairs = name_values(fields);
  const nghttp2_data_provider data{{.ptr = nullptr}, Callbacks::read_data};
  nghttp2_submit_response(connection->session_.get(), stream_, pairs.data(), pairs.size(), &data);
  connection->send_soon();
}

void ServerConnection::Reply::send(std::string_view data) {
  ServerConnection* const connection = live_connection();
  Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  if (exchange == nullptr || exchange->ended) return;
  exchange->data += data;
  nghttp2_session_resume_data(connection->session_.get(), stream_);
  connection->send_soon();
}

void ServerConnection::Reply::end(std::vector<Field> trailers) {
  ServerConnection* const connection = live_connection();
  Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  if (exchange == nullptr || exchange->ended) return;
  exchange->ended = true;
  exchange->trailers = std::move(trailers);
  nghttp2_session_resume_data(connection->session_.get(), stream_);
  connection->send_soon();
}

void ServerConnection::Reply::refuse(const std::vector<Field>& fields) {
  ServerConnection* const connection = live_connection();
  Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  if (exchange == nullptr || exchange->ended) return;
  exchange->ended = true;
  const std::vector<nghttp2_nv> pairs = name_values(fields);
  nghttp2_submit_response(connection->session_.get(), stream_, pairs.data(), pairs.size(), nullptr);
  connection->send_soon();
}

std::size_t ServerConnection::Reply::unsent() const {
  ServerConnection* const connection = live_connection();
  const Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  return exchange == nullptr ? 0 : exchange->data.size() - exchange->sent;
}

void ServerConnection::Reply::watch(UniqueFunction<void()> drained, UniqueFunction<void()> gone) {
  ServerConnection* const connection = live_connection();
  if (!connection) return;
  Exchange* const exchange = connection->find(stream_);
  if (exchange == nullptr) {  // it went before it was watched
    if (gone) connection->decided_.push_back(std::move(gone));
    return connection->send_soon();
  }
  exchange->drained = std::make_shared<UniqueFunction<void()>>(std::move(drained));
  exchange->gone = std::move(gone);
}

}  // namespace discovery::http2
