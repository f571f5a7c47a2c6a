#pragma once

#include <array>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/foundation/env/env.h"
#include "lib/net/http2/nghttp2.h"

namespace discovery::http2 {

/// An HTTP/2 client whose streams stay open in both directions, and which can stall them.
class DuplexClient {
 public:
  struct Stream {
    std::int32_t id = 0;
    std::map<std::string, std::string> fields;  ///< headers and trailers
    std::string received, unsent;
    bool reads = true;  ///< whether it opens its window again
    bool ending = false;
    std::optional<std::uint32_t> closed;  ///< with this error code
  };

  DuplexClient(env::Env& env, const env::Endpoint& to) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* option = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_option_new(&option);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new2(&session_, callbacks, &streams_, option);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    nghttp2_submit_settings(session_, 0, nullptr, 0);
    env.connect(to, std::chrono::seconds(1), [this](Result<std::unique_ptr<env::Stream>> socket) {
      socket_ = *std::move(socket);
      read();
      flush();
    });
  }
  ~DuplexClient() { nghttp2_session_del(session_); }
  DuplexClient(const DuplexClient&) = delete;
  DuplexClient& operator=(const DuplexClient&) = delete;

  /// Only POST has a body.
  Stream& open(const std::string& method, const std::string& path, std::vector<Field> fields = {}) {
    fields.insert(fields.begin(),
                  {{":method", method}, {":scheme", "http"}, {":authority", authority}, {":path", path}});
    const nghttp2_data_provider body{{.ptr = nullptr}, read_body};
    const std::int32_t id =
        nghttp2_submit_request(session_, nullptr, name_values(fields).data(), fields.size(),
                               method == "POST" ? &body : nullptr, nullptr);
    streams_[id].id = id;
    flush();
    return streams_[id];
  }
  void send(Stream& stream, std::string_view bytes, bool last = false) {
    stream.unsent += bytes;
    stream.ending = last;
    nghttp2_session_resume_data(session_, stream.id);
    flush();
  }
  void cancel(const Stream& stream) {
    nghttp2_submit_rst_stream(session_, 0, stream.id, NGHTTP2_CANCEL);
    flush();
  }
  void disconnect() { socket_.reset(); }

  std::string authority = "h";
  bool ended = false;   ///< the server has closed the connection
  bool silent = false;  ///< sends nothing, not even the answer to a ping

 private:
  using Streams = std::map<std::int32_t, Stream>;
  static Stream& at(void* streams, std::int32_t id) { return static_cast<Streams*>(streams)->at(id); }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, nghttp2_rcbuf* name,
                       nghttp2_rcbuf* value, std::uint8_t, void* user) {
    const nghttp2_vec key = nghttp2_rcbuf_get_buf(name), text = nghttp2_rcbuf_get_buf(value);
    at(user, frame->hd.stream_id).fields[std::string(text_of(key.base, key.len))] =
        text_of(text.base, text.len);
    return 0;
  }
  static int on_data(nghttp2_session* session, std::uint8_t, std::int32_t id, const std::uint8_t* data,
                     std::size_t size, void* user) {
    at(user, id).received += text_of(data, size);
    if (at(user, id).reads) nghttp2_session_consume_stream(session, id, size);
    return nghttp2_session_consume_connection(session, size);
  }
  static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t code, void* user) {
    at(user, id).closed = code;
    return 0;
  }
  static ssize_t read_body(nghttp2_session*, std::int32_t id, std::uint8_t* to, std::size_t room,
                           std::uint32_t* flags, nghttp2_data_source*, void* user) {
    Stream& stream = at(user, id);
    if (stream.unsent.empty() && !stream.ending) return NGHTTP2_ERR_DEFERRED;
    const std::size_t count = stream.unsent.copy(reinterpret_cast<char*>(to), room);
    if (stream.unsent.erase(0, count).empty() && stream.ending) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(count);
  }

  void read() {
    socket_->read_some(in_, [this](const Result<std::size_t>& size) {
      ended = !size.ok() || *size == 0;
      if (ended) return disconnect();
      nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(in_.data()), *size);
      flush();
      read();
    });
  }
  void flush() {
    if (!socket_ || silent || !out_.empty()) return;
    const std::uint8_t* bytes = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &bytes)) > 0;)
      out_ += text_of(bytes, static_cast<std::size_t>(size));
    if (out_.empty()) return;
    const std::string_view piece = out_;
    socket_->write({&piece, 1}, [this](const Status&) {
      out_.clear();
      flush();
    });
  }

  nghttp2_session* session_ = nullptr;
  Streams streams_;
  std::array<char, 16384> in_{};
  std::string out_;
  std::unique_ptr<env::Stream> socket_;
};

}  // namespace discovery::http2
