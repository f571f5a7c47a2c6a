#include "lib/net/grpc/server.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/net/http2/server_session.h"

namespace discovery::grpc {
namespace {

std::string_view find_field(const http2::RequestHead& head, std::string_view name) {
  for (const http2::Field& field : head.fields) {
    if (field.name == name) return field.value;
  }
  return {};
}

bool is_valid_field(const http2::Field& field) {
  const nghttp2_nv bytes = http2::name_value(field.name, field.value);
  return nghttp2_check_header_name(bytes.name, bytes.namelen) != 0 &&
         nghttp2_check_header_value(bytes.value, bytes.valuelen) != 0;
}

}  // namespace

class Server::Connection final : private http2::ServerSession::Owner {
 public:
  Connection(Server& server, std::uint64_t number, std::unique_ptr<env::Stream> stream,
             const ConnectionPolicy& policy);
  ~Connection() override;

 private:
  friend class Server;
  friend class ActiveCall;

  void on_request(http2::StreamId id, http2::RequestHead head) override;
  void on_data(http2::StreamId id, std::string_view data) override;
  void on_request_end(http2::StreamId id) override;
  void on_drained(http2::StreamId id) override;
  void on_stream_closed(http2::StreamId id) override;
  void on_session_closed() override { close(); }

  /// Destroys this.
  void close() { server_.connections_.extract(number_); }
  ActiveCall* find(http2::StreamId id);
  /// The call that holds most memory, among its own and `other`.
  ActiveCall* largest_call(ActiveCall* other, bool only_unauthorized = false);

  Server& server_;
  const std::uint64_t number_;
  const ConnectionPolicy policy_;
  const env::Endpoint remote_;
  base::ListLink<Connection> expendable_link_{this};
  std::size_t bytes_ = 0, authorized_calls_ = 0;
  http2::ServerSession session_;
  std::map<http2::StreamId, std::unique_ptr<ActiveCall>> calls_;
};

class Server::ActiveCall final : public ServerCall {
 public:
  ActiveCall(Connection& connection, http2::StreamId id, http2::RequestHead head)
      : server_(connection.server_), connection_(connection), id_(id), head_(std::move(head)) {
    ++server_.calls_;
    server_.unauthorized_.push_back(unauthorized_link_);
  }
  ~ActiveCall() override {
    release();
    handler_.reset();
    --server_.calls_;
  }

  std::string_view path() const override { return head_.path; }
  const std::vector<http2::Field>& all_metadata() const override { return head_.fields; }
  std::string_view metadata(std::string_view key) const override { return find_field(head_, key); }
  std::string_view remote_address() const override { return connection_.remote_.address; }
  std::uint16_t remote_port() const override { return connection_.remote_.port; }

  void add_response_metadata(http2::Field field) override {
    if (!responded_ && !ended_) response_metadata_.push_back(std::move(field));
  }

  void send_framed(std::string_view messages) override {
    if (ended_) return;
    if (!std::exchange(responded_, true)) respond(response_head(), true);
    session().send(id_, messages);
    congested_ = congested_ || session().unsent(id_) >= kWritableBelowBytes;
    account();
  }

  bool writable() const override { return !ended_ && !congested_; }

  void finish(StatusCode code, std::string_view message) override {
    if (std::exchange(ended_, true)) return;
    if (responded_) {
      session().finish(id_, trailers(code, message));
    } else {
      respond(trailers_only(code, message), false);
    }
    server_.env_.post(lifetime_.guard([this] { handler_.reset(); }));
  }

  void set_paused(bool paused) override {
    if (std::exchange(paused_, paused) && !paused) server_.env_.post(lifetime_.guard([this] { deliver(); }));
  }

  void set_retained_bytes(std::size_t bytes) override {
    retained_ = bytes;
    account();
  }

  void set_authorized() override {
    if (ended_ || authorized_) return;
    server_.unauthorized_bytes_ -= bytes_;
    authorized_ = true;
    unauthorized_link_.unlink();
    if (++connection_.authorized_calls_ == 1) ++connection_.server_.authorized_connections_;
    connection_.expendable_link_.unlink();
  }

  bool authorized() const { return authorized_; }

  void start(const Method& method) {
    method_ = &method;
    handler_ = method(*this);
    account();
  }

  void on_data(std::string_view data) {
    if (ended_) return;
    reserve_input(input_.size() + data.size());
    input_ += data;
    unconsumed_ += data.size();
    deliver();
  }

  void on_request_end() {
    half_close_due_ = true;
    deliver();
  }

  void on_drained() {
    account();
    if (std::exchange(congested_, false) && !ended_) handler_->on_writable();
  }

  void stop_if_for(const Method& method) {
    if (method_ != &method) return;
    finish(StatusCode::kUnavailable, "the agent is shutting down");
    method_ = nullptr;
    handler_.reset();
  }

  /// Frees the output at once and the rest in the loop's next turn. Clients report RESOURCE_EXHAUSTED.
  void evict() {
    release();
    session().reset(id_, http2::ResetCode::kExcessiveLoad);
  }

  /// Ends the call and takes it out of the budgets.
  void release() {
    ended_ = true;
    unauthorized_link_.unlink();
    charge(0);
  }

  std::size_t bytes() const { return bytes_; }

 private:
  http2::ServerSession& session() { return connection_.session_; }

  void respond(std::vector<http2::Field> fields, bool has_body) {
    for (http2::Field& field : std::exchange(response_metadata_, {})) fields.push_back(std::move(field));
    session().respond(id_, http2::name_values(fields), has_body);
  }

  /// Doubling the buffer could take a permitted message beyond the call's memory limit.
  void reserve_input(std::size_t bytes) {
    const std::size_t most =
        Prefix::kBytes + connection_.policy_.max_message_bytes + connection_.policy_.stream_window_bytes;
    if (bytes <= input_.capacity() || 2 * input_.capacity() <= most) return;
    std::string larger;
    larger.reserve(most);
    larger.append(input_, std::exchange(delivered_, 0)).swap(input_);
  }

  void deliver() {
    std::string_view rest = std::string_view(input_).substr(delivered_);
    while (!ended_ && !paused_) {
      const std::optional<std::string_view> message = take_message(rest);
      if (!message) break;
      handler_->on_message(*message);
    }
    // A handler that pauses after each message must not cost a copy of the whole window each time.
    delivered_ = input_.size() - rest.size();
    if (delivered_ > (paused_ ? rest.size() : 0)) input_.substr(std::exchange(delivered_, 0)).swap(input_);
    account();
    if (ended_ || paused_) return;
    session().consume(id_, std::exchange(unconsumed_, 0));
    if (!std::exchange(half_close_due_, false)) return;
    input_.empty() ? handler_->on_half_close()
                   : finish(connection_.policy_.truncated_status, "the last message is truncated");
  }

  /// Nothing if the next message is incomplete, or unacceptable, which finishes the call.
  std::optional<std::string_view> take_message(std::string_view& rest) {
    const std::optional<Prefix> prefix = read_prefix(rest);
    if (!prefix) return std::nullopt;
    const std::size_t size = prefix->message_bytes, limit = connection_.policy_.max_message_bytes;
    if (prefix->compressed) {
      finish(StatusCode::kUnimplemented, "compressed messages are not supported");
    } else if (size > limit) {
      finish(StatusCode::kResourceExhausted,
             "a message of " + std::to_string(size) + " bytes exceeds the limit of " + std::to_string(limit));
    }
    if (ended_ || rest.size() - Prefix::kBytes < size) return std::nullopt;
    const std::string_view message = rest.substr(Prefix::kBytes, size);
    rest.remove_prefix(Prefix::kBytes + size);
    return message;
  }

  void charge(std::size_t bytes) {
    connection_.bytes_ = connection_.bytes_ - bytes_ + bytes;
    server_.bytes_ = server_.bytes_ - bytes_ + bytes;
    if (!authorized_) server_.unauthorized_bytes_ = server_.unauthorized_bytes_ - bytes_ + bytes;
    bytes_ = bytes;
  }

  void account() {
    if (ended_) return;
    charge(head_.bytes + input_.capacity() + session().buffered(id_) + retained_);
    if (bytes_ > server_.options_.max_call_bytes) evict();
    while (connection_.bytes_ > server_.options_.max_connection_bytes)
      connection_.largest_call(this)->evict();
    server_.enforce_memory_limit();
  }

  Server& server_;
  Connection& connection_;
  const http2::StreamId id_;
  const http2::RequestHead head_;
  const Method* method_ = nullptr;
  std::vector<http2::Field> response_metadata_;
  std::string input_;
  std::size_t delivered_ = 0;   // bytes at the start of input_
  std::size_t unconsumed_ = 0;  // received, and not yet returned to the client's window
  std::size_t retained_ = 0;
  std::size_t bytes_ = 0;  // its share of the connection's and the server's memory
  bool responded_ = false;
  bool congested_ = false;
  bool paused_ = false;
  bool half_close_due_ = false;
  bool ended_ = false;
  bool authorized_ = false;
  base::ListLink<ActiveCall> unauthorized_link_{this};
  std::unique_ptr<CallHandler> handler_;
  base::Lifetime lifetime_;
};

Server::Connection::Connection(Server& server, std::uint64_t number, std::unique_ptr<env::Stream> stream,
                               const ConnectionPolicy& policy)
    : server_(server),
      number_(number),
      policy_(policy),
      remote_(stream->remote()),
      session_(server.env_, std::move(stream),
               {.max_streams = server.options_.max_calls_per_connection,
                .max_head_bytes = server.options_.max_metadata_bytes,
                .stream_window_bytes = policy.stream_window_bytes,
                // Consul's connection manager sends an empty :authority, which nghttp2 would reject.
                .validate_http = false,
                .head_timeout = server.options_.handshake_timeout,
                .write_timeout = server.options_.write_timeout,
                .keepalive_interval = server.options_.keepalive_interval,
                .keepalive_timeout = server.options_.keepalive_timeout},
               *this) {
  server_.expendable_.push_back(expendable_link_);
}

Server::Connection::~Connection() {
  // A handler's destructor may use other calls, so none of these may count or be usable by then.
  for (const auto& [id, call] : calls_) call->release();
  if (authorized_calls_ > 0) --server_.authorized_connections_;
}

void Server::Connection::on_request(http2::StreamId id, http2::RequestHead head) {
  const auto refuse = [&](StatusCode code, const std::string& message, const char* http_status = "200") {
    std::vector<http2::Field> fields = trailers_only(code, message);
    fields.front().value = http_status;
    session_.respond(id, http2::name_values(fields), false);
  };
  if (head.too_large)
    return refuse(StatusCode::kResourceExhausted, "the request metadata exceeds the limit of " +
                                                      std::to_string(server_.options_.max_metadata_bytes) +
                                                      " bytes");
  if (!std::all_of(head.fields.begin(), head.fields.end(), is_valid_field))
    return refuse(StatusCode::kInternal, "the request metadata contains an invalid character", "400");
  if (head.method != "POST") return refuse(StatusCode::kInternal, "gRPC requires POST", "405");
  if (!find_field(head, "content-type").starts_with(kContentType))
    return refuse(StatusCode::kInvalidArgument, "the content type is not application/grpc", "415");
  if (!head.path.starts_with(policy_.path_prefix))
    return refuse(StatusCode::kPermissionDenied,
                  "this connection may only call " + std::string(policy_.path_prefix));
  const Method* const method = server_.find_method(head.path);
  if (method == nullptr) return refuse(StatusCode::kUnimplemented, "unknown method " + head.path);
  if (server_.calls_ >= server_.options_.max_calls) {
    if (server_.unauthorized_.empty())
      return refuse(StatusCode::kResourceExhausted, "this agent has too many open gRPC calls (limit " +
                                                        std::to_string(server_.options_.max_calls) + ")");
    server_.unauthorized_.front()->evict();
  }
  if (calls_.empty()) server_.expendable_.push_back(expendable_link_);
  calls_.emplace(id, std::make_unique<ActiveCall>(*this, id, std::move(head))).first->second->start(*method);
}

void Server::Connection::on_data(http2::StreamId id, std::string_view data) {
  if (ActiveCall* const call = find(id)) call->on_data(data);
}

void Server::Connection::on_request_end(http2::StreamId id) {
  if (ActiveCall* const call = find(id)) call->on_request_end();
}

void Server::Connection::on_drained(http2::StreamId id) {
  if (ActiveCall* const call = find(id)) call->on_drained();
}

void Server::Connection::on_stream_closed(http2::StreamId id) {
  const auto closed = calls_.extract(id);
  if (closed && closed.mapped()->authorized() && --authorized_calls_ == 0) {
    --server_.authorized_connections_;
    server_.expendable_.push_back(expendable_link_);
  }
}

Server::ActiveCall* Server::Connection::find(http2::StreamId id) {
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : found->second.get();
}

Server::ActiveCall* Server::Connection::largest_call(ActiveCall* other, bool only_unauthorized) {
  for (const auto& [id, call] : calls_) {
    if (only_unauthorized && call->authorized()) continue;
    if (other == nullptr || call->bytes() > other->bytes()) other = call.get();
  }
  return other;
}

Server::Server(env::Env& env, const ServerOptions& options) : env_(env), options_(options) {}

Server::~Server() {
  while (!connections_.empty()) connections_.begin()->second->close();
}

void Server::add_method(std::string path, Method method) { methods_[std::move(path)] = std::move(method); }

const Server::Method* Server::find_method(std::string_view path) const {
  for (const std::string_view key : {path, path.substr(0, path.rfind('/') + 1), path.substr(0, 1)}) {
    if (const auto found = methods_.find(key); found != methods_.end()) return &found->second;
  }
  return nullptr;
}

void Server::remove_method(std::string_view path) {
  const auto method = methods_.find(path);
  if (method == methods_.end()) return;
  for (const auto& [number, connection] : connections_) {
    for (const auto& [id, call] : connection->calls_) call->stop_if_for(method->second);
  }
  methods_.erase(method);
}

void Server::serve(std::unique_ptr<env::Listener> listener) {
  listeners_.push_back(std::move(listener));
  listeners_.back()->start([this](std::unique_ptr<env::Stream> stream) {
    accept(std::move(stream), {.max_message_bytes = options_.max_message_bytes});
  });
}

void Server::shutdown() {
  listeners_.clear();
  while (!methods_.empty()) remove_method(methods_.begin()->first);
  for (const auto& [number, connection] : connections_) connection->session_.drain();
}

bool Server::push_out() {
  if (expendable_.empty()) return false;
  expendable_.front()->close();
  return true;
}

void Server::accept(std::unique_ptr<env::Stream> stream, const ConnectionPolicy& policy) {
  if (connections_.size() >= options_.max_connections && !push_out()) return;
  ++last_connection_;
  connections_.emplace(last_connection_,
                       std::make_unique<Connection>(*this, last_connection_, std::move(stream), policy));
}

void Server::enforce_memory_limit() {
  while (bytes_ > options_.max_server_bytes) {
    ActiveCall* largest = nullptr;
    for (const auto& [number, connection] : connections_)
      largest = connection->largest_call(largest, unauthorized_bytes_ > bytes_ / 4);
    largest->evict();
  }
}

}  // namespace discovery::grpc
