#include "lib/net/http2/server.h"

#include <string_view>
#include <utility>

namespace discovery::http2 {

ServerConnection::ServerConnection(env::Env& env, std::unique_ptr<env::Stream> stream, const Limits& limits,
                                   Take take, Ended ended)
    : env_(env),
      limits_(limits),
      take_(std::move(take)),
      ended_(std::move(ended)),
      session_(env, std::move(stream),
               {.max_streams = limits.max_requests, .max_head_bytes = limits.max_field_bytes}, *this) {}

ServerConnection::~ServerConnection() { lifetime_.end(); }

Result<std::unique_ptr<ServerConnection>> ServerConnection::open(env::Env& env,
                                                                 std::unique_ptr<env::Stream> stream,
                                                                 const Limits& limits, Take take,
                                                                 Ended ended) {
  return std::unique_ptr<ServerConnection>(
      new ServerConnection(env, std::move(stream), limits, std::move(take), std::move(ended)));
}

void ServerConnection::on_request(StreamId id, RequestHead head) {
  if (head.too_large) return session_.reset(id, ResetCode::kInternal);
  Exchange& exchange = exchanges_[id];
  exchange.request = {std::move(head.method), std::move(head.path), std::move(head.fields)};
  charge(id, exchange, head.bytes);
}

void ServerConnection::on_data(StreamId id, std::string_view data) {
  Exchange& exchange = exchanges_.at(id);
  if (exchange.request.body.size() + data.size() > limits_.max_body_bytes)
    return reset(id, exchange, ResetCode::kCancel);
  if (charge(id, exchange, data.size())) exchange.request.body += data;
  session_.consume(id, data.size());
}

void ServerConnection::on_request_end(StreamId id) {
  Exchange& exchange = exchanges_.at(id);
  pending_bytes_ -= std::exchange(exchange.pending_bytes, 0);
  take_(std::move(exchange.request), Reply(*this, id));
}

void ServerConnection::on_drained(StreamId id) {
  if (const auto drained = exchanges_.at(id).drained) (*drained)();
}

void ServerConnection::on_stream_closed(StreamId id) {
  const auto closed = exchanges_.extract(id);
  if (!closed) return;
  Exchange& exchange = closed.mapped();
  pending_bytes_ -= exchange.pending_bytes;
  if (exchange.gone && !exchange.ended) exchange.gone();
}

void ServerConnection::on_session_closed() {
  const auto alive = lifetime_.token();
  while (!exchanges_.empty()) {
    on_stream_closed(exchanges_.begin()->first);
    if (alive.expired()) return;
  }
  if (ended_) std::exchange(ended_, nullptr)();
}

ServerConnection::Exchange* ServerConnection::find(std::int32_t stream) {
  const auto found = exchanges_.find(stream);
  return found == exchanges_.end() ? nullptr : &found->second;
}

bool ServerConnection::charge(std::int32_t stream, Exchange& exchange, std::size_t bytes) {
  if (pending_bytes_ + bytes > limits_.max_pending_bytes) {
    reset(stream, exchange, ResetCode::kRefused);
    return false;
  }
  pending_bytes_ += bytes;
  exchange.pending_bytes += bytes;
  return true;
}

void ServerConnection::reset(std::int32_t stream, const Exchange& exchange, ResetCode code) {
  session_.reset(stream, code);
  pending_bytes_ -= exchange.pending_bytes;
  exchanges_.erase(stream);
}

std::size_t ServerConnection::buffered_bytes() const {
  std::size_t bytes = pending_bytes_;
  for (const auto& [stream, exchange] : exchanges_) bytes += session_.buffered(stream);
  return bytes;
}

ServerConnection::Reply::~Reply() {
  ServerConnection* const connection = live_connection();
  Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  if (exchange == nullptr) return;
  exchange->drained = nullptr;
  exchange->gone = nullptr;
  if (!exchange->ended) connection->session_.reset(stream_, ResetCode::kCancel);
}

void ServerConnection::Reply::begin(const std::vector<Field>& fields) {
  if (auto* const connection = live_connection())
    connection->session_.respond(stream_, name_values(fields), true);
}

void ServerConnection::Reply::send(std::string_view data) {
  if (auto* const connection = live_connection()) connection->session_.send(stream_, data);
}

void ServerConnection::Reply::end(std::vector<Field> trailers) {
  ServerConnection* const connection = live_connection();
  Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  if (exchange == nullptr) return;
  exchange->ended = true;
  connection->session_.finish(stream_, std::move(trailers));
}

void ServerConnection::Reply::refuse(const std::vector<Field>& fields) {
  ServerConnection* const connection = live_connection();
  Exchange* const exchange = connection ? connection->find(stream_) : nullptr;
  if (exchange == nullptr) return;
  exchange->ended = true;
  connection->session_.respond(stream_, name_values(fields), false);
}

std::size_t ServerConnection::Reply::unsent() const {
  const ServerConnection* const connection = live_connection();
  return connection ? connection->session_.unsent(stream_) : 0;
}

void ServerConnection::Reply::watch(UniqueFunction<void()> drained, UniqueFunction<void()> gone) {
  ServerConnection* const connection = live_connection();
  if (!connection) return;
  Exchange* const exchange = connection->find(stream_);
  if (exchange == nullptr) {  // it went before it was watched
    if (gone) connection->env_.post(connection->lifetime_.guard(std::move(gone)));
    return;
  }
  exchange->drained = std::make_shared<UniqueFunction<void()>>(std::move(drained));
  exchange->gone = std::move(gone);
}

}  // namespace discovery::http2
