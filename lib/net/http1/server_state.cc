#include "lib/net/http1/server_state.h"

#include <new>
#include <string>
#include <utility>

#include "lib/net/http1/message.h"
#include "lib/net/http1/server.h"

namespace discovery::http1 {
namespace {

/// A connection needs time for its first or next request.
constexpr Duration kRequestGrace = std::chrono::seconds(1);

}  // namespace

ServerState::ServerState(env::Env& world, const ServerOptions& limits, Handler& requests, ServerGroup& shared)
    : env(world), handler(requests), group(shared), options(limits), room_(world.make_timer()) {
  group.add_server(*this);
}

void ServerState::ask_others(std::function<bool(ServerState&)> attempt, UniqueFunction<void()> done) {
  if (&group.next_server(*this) == this) return done();
  pass_on(*this, std::move(attempt), std::move(done));
}

void ServerState::pass_on(ServerState& origin, std::function<bool(ServerState&)> attempt,
                          UniqueFunction<void()> done) {
  ServerState& next = group.next_server(*this);
  next.post([&origin, &next, attempt = std::move(attempt), done = std::move(done)]() mutable {
    if (&next == &origin || attempt(next)) return origin.post(std::move(done));
    next.pass_on(origin, std::move(attempt), std::move(done));
  });
}

void ServerState::refresh() {
  if (!reserve_) reserve_.reset(new (std::nothrow) char[kReserve]);
  now = env.clock().monotonic();
  const auto second = std::chrono::floor<std::chrono::seconds>(env.clock().wall());
  if (second == date_of_ && !date.empty()) return;
  date_of_ = second;
  date = format_date(second);
}

void ServerState::wait_for(Wait what, base::ListLink<Supervised>& link, Duration& deadline) {
  if (what == Wait::kNothing) {
    link.unlink();
    return;
  }
  deadline = now + timeout_of(what) + kTick;  // `now` may be a tick old
  waits[static_cast<std::size_t>(what)].push_back(link);
}

Duration ServerState::timeout_of(Wait what) const noexcept {
  switch (what) {
    case Wait::kRequest:
      return options.idle_timeout;
    case Wait::kHead:
      return options.header_timeout;
    case Wait::kBody:
      return options.body_timeout;
    case Wait::kWrite:
      return options.write_timeout;
    case Wait::kLinger:
      return kLingerTimeout;
    case Wait::kNothing:
      break;
  }
  return {};
}

bool ServerState::joined(Supervised& connection, const std::string& address, bool surplus) {
  Request bare{.method = "GET", .target = "/"};
  if (!address.empty() && handler.is_anonymous(bare)) connection.origin_ = &group.join(address);
  connection.surplus_ = surplus;
  connections.push_back(connection.all_link_);
  ++counters.open;
  if (surplus) {
    if (surplus_.count > 0 && surplus_.count >= options.max_refusals)
      surplus_.connections.front()->push_out();
    for (Surplus* const kind : {&unverified_, &verified_}) {
      if (kind->count > options.max_connections_per_address) kind->connections.front()->push_out();
    }
  }
  expose(connection);
  if (!surplus || connection.origin_ != nullptr) return true;
  ++counters.refused_per_address;
  return false;
}

void ServerState::forget(Supervised& connection, const std::string& address) {
  connection.all_link_.unlink();
  unlist(connection);
  --counters.open;
  if (std::exchange(connection.origin_, nullptr) != nullptr) group.leave(address);
}

void ServerState::left(Supervised& connection, const std::string& address) {
  forget(connection, address);
  if (!connection.surplus_) group.release(address);
  group.close_connection();
  if (counters.open == 0) report_empty();
}

bool ServerState::admits(Supervised& connection, const env::Endpoint& client, bool has_credentials) {
  if (!connection.surplus_ || connection.protected_) return true;
  if (auto place = group.reserve(client, options.max_connections_per_address); !place.refused()) {
    ServerGroup::commit(std::move(place));
    connection.surplus_ = false;
    expose(connection);
    return true;
  }
  if (has_credentials && connection.origin_->credentialed < options.max_connections_per_address) return true;
  ++counters.refused_per_address;
  return false;
}

void ServerState::protect(Supervised& connection) {
  if (connection.protected_) return;
  unlist(connection);
  connection.protected_ = true;
  if (connection.origin_ != nullptr) ++connection.origin_->credentialed;
}

void ServerState::expose(Supervised& connection, Supervised::Transfer transfers) {
  unlist(connection);
  expendable_.push_back(connection.expendable_link_);
  ++counters.expendable;
  if (!connection.surplus_) return;
  connection.transfers_ = transfers;
  surplus_of(connection).connections.push_back(connection.load_link_);
  ++surplus_of(connection).count;
}

void ServerState::unlist(Supervised& connection) {
  if (std::exchange(connection.protected_, false) && connection.origin_ != nullptr)
    --connection.origin_->credentialed;
  if (connection.expendable_link_.linked()) --counters.expendable;
  if (connection.load_link_.linked()) --surplus_of(connection).count;
  connection.expendable_link_.unlink();
  connection.load_link_.unlink();
}

bool ServerState::push_out_idle() {
  Supervised* idle = waits[static_cast<std::size_t>(Wait::kRequest)].front();
  if (idle == nullptr || idle->deadline() - options.idle_timeout + kRequestGrace > now)
    idle = expendable_.front();
  if (idle == nullptr) return false;
  ++counters.pushed_out;
  idle->push_out();
  return true;
}

ServerGroup::Counted ServerState::admit_anonymous(base::ListLink<Supervised>& link) {
  // Counted first, so that two loops cannot take the same free place.
  ServerGroup::Counted counted = group.count_anonymous();
  if (Supervised* const oldest = anonymous_.front();
      oldest != nullptr && group.anonymous_requests() > options.max_anonymous_requests) {
    ++counters.pushed_out;
    oldest->end_anonymous();
    oldest->push_out();
  }
  anonymous_.push_back(link);
  return counted;
}

void ServerState::holds(Supervised& holder, std::size_t& held, std::size_t bytes) {
  if (bytes == held) return;
  const std::size_t total = group.resize_upload({this, &holder}, held, bytes);
  counters.incoming_bytes += bytes - held;  // the difference may be negative, and wraps twice then
  held = bytes;
  if (bytes == 0 || total <= options.max_incoming_bytes || std::exchange(room_wanted_, true)) return;
  // Soon, since those that are cut off may be anywhere in their work now.
  room_->start(Duration::zero(), [this] { make_room_for_incoming(nullptr); });
}

void ServerState::make_room_for_incoming(const Supervised* spared) {
  room_wanted_ = false;
  while (true) {
    const ServerGroup::Upload oldest = group.upload_to_cut(options.max_incoming_bytes, spared);
    if (oldest.server == nullptr) return;
    if (oldest.server != this)
      return oldest.server->post([oldest] { oldest.server->make_room_for_incoming(nullptr); });
    ++counters.cut_incoming;
    oldest.holder->cut();
  }
}

bool ServerState::has_room_to_send(Download download, bool has_share) {
  const auto make_room = [has_share](ServerState& server) { return server.cut_slow_download(has_share); };
  while (!group.fits_download(download, options.max_outgoing_bytes / (has_share ? 1 : 2))) {
    if (make_room(*this)) continue;
    ++counters.refused_answers;
    ask_others(make_room, [] {});  // makes room for the client's retry
    return false;
  }
  return true;
}

/// For a response without a share, it spares those that have one.
bool ServerState::cut_slow_download(bool has_share) {
  Supervised* slowest = outgoing_.front();
  while (slowest != nullptr && slowest->has_share_ && !has_share)
    slowest = outgoing_.next(slowest->out_link_);
  if (slowest == nullptr || slowest->slice_begun() + kSlowSlice > now) return false;
  ++counters.cut_outgoing;
  slowest->cut();
  return true;
}

void ServerState::sends(base::ListLink<Supervised>& link, std::string_view body) {
  outgoing_.push_back(link);
  counters.outgoing_bytes += group.begin_download(Download::of(body));
}

void ServerState::sends_on(Supervised& sender) {
  outgoing_.push_back(sender.out_link_);
  sender.slice_begun_ = now;
}

void ServerState::sent(base::ListLink<Supervised>& link, std::string_view body) {
  link.unlink();
  counters.outgoing_bytes -= group.end_download(Download::of(body));
}

Status ServerState::reserve(Supervised& stream, std::size_t bytes) {
  release_reservation(stream);
  if (bytes == 0) return {};
  const Download download{&stream, bytes};
  if (!has_room_to_send(download, stream.has_share_)) return {Code::kResourceExhausted, kNoRoomToSend};
  counters.outgoing_bytes += group.begin_download(download);
  stream.reserved_ = bytes;
  return {};
}

void ServerState::release_reservation(Supervised& stream) {
  if (stream.reserved_ == 0) return;
  stream.out_link_.unlink();
  counters.outgoing_bytes -= group.end_download({&stream, std::exchange(stream.reserved_, 0)});
}

void ServerState::report_empty() {
  if (on_empty) std::exchange(on_empty, nullptr)();
}

std::unique_ptr<Incoming> ServerState::take_incoming() {
  if (incoming_.empty()) return std::make_unique<Incoming>();
  auto incoming = std::move(incoming_.back());
  incoming_.pop_back();
  kept_bodies_ -= incoming->request.body.capacity();
  return incoming;
}

void ServerState::give_back(std::unique_ptr<Incoming> incoming) {
  if (!incoming->normalized_head.empty()) return;  // rare, and may be large
  incoming->request = {};                          // the body keeps its memory
  const std::size_t body = incoming->request.body.capacity();
  if (incoming_.size() == kKept || kept_bodies_ + body > kMostKeptOfBodies) return;
  kept_bodies_ += body;
  incoming->fields.clear();
  incoming_.push_back(std::move(incoming));
}

std::string ServerState::take_output() {
  if (outputs_.empty()) return {};
  std::string output = std::move(outputs_.back());
  outputs_.pop_back();
  return output;
}

void ServerState::give_back(std::string output) {
  if (outputs_.size() == kKept || output.capacity() > kLargestKeptOutput) return;
  output.clear();
  outputs_.push_back(std::move(output));
}

}  // namespace discovery::http1
