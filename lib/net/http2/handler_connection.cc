#include "lib/net/http2/handler_connection.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <exception>
#include <map>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/net/http1/end_listeners.h"
#include "lib/net/http1/header_fields.h"
#include "lib/net/http1/server_state.h"
#include "lib/net/http1/upload.h"
#include "lib/net/http2/server_session.h"

namespace discovery::http2 {
namespace {

using http1::Wait;

constexpr std::uint32_t kMaxHandlerStreams = 512;
/// Includes requests that the client has reset and the handler still works on.
constexpr std::size_t kMaxHandlerExchanges = 1000;
constexpr std::uint32_t kUploadWindowBytes = 1U << 20;
/// What a connection's responses may hold outside the server's budget, so that small ones never get 503.
constexpr std::size_t kResponseAllowanceBytes = std::size_t{1} << 20;

/// Fields that make an HTTP/2 response malformed (RFC 9113, section 8.2.2). Operators can configure them.
bool is_connection_specific(std::string_view name) {
  constexpr std::array<std::string_view, 5> kNames = {"connection", "keep-alive", "proxy-connection",
                                                      "transfer-encoding", "upgrade"};
  return std::any_of(kNames.begin(), kNames.end(),
                     [&](std::string_view one) { return base::equal_ignoring_case(one, name); });
}

/// A request and the memory that its views point into.
struct ReceivedRequest {
  ReceivedRequest(RequestHead received, const env::Endpoint& remote) : head(std::move(received)) {
    headers.reserve(head.fields.size());
    for (const Field& field : head.fields) headers.push_back({field.name, base::trim(field.value)});
    message.method = head.method;
    message.target = head.path;
    message.headers = headers;
    message.host = head.authority.empty() ? message.header("host") : std::string_view(head.authority);
    if (const std::string_view length = message.header("content-length"); !length.empty())
      std::from_chars(length.data(), length.data() + length.size(), message.content_length.emplace());
    if (remote.is_unix()) return;
    message.remote_address = remote.address;
    message.remote_port = remote.port;
  }

  std::size_t bytes() const { return head.bytes + message.body.capacity(); }

  const RequestHead head;
  std::vector<http1::Header> headers;
  http1::Request message;
  std::uint64_t body_limit = 0;
};

class HandlerExchange;

/// Deletes itself when the connection ends.
class HandlerConnection final : public http1::Supervised, private ServerSession::Owner {
 public:
  HandlerConnection(http1::ServerState& server, std::unique_ptr<env::Stream> stream)
      : server_(server),
        remote_(stream->remote()),
        session_(server.env, std::move(stream),
                 {.max_streams = kMaxHandlerStreams,
                  .max_head_bytes = server.options.max_header_bytes,
                  .stream_window_bytes = kUploadWindowBytes,
                  .reset_after_response = false,
                  .head_timeout = server.options.header_timeout},
                 *this) {}

  void start(bool surplus) {
    refused_ = !server_.joined(*this, counted_address(), surplus);
    refused_ ? await_close() : update_idle_timeout();
  }

  void time_out() override {
    if (closing_) return cut();
    ++server_.counters.timed_out;
    session_.drain();
    await_close();
  }
  void end_if_idle() override { session_.drain(); }
  void cut() override;
  void detach() override;

 private:
  friend class HandlerExchange;

  void on_request(StreamId id, RequestHead head) override;
  void on_data(StreamId id, std::string_view data) override;
  void on_request_end(StreamId id) override;
  void on_drained(StreamId id) override;
  void on_ping_reply(StreamId id) override;
  void on_stream_closed(StreamId id) override;
  void on_session_closed() override { cut(); }
  void on_partial_head(std::size_t bytes) override {
    if (!refused_) server_.holds(*this, held_, bytes > http1::BufferPool::kSize ? bytes : 0);
  }

  std::string counted_address() const { return remote_.is_unix() ? "" : remote_.address; }
  void await_close() {
    closing_ = true;
    server_.wait_for(Wait::kLinger, wait_link_, deadline_);
  }
  void update_idle_timeout() {
    if (exchanges_.empty()) best_transfer_ = Transfer::kNone;
    if (credentialed_ > 0 || end_listeners_.any()) {
      server_.protect(*this);
    } else if (protected_ || (surplus_ && transfers_ != best_transfer_)) {
      server_.expose(*this, best_transfer_);
    }
    if (closing_) return;
    const bool idle = exchanges_.empty() && !end_listeners_.any();
    server_.wait_for(idle ? Wait::kRequest : Wait::kNothing, wait_link_, deadline_);
  }

  http1::ServerState& server_;
  const env::Endpoint remote_;
  bool refused_ = false;
  Transfer best_transfer_ = Transfer::kNone;  // since it was last idle; only kept while it is surplus
  bool closing_ = false;
  std::size_t allowance_used_ = 0;
  std::size_t credentialed_ = 0;  // exchanges
  std::map<StreamId, HandlerExchange*> exchanges_;
  http1::EndListeners end_listeners_;
  ServerSession session_;
};

/// One request. Deletes itself once its stream is closed and no Responder points to it.
class HandlerExchange final : public http1::Exchange, public http1::Supervised {
 public:
  HandlerExchange(HandlerConnection& connection, StreamId id)
      : server_(&connection.server_), connection_(&connection), id_(id) {
    connection.exchanges_.emplace(id, this);
    connection.update_idle_timeout();
    server_->orphans.push_back(all_link_);
  }

  void on_head(RequestHead head) {
    head_only_ = head.method == "HEAD";
    if (connection_->refused_) return refuse_surplus();
    if (head.too_large || head.fields.size() > http1::kMaxFields) return reject(431);
    if (head.path.empty()) return reject(400);  // CONNECT
    request_ = std::make_unique<ReceivedRequest>(std::move(head), connection_->remote_);
    const std::string_view expect = request_->message.header("expect");
    if (!expect.empty() && !base::equal_ignoring_case(expect, "100-continue")) return reject(417);
    if (connection_->surplus_ && !server_->handler.is_anonymous(request_->message)) {
      connection_->best_transfer_ = std::max(connection_->best_transfer_, Transfer::kUnverified);
      connection_->update_idle_timeout();
    }
    if (!request_->head.has_body) return;
    request_->body_limit = server_->handler.body_limit(request_->message);
    if (request_->message.content_length.value_or(0) > request_->body_limit) return refuse_body();
    if (!expect.empty()) session().invite_body(id_);
    await_body();
  }

  void on_data(std::string_view data) {
    if (upload_ && !upload_->ended()) return on_upload_data(data);
    session().consume(id_, data.size());
    if (!request_) return discard(data.size());
    std::string& body = request_->message.body;
    if (body.size() + data.size() > request_->body_limit) return refuse_body();
    try {
      body += data;
    } catch (const std::bad_alloc&) {
      note_out_of_memory(*server_);
      take_request();
      return respond(http1::text_response(503, http1::kNoMemory));
    }
    if (body.size() < http1::Upload::kPieceBytes || !server_->handler.streams_body(request_->message))
      return await_body();
    upload_.emplace();
    upload_allowance_ = request_->body_limit - body.size();
    request_->message.body_continues = true;
    dispatch();
  }

  /// May delete this.
  void on_request_end() {
    if (!upload_) return dispatch();
    upload_->end({});
    advance_upload();
  }

  /// Hands the request to the handler, unless it has been answered early. May delete this.
  void dispatch() {
    if (!request_) return;
    request_bytes_ = request_->bytes();
    const std::unique_ptr<ReceivedRequest> request = take_request();
    http1::ServerState& server = *server_;
    if (connection_->surplus_ &&
        !server.admits(*connection_, connection_->remote_, !server.handler.is_anonymous(request->message)))
      return refuse_surplus();
    ++server.counters.requests;
    ++server.counters.waiting;
    has_responder_ = true;
    try {
      http1::Responder responder(*this);
      if (server.handler.is_anonymous(request->message)) {
        anonymous_ = server.admit_anonymous(anonymous_link_);
      } else {
        has_share_ = true;
        set_credentialed(true);
      }
      server.handler.handle(request->message, std::move(responder));
    } catch (const std::bad_alloc&) {  // unwinding has answered through abandon()
      note_out_of_memory(server);
    }
  }

  /// Sends the next slice, piece or end of the body. May delete this.
  void on_drained() {
    sending_ = false;
    send_more();
    if (!sending_ && piece_done_) std::exchange(piece_done_, nullptr)(Status());
  }

  /// May delete this.
  void on_ping_reply() {
    if (!on_confirmed_) return;
    stop_awaiting_client();
    std::exchange(on_confirmed_, nullptr)(true);
  }

  /// May delete this.
  void on_closed() {
    if (!std::exchange(open_, false)) return;
    end_anonymous();
    take_request();
    release_body();
    server_->release_reservation(*this);
    if (!has_responder_) return destroy();
    ++server_->counters.disconnects;
    notify_soon();
  }

  void forget_connection() { connection_ = nullptr; }

  void time_out() override {
    ++server_->counters.timed_out;
    cut();
  }
  void end_if_idle() override {}
  void cut() override {
    session().reset(id_, ResetCode::kCancel);
    on_closed();
  }
  void detach() override {
    server_ = nullptr;
    open_ = false;
    end_anonymous();
    for (auto* link : {&all_link_, &wait_link_, &load_link_, &out_link_}) link->unlink();
    // These may own the Responder, and so delete this when they go out of scope.
    const auto on_disconnect = std::exchange(on_disconnect_, nullptr);
    const auto on_confirmed = std::exchange(on_confirmed_, nullptr);
    const auto piece_done = std::exchange(piece_done_, nullptr);
    const http1::BodyCallback reader = upload_ ? upload_->take_reader() : nullptr;
    if (!has_responder_) destroy();
  }

  void send(http1::Response&& response) override {
    if (release_responder()) respond(std::move(response));
  }
  void start_stream(http1::Response&& head) override {
    streaming_ = true;
    if (!open_ || !send_head(head)) return;
    body_ = std::move(head.body);
    send_more();
  }
  void write(http1::Body&& piece, UniqueFunction<void(Status)> done) override {
    piece_done_ = std::move(done);
    if (open_ && !head_only_) {
      next_piece_ = std::move(piece);
      send_more();
    }
    if (!open_ || !sending_) notify_soon();
  }
  void reserve(std::size_t bytes, UniqueFunction<void(Status)> done) override {
    const Status status = open_ ? server_->reserve(*this, bytes) : Status();
    if (reserved_ > 0 && sending_ && open_) server_->sends_on(*this);
    if (done) done(status);
  }
  void read_body(http1::BodyCallback done) override {
    if (server_ == nullptr) return;
    upload_->set_reader(std::move(done));
    notify_soon();
  }
  void finish() override {
    if (!release_responder()) return;
    complete_ = true;
    send_more();
  }
  void abandon() noexcept override {
    if (!release_responder()) return;
    if (streaming_) return cut();
    ++server_->counters.unanswered;
    const bool no_memory = std::uncaught_exceptions() > 0;
    if (no_memory) server_->free_reserve();
    try {
      respond(no_memory ? http1::text_response(503, http1::kNoMemory)
                        : http1::text_response(500, "Internal Server Error"));
    } catch (const std::bad_alloc&) {
      wait_for(Wait::kLinger);  // resetting the stream needs memory too
    }
  }
  void on_disconnect(UniqueFunction<void()> callback) override {
    on_disconnect_ = std::move(callback);
    if (!open_) notify_soon();
  }
  bool disconnected() const noexcept override { return !open_; }
  /// A reset of the stream that the client has already sent precedes its reply to a ping.
  void confirm_client(http1::ClientCallback done) override {
    on_confirmed_ = std::move(done);
    if (!open_) return notify_soon();
    await_client(request_bytes_);
    session().ping(id_);
  }
  bool on_connection_end(std::weak_ptr<http1::EndListener> listener) override {
    if (server_ == nullptr) return false;
    if (connection_ != nullptr) return connection_->end_listeners_.add(std::move(listener));
    http1::EndListeners late;
    late.add(std::move(listener));
    late.notify(*server_);
    return true;
  }

 private:
  /// REQUIRES: open_.
  ServerSession& session() { return connection_->session_; }
  void wait_for(Wait what) { server_->wait_for(what, wait_link_, deadline_); }

  void refuse_surplus() {
    upload_.reset();
    session().drain();
    respond(http1::text_response(429, http1::kTooManyConnections));
  }

  void set_credentialed(bool credentialed) {
    if (std::exchange(credentialed_, credentialed) == credentialed || connection_ == nullptr) return;
    credentialed ? ++connection_->credentialed_ : --connection_->credentialed_;
    connection_->update_idle_timeout();
  }

  static void note_out_of_memory(http1::ServerState& server) {
    ++server.counters.out_of_memory;
    server.free_reserve();
  }

  /// Applies the timeout and the memory limit of incoming requests.
  void await_client(std::size_t held_bytes) {
    wait_for(Wait::kBody);
    if (held_bytes > http1::BufferPool::kSize) server_->holds(*this, held_, held_bytes);
  }
  void await_body() { await_client(request_->bytes()); }
  void stop_awaiting_client() {
    wait_for(Wait::kNothing);
    server_->holds(*this, held_, 0);
  }

  std::unique_ptr<ReceivedRequest> take_request() {
    stop_awaiting_client();
    return std::move(request_);
  }

  /// The rest of a refused body is read, since some clients drop the response if the stream is reset.
  void discard(std::size_t bytes) {
    if (bytes > 0 && bytes <= upload_allowance_) {
      upload_allowance_ -= bytes;
      return wait_for(Wait::kBody);
    }
    discarded_ += bytes;
    if (discarded_ > server_->options.max_drain_bytes) session().reset(id_, ResetCode::kNone);
  }

  /// The client's window opens only as fast as the handler reads.
  void on_upload_data(std::string_view data) {
    unconsumed_ += data.size();
    if (data.size() > upload_allowance_) {
      ++server_->counters.bodies_too_large;
      upload_->end(http1::Upload::too_large());
    }
    upload_allowance_ -= std::min<std::uint64_t>(upload_allowance_, data.size());
    try {
      upload_->bytes() += data;
    } catch (const std::bad_alloc&) {
      note_out_of_memory(*server_);
      return cut();
    }
    advance_upload();
  }

  /// May delete this.
  void advance_upload() {
    if (!open_) upload_->end(http1::Upload::interrupted());
    UniqueFunction<void()> deliver = upload_->take_delivery();
    if (open_) wait_for(upload_->wants_more() ? Wait::kBody : Wait::kNothing);
    if (upload_->wants_more()) session().consume(id_, std::exchange(unconsumed_, 0));
    if (deliver) deliver();
  }

  void refuse_body() {
    ++server_->counters.bodies_too_large;
    request_->message.body.clear();
    request_->message.body_too_large = true;
    dispatch();
  }

  void reject(int status) {
    ++server_->counters.bad_requests;
    take_request();
    respond(http1::text_response(
        status, status == 431 ? http1::head_too_large(server_->options)
                              : std::to_string(status) + " " + std::string(http1::reason_phrase(status))));
  }

  void respond(http1::Response response) {
    wait_for(Wait::kWrite);
    if (http1::is_refusal(response.status)) has_share_ = false;
    if (has_share_ && connection_->surplus_ && response.status == 200 &&
        response.body.size() > http1::kSlice) {
      connection_->best_transfer_ = Transfer::kVerified;
      connection_->update_idle_timeout();
    }
    const auto within_allowance = [&] {
      return connection_->allowance_used_ + response.body.size() <= kResponseAllowanceBytes;
    };
    if (!within_allowance() &&
        !server_->has_room_to_send(http1::Download::of(response.body.view()), has_share_))
      response = http1::text_response(503, http1::kNoRoomToSend);
    if (!send_head(response)) return;
    const bool budgeted = !within_allowance();
    body_ = std::move(response.body);
    if (budgeted) {
      server_->sends(out_link_, body_.view());
    } else {
      allowance_used_ = body_.size();
      connection_->allowance_used_ += allowance_used_;
    }
    complete_ = true;
    send_more();
  }

  /// Returns whether a body follows.
  bool send_head(const http1::Response& response) {
    constexpr std::size_t kUsualFields = 16;
    const std::string status = std::to_string(response.status), length = std::to_string(response.body.size());
    std::vector<nghttp2_nv> fields;
    fields.reserve(kUsualFields);
    fields.push_back(name_value(":status", status));
    http1::for_each_field(response.headers, [&](std::string_view name, std::string_view value) {
      // nghttp2 converts names to lower case.
      if (!is_connection_specific(name)) fields.push_back(name_value(name, value));
    });
    fields.push_back(name_value("date", server_->date));
    const bool bodiless = http1::has_no_body(response.status);
    if (!streaming_ && !bodiless) fields.push_back(name_value("content-length", length));
    head_only_ = head_only_ || bodiless || (!streaming_ && response.body.empty());
    session().respond(id_, fields, !head_only_);
    return !head_only_;
  }

  void send_more() {
    if (sending_) return;
    if (body_sent_ == body_.size()) {
      release_body();
      body_ = std::exchange(next_piece_, {});
    }
    const std::string_view slice = body_.view().substr(body_sent_, http1::kSlice);
    body_sent_ += slice.size();
    sending_ = !slice.empty();
    if (sending_) session().send_borrowed(id_, slice);
    if (complete_ && body_sent_ == body_.size() && next_piece_.empty()) session().finish(id_);
    wait_for(sending_ || complete_ ? Wait::kWrite : Wait::kNothing);
    if (out_link_.linked() || (reserved_ > 0 && sending_)) server_->sends_on(*this);
  }

  void release_body() {
    if (reserved_ > 0) out_link_.unlink();  // a stream that waits for its handler is not slow
    if (out_link_.linked()) server_->sent(out_link_, body_.view());
    if (connection_ != nullptr) connection_->allowance_used_ -= std::exchange(allowance_used_, 0);
    std::exchange(body_, {});  // assignment would keep the capacity
    body_sent_ = 0;
  }

  /// Returns false, and deletes this, if the stream is closed.
  bool release_responder() {
    has_responder_ = false;
    set_credentialed(false);
    end_anonymous();
    on_disconnect_ = nullptr;
    if (std::exchange(on_confirmed_, nullptr) && open_) stop_awaiting_client();
    piece_done_ = nullptr;
    upload_.reset();
    if (open_ && unconsumed_ > 0) session().consume(id_, std::exchange(unconsumed_, 0));
    if (server_ != nullptr) --server_->counters.waiting;
    if (open_) return true;
    destroy();
    return false;
  }

  /// Runs the handler's callbacks that are due.
  void notify_soon() {
    if (server_ == nullptr) return;
    if (!lifetime_) lifetime_.emplace();
    server_->env.post([this, alive = lifetime_->token()] {
      if (!alive.expired() && piece_done_ && (!open_ || !sending_))
        std::exchange(piece_done_,
                      nullptr)(open_ ? Status() : Status(Code::kUnavailable, "the client has disconnected"));
      if (!alive.expired() && upload_) advance_upload();
      if (!alive.expired() && on_confirmed_ && !open_) std::exchange(on_confirmed_, nullptr)(false);
      if (!alive.expired() && on_disconnect_ && !open_) std::exchange(on_disconnect_, nullptr)();
    });
  }

  void destroy() {
    if (connection_ != nullptr) {
      connection_->exchanges_.erase(id_);
      connection_->update_idle_timeout();
    }
    delete this;
  }

  http1::ServerState* server_;     // null once detached
  HandlerConnection* connection_;  // null once it has ended
  const StreamId id_;
  bool open_ = true;
  bool has_responder_ = false;
  bool credentialed_ = false;  // while it has a responder
  bool head_only_ = false;
  bool streaming_ = false;
  bool sending_ = false;                      // the session borrows a slice of body_
  bool complete_ = false;                     // the handler has supplied the whole body
  std::unique_ptr<ReceivedRequest> request_;  // until it is dispatched
  std::size_t request_bytes_ = 0;             // what the handler may hold of it
  std::optional<http1::Upload> upload_;       // a streamed body, until the answer
  std::uint64_t upload_allowance_ = 0;        // bytes left of its limit
  std::size_t unconsumed_ = 0;                // not yet returned to the client's window
  http1::Body body_, next_piece_;
  std::size_t body_sent_ = 0;
  std::size_t discarded_ = 0;
  std::size_t allowance_used_ = 0;
  UniqueFunction<void(Status)> piece_done_;
  UniqueFunction<void()> on_disconnect_;
  http1::ClientCallback on_confirmed_;
  std::optional<base::Lifetime> lifetime_;  // created on demand, since it allocates
};

void HandlerConnection::on_request(StreamId id, RequestHead head) {
  if (exchanges_.size() >= kMaxHandlerExchanges) return session_.reset(id, ResetCode::kRefused);
  (new HandlerExchange(*this, id))->on_head(std::move(head));
}

void HandlerConnection::on_data(StreamId id, std::string_view data) { exchanges_.at(id)->on_data(data); }
void HandlerConnection::on_request_end(StreamId id) { exchanges_.at(id)->on_request_end(); }
void HandlerConnection::on_drained(StreamId id) { exchanges_.at(id)->on_drained(); }

void HandlerConnection::on_ping_reply(StreamId id) {
  if (const auto found = exchanges_.find(id); found != exchanges_.end()) found->second->on_ping_reply();
}

void HandlerConnection::on_stream_closed(StreamId id) {
  if (const auto found = exchanges_.find(id); found != exchanges_.end()) found->second->on_closed();
}

void HandlerConnection::cut() {
  for (const auto& [id, exchange] : std::exchange(exchanges_, {})) {
    exchange->forget_connection();
    exchange->on_closed();
  }
  end_listeners_.notify(server_);
  server_.holds(*this, held_, 0);
  server_.left(*this, counted_address());
  delete this;
}

void HandlerConnection::detach() {
  while (!exchanges_.empty()) {
    HandlerExchange* const exchange = exchanges_.extract(exchanges_.begin()).mapped();
    exchange->forget_connection();
    exchange->detach();
  }
  delete this;
}

}  // namespace

void serve_handler(http1::ServerState& server, std::unique_ptr<env::Stream> stream, bool surplus) {
  (new HandlerConnection(server, std::move(stream)))->start(surplus);
}

}  // namespace discovery::http2
