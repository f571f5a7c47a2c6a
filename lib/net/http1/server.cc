#include "lib/net/http1/server.h"

#include <list>
#include <utility>
#include <vector>

#include "lib/net/http1/connection.h"
#include "lib/net/http1/server_state.h"

namespace discovery::http1 {

ServerCounters& ServerCounters::operator+=(const ServerCounters& other) {
  open += other.open;
  waiting += other.waiting;
  expendable += other.expendable;
  accepted += other.accepted;
  requests += other.requests;
  refused_total += other.refused_total;
  pushed_out += other.pushed_out;
  refused_per_address += other.refused_per_address;
  bad_requests += other.bad_requests;
  bodies_too_large += other.bodies_too_large;
  incoming_bytes += other.incoming_bytes;
  outgoing_bytes += other.outgoing_bytes;
  cut_incoming += other.cut_incoming;
  cut_outgoing += other.cut_outgoing;
  refused_answers += other.refused_answers;
  out_of_memory += other.out_of_memory;
  timed_out += other.timed_out;
  disconnects += other.disconnects;
  unanswered += other.unanswered;
  return *this;
}

class Server::Impl {
 public:
  struct Arrival {
    std::unique_ptr<env::Stream> stream;
    ServerGroup::Reservation reservation;
    AlternateProtocol alternate;
  };
  /// Connections that wait while other loops look for an idle one to close.
  static constexpr std::size_t kMaxAwaitingRoom = 16;

  Impl(env::Env& env, const ServerOptions& options, Handler& handler, ServerGroup* group)
      : own_group_(env),
        state_(env, options, handler, group != nullptr ? *group : own_group_),
        ticker_(env.make_timer()),
        ender_(env.make_timer()) {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {
    while (Supervised* connection = state_.connections.front()) connection->detach();
    while (Supervised* connection = state_.orphans.front()) connection->detach();
  }

  ServerState& state() noexcept { return state_; }

  void serve(std::unique_ptr<env::Listener> listener, const AlternateProtocol& alternate) {
    listeners_.push_back(std::move(listener));
    listeners_.back()->start([this, alternate](std::unique_ptr<env::Stream> stream) {
      auto reservation = state_.group.reserve(stream->remote(), state_.options.max_connections_per_address);
      accept({std::move(stream), std::move(reservation), alternate});
    });
  }

  void accept(Arrival arrival) {
    ++state_.counters.accepted;
    if (try_admit(arrival)) return;
    if (awaiting_room_.size() >= kMaxAwaitingRoom) {
      ++state_.counters.refused_total;
      return;
    }
    const auto waiting = awaiting_room_.insert(awaiting_room_.end(), std::move(arrival));
    state_.ask_others(&ServerState::push_out_idle, [this, waiting] {
      if (!try_admit(*waiting)) ++state_.counters.refused_total;
      awaiting_room_.erase(waiting);
    });
  }

  void shutdown(Duration grace, UniqueFunction<void()> done) {
    state_.closing = true;
    listeners_.clear();
    state_.on_empty = [this, done = std::move(done)]() mutable {
      ender_->start(Duration::zero(), std::move(done));
    };
    ender_->start(grace, [this] { cut_all(); });
    for (Supervised* next = state_.connections.front(); next != nullptr;) {
      Supervised* connection = std::exchange(next, state_.connections.next(next->all_link()));
      connection->end_if_idle();
    }
    if (state_.counters.open == 0) state_.report_empty();
  }

 private:
  bool try_admit(Arrival& arrival) {
    if (state_.closing) return false;
    while (!state_.group.open_connection(state_.options.max_connections)) {
      if (!state_.push_out_idle()) return false;
    }
    begin(std::move(arrival.stream), std::move(arrival.reservation), arrival.alternate);
    return true;
  }

  void begin(std::unique_ptr<env::Stream> stream, ServerGroup::Reservation reservation,
             const AlternateProtocol& alternate) {
    if (state_.counters.open == 0) {
      state_.refresh();
      tick_later();
    }
    const bool surplus = reservation.refused();
    ServerGroup::commit(std::move(reservation));
    if (alternate.is_spoken_on != nullptr && alternate.is_spoken_on(*stream))
      return alternate.serve(state_, std::move(stream), surplus);
    Connection::serve(state_, std::move(stream), surplus,
                      alternate.is_spoken_on == nullptr ? alternate.serve : nullptr);
  }

  void tick_later() {
    ticker_->start(ServerState::kTick, [this] { tick(); });
  }

  void tick() {
    state_.refresh();
    for (auto& waiting : state_.waits) {
      while (waiting.front() != nullptr && waiting.front()->deadline() <= state_.now)
        waiting.front()->time_out();
    }
    if (state_.counters.open > 0) tick_later();
  }

  void cut_all() {
    while (Supervised* connection = state_.connections.front()) connection->cut();
  }

  ServerGroup own_group_;
  ServerState state_;
  std::list<Arrival> awaiting_room_;
  std::unique_ptr<env::Timer> ticker_;
  std::unique_ptr<env::Timer> ender_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
};

Server::Server(env::Env& env, ServerOptions options, Handler& handler, ServerGroup* group)
    : impl_(std::make_unique<Impl>(env, options, handler, group)) {}
Server::~Server() = default;

void Server::serve(std::unique_ptr<env::Listener> listener, const AlternateProtocol& alternate) {
  impl_->serve(std::move(listener), alternate);
}
void Server::accept(std::unique_ptr<env::Stream> stream, ServerGroup::Reservation reservation,
                    const AlternateProtocol& alternate) {
  impl_->accept({std::move(stream), std::move(reservation), alternate});
}
void Server::push_out() { impl_->state().push_out_idle(); }
void Server::set_options(const ServerOptions& options) { impl_->state().options = options; }
void Server::shutdown(Duration grace, UniqueFunction<void()> done) {
  impl_->shutdown(grace, std::move(done));
}
const ServerCounters& Server::counters() const noexcept { return impl_->state().counters; }

}  // namespace discovery::http1
