#pragma once

/// \file
/// A server of HTTP/2 for tests: nghttp2's own, which is fed bytes and says what goes back.

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nghttp2/nghttp2.h>

#include "lib/foundation/env/env.h"
#include "lib/net/http2/client.h"

namespace discovery::http2 {

class TestPeer {
 public:
  struct Reply {
    std::vector<Field> head = {{":status", "200"}};
    std::string body{};
    std::vector<Field> trailers{};
    bool reset = false;  ///< the request is given up instead
  };
  using Answer = std::function<Reply(const Request&)>;

  explicit TestPeer(Answer answer = {}) : answer_(std::move(answer)) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_server_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
  }
  ~TestPeer() { nghttp2_session_del(session_); }
  TestPeer(const TestPeer&) = delete;
  TestPeer& operator=(const TestPeer&) = delete;

  /// What goes back for what has come.
  std::string take(std::string_view bytes) {
    nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
    std::string out;
    const std::uint8_t* piece = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &piece)) > 0;)
      out.append(reinterpret_cast<const char*>(piece), static_cast<std::size_t>(size));
    return out;
  }

  /// Serves a stream, which must outlive the next turns of its loop.
  void serve(env::Stream& stream) {
    stream.read_some(buffer_, [this, &stream](const Result<std::size_t>& size) {
      if (!size.ok() || *size == 0) return;
      out_ = take({buffer_.data(), *size});
      const std::array<std::string_view, 1> pieces = {out_};
      if (out_.empty()) return serve(stream);
      stream.write(pieces, [this, &stream](const Status& status) {
        if (status.ok()) serve(stream);
      });
    });
  }

  std::vector<Request> asked;

 private:
  static TestPeer& peer(void* user) { return *static_cast<TestPeer*>(user); }
  static std::string text(const std::uint8_t* bytes, std::size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
  }
  static std::vector<nghttp2_nv> pairs(const std::vector<Field>& fields) {
    std::vector<nghttp2_nv> out;
    for (const auto& [name, value] : fields) {
      out.push_back({reinterpret_cast<std::uint8_t*>(const_cast<char*>(name.data())),
                     reinterpret_cast<std::uint8_t*>(const_cast<char*>(value.data())), name.size(),
                     value.size(), NGHTTP2_NV_FLAG_NONE});
    }
    return out;
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t,
                       void* user) {
    Request& request = peer(user).requests_[frame->hd.stream_id];
    const std::string key = text(name, name_size);
    std::string* const own = key == ":method"      ? &request.method
                             : key == ":scheme"    ? &request.scheme
                             : key == ":authority" ? &request.authority
                             : key == ":path"      ? &request.path
                                                   : nullptr;
    if (own != nullptr) {
      *own = text(value, value_size);
    } else {
      request.fields.push_back({key, text(value, value_size)});
    }
    return 0;
  }
  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t stream, const std::uint8_t* data,
                     std::size_t size, void* user) {
    peer(user).requests_[stream].body += text(data, size);
    return 0;
  }
  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    const bool ends = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    if (ends && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) peer(user).reply(frame->hd.stream_id);
    return 0;
  }

  void reply(std::int32_t stream) {
    asked.push_back(requests_[stream]);
    if (!answer_) return;
    Reply& reply = replies_[stream] = answer_(asked.back());
    if (reply.reset) {
      nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream, NGHTTP2_REFUSED_STREAM);
      return;
    }
    nghttp2_data_provider body{{.ptr = &reply}, read_body};
    const auto head = pairs(reply.head);
    const bool has_more = !reply.body.empty() || !reply.trailers.empty();
    nghttp2_submit_response(session_, stream, head.data(), head.size(), has_more ? &body : nullptr);
  }
  static ssize_t read_body(nghttp2_session* session, std::int32_t stream, std::uint8_t* out, std::size_t size,
                           std::uint32_t* flags, nghttp2_data_source* source, void*) {
    Reply& reply = *static_cast<Reply*>(source->ptr);
    const std::size_t count = reply.body.copy(reinterpret_cast<char*>(out), size);
    reply.body.erase(0, count);
    if (!reply.body.empty()) return static_cast<ssize_t>(count);
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (!reply.trailers.empty()) {
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      const auto trailers = pairs(reply.trailers);
      nghttp2_submit_trailer(session, stream, trailers.data(), trailers.size());
    }
    return static_cast<ssize_t>(count);
  }

  const Answer answer_;
  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, Request> requests_;
  std::map<std::int32_t, Reply> replies_;
  std::array<char, 16384> buffer_{};
  std::string out_;
};

}  // namespace discovery::http2
