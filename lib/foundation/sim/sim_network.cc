#include <algorithm>
#include <array>
#include <cassert>
#include <cstddef>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/env/env.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::env {

/// A stream connection of the simulated world, with both its sides. Its streams and the events about it hold
/// it.
class SimPipe final : public std::enable_shared_from_this<SimPipe> {
 public:
  /// Where one side is, and what it calls the other.
  struct Place {
    SimEnv* machine;
    Endpoint remote;
  };

  static std::shared_ptr<SimPipe> make(Simulation& world, Place first, Place second);
  SimPipe(Simulation& world, Place first, Place second);

  /// The stream of side 0 or 1. Call it once for each.
  std::unique_ptr<Stream> stream(std::size_t side);

  void read_some(std::size_t side, std::span<char> buffer, Stream::ReadDone done);
  void write(std::size_t side, std::span<const std::string_view> pieces, Stream::WriteDone done);
  void shutdown_send(std::size_t side);
  void close(std::size_t side);
  void discard_undelivered_on_close(std::size_t side) { sides_[side].discards_undelivered = true; }
  void limit_retransmission(std::size_t side, Duration limit) { sides_[side].retransmission_limit = limit; }
  /// The stream is gone: its side is closed and calls nobody.
  void abandon(std::size_t side);
  const Endpoint& remote(std::size_t side) const { return sides_[side].remote; }
  bool has_pending_input(std::size_t side) const {
    const Side& self = sides_[side];
    return !self.broken.ok() || !self.inbox.empty() || self.ended;
  }

  bool connects(const SimEnv& a, const SimEnv& b) const;
  /// Both sides find the connection broken.
  void reset();
  /// The sides on this machine are no more; the other learns of it when it sends.
  void crash(const SimEnv& machine);

 private:
  struct Segment {
    Duration at;
    std::string bytes;
    bool end;
  };
  struct Side {
    SimEnv* machine;
    std::uint64_t life;
    Endpoint remote;
    bool closed = false;
    Status broken;
    // Receiving.
    std::string inbox;
    bool ended = false;
    std::span<char> buffer;
    Stream::ReadDone read_done;
    bool read_due = false;
    // Sending.
    std::array<std::string_view, Stream::kMaxPieces> pieces;
    std::size_t piece = 0;
    std::size_t piece_count = 0;
    Stream::WriteDone write_done;
    bool write_due = false;
    bool discards_undelivered = false;
    Duration retransmission_limit{};  // 0: none
    bool end_asked = false;
    bool end_sent = false;
    std::size_t unread = 0;  // bytes that were sent and not yet read
    std::deque<Segment> under_way;
    Duration last_arrival{};
    Duration stalled_since{};  // 0: it is not
    bool delivery_due = false;
    bool probing = false;
  };

  const LinkOptions& link() const;
  /// Sends what the window has room for, and then the end if it was asked for.
  void push(std::size_t side);
  void send_segment(std::size_t side, std::string bytes, bool end);
  void schedule_delivery(std::size_t side, Duration at);
  void deliver(std::size_t side);
  /// Whether the side was closed with bytes that it must not retransmit. If so, it has reset the connection.
  bool discard_undelivered(std::size_t side);
  /// The network does not get through; false when the sender's patience is at its end.
  bool wait_for_network(std::size_t side);
  void break_off(std::size_t side, const Status& why);
  void send_reset(std::size_t to);
  /// The peer of this side is gone and could not say so: the side finds out after a while.
  void begin_probing(std::size_t side);
  void probe_later(std::size_t side, int probes_left);
  void wake_read(std::size_t side);
  void wake_write(std::size_t side);
  void finish_read(std::size_t side);
  void finish_write(std::size_t side);

  Simulation& world_;
  std::array<Side, 2> sides_;
};

namespace {

Status cancelled() { return {Code::kCancelled, "the stream was closed"}; }
Status timed_out() { return {Code::kUnavailable, "connection timed out"}; }
Status reset_by_peer() { return {Code::kUnavailable, "connection reset by peer"}; }

class SimStream final : public Stream {
 public:
  SimStream(std::shared_ptr<SimPipe> pipe, std::size_t side) : pipe_(std::move(pipe)), side_(side) {}
  SimStream(const SimStream&) = delete;
  SimStream& operator=(const SimStream&) = delete;
  ~SimStream() override { pipe_->abandon(side_); }

  void read_some(std::span<char> buffer, ReadDone done) override {
    pipe_->read_some(side_, buffer, std::move(done));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    pipe_->write(side_, pieces, std::move(done));
  }
  void shutdown_send() override { pipe_->shutdown_send(side_); }
  void close() override { pipe_->close(side_); }
  const Endpoint& remote() const override { return pipe_->remote(side_); }
  bool has_pending_input() override { return pipe_->has_pending_input(side_); }
  void discard_undelivered_on_close() override { pipe_->discard_undelivered_on_close(side_); }
  void limit_retransmission(Duration limit) override { pipe_->limit_retransmission(side_, limit); }

 private:
  const std::shared_ptr<SimPipe> pipe_;
  const std::size_t side_;
};

}  // namespace

std::shared_ptr<SimPipe> SimPipe::make(Simulation& world, Place first, Place second) {
  auto pipe = std::make_shared<SimPipe>(world, std::move(first), std::move(second));
  std::erase_if(world.pipes_, [](const auto& known) { return known.expired(); });
  world.pipes_.push_back(pipe);
  return pipe;
}

SimPipe::SimPipe(Simulation& world, Place first, Place second) : world_(world) {
  sides_[0].machine = first.machine;
  sides_[0].life = first.machine->life_;
  sides_[0].remote = std::move(first.remote);
  sides_[1].machine = second.machine;
  sides_[1].life = second.machine->life_;
  sides_[1].remote = std::move(second.remote);
}

std::unique_ptr<Stream> SimPipe::stream(std::size_t side) {
  return std::make_unique<SimStream>(shared_from_this(), side);
}

void SimPipe::read_some(std::size_t side, std::span<char> buffer, Stream::ReadDone done) {
  Side& self = sides_[side];
  assert(!self.read_done && "a read is already in progress");
  self.buffer = buffer;
  self.read_done = std::move(done);
  if (self.closed || !self.broken.ok() || !self.inbox.empty() || self.ended) wake_read(side);
}

void SimPipe::write(std::size_t side, std::span<const std::string_view> pieces, Stream::WriteDone done) {
  Side& self = sides_[side];
  assert(!self.write_done && "a write is already in progress");
  assert(pieces.size() <= Stream::kMaxPieces);
  std::copy(pieces.begin(), pieces.end(), self.pieces.begin());
  self.piece = 0;
  self.piece_count = pieces.size();
  self.write_done = std::move(done);
  if (self.closed || !self.broken.ok()) {
    wake_write(side);
  } else {
    push(side);
  }
}

void SimPipe::shutdown_send(std::size_t side) {
  sides_[side].end_asked = true;
  push(side);
}

void SimPipe::close(std::size_t side) {
  Side& self = sides_[side];
  if (std::exchange(self.closed, true)) return;
  self.piece = self.piece_count;  // what the window had no room for is not sent any more
  if (self.inbox.empty()) {
    shutdown_send(side);
    if (self.stalled_since != Duration::zero()) discard_undelivered(side);
  } else {
    self.under_way.clear();
    send_reset(1 - side);  // bytes that nobody will read, as in TCP
  }
  wake_read(side);
  wake_write(side);
}

void SimPipe::abandon(std::size_t side) {
  close(side);
  sides_[side].read_done = nullptr;
  sides_[side].write_done = nullptr;
}

bool SimPipe::connects(const SimEnv& a, const SimEnv& b) const {
  return (sides_[0].machine == &a && sides_[1].machine == &b) ||
         (sides_[0].machine == &b && sides_[1].machine == &a);
}

void SimPipe::reset() {
  for (std::size_t side : {0U, 1U}) break_off(side, reset_by_peer());
}

void SimPipe::crash(const SimEnv& machine) {
  for (std::size_t side : {0U, 1U}) {
    Side& self = sides_[side];
    if (self.machine != &machine) continue;
    self.closed = true;
    self.end_sent = true;  // nothing more comes from here
    self.under_way.clear();
    self.read_done = nullptr;
    self.write_done = nullptr;
    begin_probing(1 - side);
  }
}

const LinkOptions& SimPipe::link() const { return world_.link(*sides_[0].machine, *sides_[1].machine); }

void SimPipe::push(std::size_t side) {
  Side& self = sides_[side];
  if (!self.broken.ok()) return;
  const std::size_t window = link().window_bytes;
  while (self.piece < self.piece_count) {
    std::string_view& piece = self.pieces[self.piece];
    if (piece.empty()) {
      ++self.piece;
      continue;
    }
    if (self.unread >= window) return;  // goes on when the reader has read
    const std::size_t size =
        std::min({piece.size(), window - self.unread, std::max<std::size_t>(link().segment_bytes, 1)});
    self.unread += size;
    send_segment(side, std::string(piece.substr(0, size)), false);
    piece.remove_prefix(size);
  }
  wake_write(side);
  if (self.end_asked && !std::exchange(self.end_sent, true)) send_segment(side, {}, true);
}

void SimPipe::send_segment(std::size_t side, std::string bytes, bool end) {
  Side& self = sides_[side];
  Duration at = world_.now() + world_.random_delay(link());
  if (world_.happens(link().loss)) at += Simulation::kRetransmission;
  self.last_arrival = std::max(at, self.last_arrival + std::chrono::microseconds(1));
  self.under_way.push_back({self.last_arrival, std::move(bytes), end});
  if (!self.delivery_due) schedule_delivery(side, self.under_way.front().at);
}

void SimPipe::schedule_delivery(std::size_t side, Duration at) {
  sides_[side].delivery_due = true;
  world_.schedule_at(at, [self = shared_from_this(), side] { self->deliver(side); });
}

void SimPipe::deliver(std::size_t side) {
  Side& self = sides_[side];
  Side& peer = sides_[1 - side];
  self.delivery_due = false;
  if (self.under_way.empty()) return;
  if (!peer.machine->running() || world_.cut_off(*self.machine, *peer.machine)) {
    if (!discard_undelivered(side) && wait_for_network(side))
      schedule_delivery(side, world_.now() + Simulation::kRetransmission);
    return;
  }
  self.stalled_since = {};
  if (peer.closed) {
    const bool only_end = self.under_way.size() == 1 && self.under_way.front().end;
    self.under_way.clear();
    if (!only_end || peer.life != peer.machine->life_) send_reset(side);
    return;
  }
  while (!self.under_way.empty() && self.under_way.front().at <= world_.now()) {
    const Segment& segment = self.under_way.front();
    world_.note(std::hash<std::string_view>{}(segment.bytes));
    peer.inbox += segment.bytes;
    peer.ended |= segment.end;
    self.under_way.pop_front();
  }
  wake_read(1 - side);
  if (!self.under_way.empty()) schedule_delivery(side, self.under_way.front().at);
}

bool SimPipe::discard_undelivered(std::size_t side) {
  Side& self = sides_[side];
  if (!self.closed || !self.discards_undelivered || self.under_way.empty() || self.under_way.front().end)
    return false;
  self.under_way.clear();
  send_reset(1 - side);
  return true;
}

bool SimPipe::wait_for_network(std::size_t side) {
  Side& self = sides_[side];
  if (self.stalled_since == Duration::zero()) self.stalled_since = world_.now();
  Duration patience = link().stream_patience;
  if (self.retransmission_limit != Duration::zero()) patience = std::min(patience, self.retransmission_limit);
  if (world_.now() - self.stalled_since < patience) return true;
  self.under_way.clear();
  break_off(side, timed_out());
  begin_probing(1 - side);
  return false;
}

void SimPipe::break_off(std::size_t side, const Status& why) {
  Side& self = sides_[side];
  if (self.closed || !self.broken.ok()) return;
  self.broken = why;
  self.inbox.clear();
  self.under_way.clear();
  wake_read(side);
  wake_write(side);
}

void SimPipe::send_reset(std::size_t to) {
  world_.schedule_at(world_.now() + world_.random_delay(link()), [self = shared_from_this(), to] {
    if (self->world_.cut_off(*self->sides_[0].machine, *self->sides_[1].machine))
      return self->begin_probing(to);
    self->break_off(to, reset_by_peer());
  });
}

void SimPipe::begin_probing(std::size_t side) {
  if (!std::exchange(sides_[side].probing, true)) probe_later(side, Simulation::kProbes);
}

void SimPipe::probe_later(std::size_t side, int probes_left) {
  world_.schedule_at(
      world_.now() + Simulation::kProbeInterval, [self = shared_from_this(), side, probes_left] {
        const Side& own = self->sides_[side];
        if (own.closed || !own.broken.ok()) return;
        const SimEnv& peer = *self->sides_[1 - side].machine;
        const bool arrives = peer.running() && !self->world_.cut_off(*own.machine, peer);
        if (arrives) return self->break_off(side, reset_by_peer());
        probes_left > 1 ? self->probe_later(side, probes_left - 1) : self->break_off(side, timed_out());
      });
}

void SimPipe::wake_read(std::size_t side) {
  Side& self = sides_[side];
  if (!self.read_done || std::exchange(self.read_due, true)) return;
  world_.schedule(*self.machine, Duration::zero(),
                  [pipe = shared_from_this(), side] { pipe->finish_read(side); });
}

void SimPipe::wake_write(std::size_t side) {
  Side& self = sides_[side];
  if (!self.write_done || std::exchange(self.write_due, true)) return;
  world_.schedule(*self.machine, Duration::zero(),
                  [pipe = shared_from_this(), side] { pipe->finish_write(side); });
}

void SimPipe::finish_read(std::size_t side) {
  Side& self = sides_[side];
  self.read_due = false;
  if (!self.read_done) return;
  if (!self.closed && self.broken.ok() && self.inbox.empty() && !self.ended) return;
  Stream::ReadDone done = std::move(self.read_done);
  if (self.closed) return done(cancelled());
  if (!self.broken.ok()) return done(self.broken);
  const std::size_t size = std::min(self.buffer.size(), self.inbox.size());
  std::copy_n(self.inbox.begin(), size, self.buffer.begin());
  self.inbox.erase(0, size);
  Side& peer = sides_[1 - side];
  peer.unread -= size;
  if (size > 0 && (peer.piece < peer.piece_count)) {
    world_.schedule(*peer.machine, world_.random_delay(link()),
                    [pipe = shared_from_this(), side] { pipe->push(1 - side); });
  }
  done(size);
}

void SimPipe::finish_write(std::size_t side) {
  Side& self = sides_[side];
  self.write_due = false;
  if (!self.write_done) return;
  Stream::WriteDone done = std::move(self.write_done);
  const bool sent = self.piece == self.piece_count;
  if (!self.broken.ok()) return done(self.broken);
  if (self.closed || !sent) return done(cancelled());
  done(Status());
}

// --- sim network -------------------------------------------------------------------------------------------

namespace {

constexpr std::uint16_t kFirstFreePort = 32768;
/// How long a connection's first packet is waited for before it is sent again.
constexpr Duration kConnectRetry = std::chrono::seconds(1);

bool is_wildcard(const std::string& address) { return address == "0.0.0.0" || address == "::"; }

/// Whether a socket that is bound to `bound` gets what arrives for `address`.
bool takes(const std::string& bound, const std::string& address) {
  if (bound == address) return true;
  const bool v6 = address.find(':') != std::string::npos;
  return !address.starts_with('/') && bound == (v6 ? "::" : "0.0.0.0");
}

}  // namespace

/// A listening socket, known to its machine as long as it lives.
class SimListening final : public Listener {
 public:
  SimListening(SimEnv& machine, Endpoint local) : machine_(machine), local_(std::move(local)) {
    machine_.listeners_.push_back(this);
  }
  SimListening(const SimListening&) = delete;
  SimListening& operator=(const SimListening&) = delete;
  ~SimListening() override { std::erase(machine_.listeners_, this); }

  void start(Accepted accepted) override { accepted_ = std::move(accepted); }
  const Endpoint& local() const override { return local_; }
  bool started() const noexcept { return static_cast<bool>(accepted_); }

  void accept(std::unique_ptr<Stream> stream) {
    SimEnv& machine = machine_;
    Accepted accepted = std::move(accepted_);
    accepted(std::move(stream));
    // The callback may have ended this listener.
    const auto& known = machine.listeners_;
    if (std::find(known.begin(), known.end(), this) != known.end()) accepted_ = std::move(accepted);
  }

 private:
  SimEnv& machine_;
  const Endpoint local_;
  Accepted accepted_;
};

/// A bound datagram socket, known to its machine as long as it lives.
class SimDatagrams final : public DatagramSocket {
 public:
  SimDatagrams(SimEnv& machine, Endpoint local, std::optional<Endpoint> peer)
      : machine_(machine), local_(std::move(local)), peer_(std::move(peer)) {
    machine_.datagram_sockets_.push_back(this);
  }
  SimDatagrams(const SimDatagrams&) = delete;
  SimDatagrams& operator=(const SimDatagrams&) = delete;
  ~SimDatagrams() override { std::erase(machine_.datagram_sockets_, this); }

  void start(Received received) override { received_ = std::move(received); }
  const Endpoint& local() const override { return local_; }
  void send(const Endpoint& to, std::string_view bytes) override;
  void on_refused(UniqueFunction<void()> refused) override { refused_ = std::move(refused); }

  void be_refused() {
    UniqueFunction<void()> refused = std::move(refused_);
    if (refused) refused();  // may destroy this
  }
  void receive(Datagram datagram) {
    if (!received_ || (peer_ && *peer_ != datagram.peer)) return;
    SimEnv& machine = machine_;
    Received received = std::move(received_);
    received(datagram);
    const auto& known = machine.datagram_sockets_;
    if (std::find(known.begin(), known.end(), this) != known.end()) received_ = std::move(received);
  }

 private:
  void send_once(SimEnv& target, const Endpoint& to, const Endpoint& from, std::string_view bytes);

  SimEnv& machine_;
  const Endpoint local_;
  const std::optional<Endpoint> peer_;
  Received received_;
  UniqueFunction<void()> refused_;
};

void SimDatagrams::send(const Endpoint& to, std::string_view bytes) {
  constexpr std::size_t kLargest = 65507;  // of UDP over IPv4
  Simulation& world = machine_.world_;
  SimEnv* target = world.find(machine_, to.address);
  if (target == nullptr || bytes.size() > kLargest) return;
  const Endpoint from{target == &machine_ && Simulation::is_loopback(to.address) ? to.address
                      : is_wildcard(local_.address)                              ? machine_.address_
                                                                                 : local_.address,
                      local_.port};
  send_once(*target, to, from, bytes);
  if (world.happens(world.link(machine_, *target).duplicate)) send_once(*target, to, from, bytes);
}

void SimDatagrams::send_once(SimEnv& target, const Endpoint& to, const Endpoint& from,
                             std::string_view bytes) {
  Simulation& world = machine_.world_;
  const LinkOptions& link = world.link(machine_, target);
  Duration delay = world.random_delay(link);
  if (world.happens(link.reorder)) delay += world.random().below(10 * link.max_delay);
  if (world.happens(link.loss) || world.blocked(machine_, target)) return;
  world.note(std::hash<std::string_view>{}(bytes));
  SimEnv* const sender = peer_ ? &machine_ : nullptr;
  world.schedule(
      target, delay, [&target, sender, to, datagram = Datagram{from, std::string(bytes)}]() mutable {
        if (auto* socket = SimEnv::find_socket(target.datagram_sockets_, to))
          return socket->receive(std::move(datagram));
        if (sender == nullptr) return;
        sender->world_.schedule(*sender, Duration::zero(), [sender, from = std::move(datagram.peer)] {
          if (auto* socket = SimEnv::find_socket(sender->datagram_sockets_, from)) socket->be_refused();
        });
      });
}

/// One attempt to connect; the events about it hold it.
class SimConnector final : public std::enable_shared_from_this<SimConnector> {
 public:
  using Done = UniqueFunction<void(Result<std::unique_ptr<Stream>>)>;

  SimConnector(SimEnv& from, Endpoint to, Done done)
      : from_(from), to_(std::move(to)), done_(std::move(done)) {}

  void start(Duration timeout) {
    Simulation& world = from_.world_;
    timeout_ = world.schedule(from_, timeout, [self = shared_from_this()] {
      self->finish(Status(Code::kDeadlineExceeded, "timed out connecting to " + self->to_.to_string()));
    });
    target_ = world.find(from_, to_.address);
    if (target_ != nullptr) attempt();
  }

 private:
  Duration delay() { return from_.world_.random_delay(from_.world_.link(from_, *target_)); }

  void attempt() {
    Simulation& world = from_.world_;
    world.schedule_at(world.now() + delay(), [self = shared_from_this()] { self->arrive(); });
  }

  void arrive() {
    Simulation& world = from_.world_;
    if (!done_ || from_.life_ != life_) return;
    if (!target_->running() || world.cut_off(from_, *target_)) {
      world.schedule(from_, kConnectRetry, [self = shared_from_this()] { self->attempt(); });
      return;
    }
    SimListening* listener = SimEnv::find_socket(target_->listeners_, to_);
    if (listener == nullptr || !listener->started()) {
      world.schedule(from_, delay(), [self = shared_from_this()] {
        self->finish(Status(Code::kUnavailable,
                            "cannot connect to " + self->to_.to_string() + ": connection refused"));
      });
      return;
    }
    const auto pipe = SimPipe::make(world, {&from_, to_}, {target_, client_endpoint()});
    world.schedule(from_, delay(), [self = shared_from_this(), stream = pipe->stream(0)]() mutable {
      self->finish(std::move(stream));
    });
    world.schedule(*target_, Duration::zero(),
                   [target = target_, to = to_, stream = pipe->stream(1)]() mutable {
                     if (auto* found = SimEnv::find_socket(target->listeners_, to))
                       found->accept(std::move(stream));
                   });
  }

  Endpoint client_endpoint() {
    if (to_.is_unix()) return to_;
    return {Simulation::is_loopback(to_.address) ? to_.address : from_.address_, from_.free_port()};
  }

  void finish(Result<std::unique_ptr<Stream>> result) {
    if (!done_) return;
    from_.world_.events_.cancel(timeout_);
    Done done = std::move(done_);
    done(std::move(result));
  }

  SimEnv& from_;
  const std::uint64_t life_ = from_.life_;
  const Endpoint to_;
  SimEnv* target_ = nullptr;
  SimEvents::Id timeout_;
  Done done_;
};

std::uint16_t SimEnv::free_port() {
  // No machine of a test has tens of thousands of sockets: the next number is free.
  last_port_ = std::max(kFirstFreePort, static_cast<std::uint16_t>(last_port_ + 1));
  return last_port_;
}

template <class Socket>
Result<Endpoint> SimEnv::choose_port(const std::vector<Socket*>& sockets, const Endpoint& at,
                                     bool reuse_port) {
  const bool local = at.is_unix() || is_wildcard(at.address) || Simulation::is_loopback(at.address) ||
                     at.address == address_;
  if (!local) {
    return Status(Code::kUnavailable,
                  "cannot listen on " + at.to_string() + ": no interface of this machine has this address");
  }
  if (!at.is_unix() && at.port == 0) return Endpoint{at.address, free_port()};
  const bool taken = std::any_of(sockets.begin(), sockets.end(), [&](const Socket* socket) {
    const Endpoint& other = socket->local();
    return other.port == at.port && (takes(other.address, at.address) || takes(at.address, other.address));
  });
  if (taken && !reuse_port) {
    return Status(Code::kUnavailable,
                  "cannot listen on " + at.to_string() +
                      ": address already in use; stop the program that uses it or choose another");
  }
  return at;
}

template <class Socket>
Socket* SimEnv::find_socket(const std::vector<Socket*>& sockets, const Endpoint& to) {
  const auto found = std::find_if(sockets.begin(), sockets.end(), [&](const Socket* socket) {
    return socket->local().port == to.port && takes(socket->local().address, to.address);
  });
  return found == sockets.end() ? nullptr : *found;
}

Result<std::unique_ptr<Listener>> SimEnv::listen(const Endpoint& at, const ListenOptions& options) {
  Result<Endpoint> local = choose_port(listeners_, at, options.reuse_port);
  if (!local) return local.status();
  return std::unique_ptr<Listener>(std::make_unique<SimListening>(*this, std::move(*local)));
}

void SimEnv::connect(const Endpoint& to, Duration timeout,
                     UniqueFunction<void(Result<std::unique_ptr<Stream>>)> done) {
  std::make_shared<SimConnector>(*this, to, std::move(done))->start(timeout);
}

Result<std::unique_ptr<DatagramSocket>> SimEnv::bind(const Endpoint& at, const ListenOptions& options) {
  if (at.is_unix()) return invalid_argument("UDP needs an IP address, not " + at.to_string());
  Result<Endpoint> local = choose_port(datagram_sockets_, at, options.reuse_port);
  if (!local) return local.status();
  if (options.peer && is_wildcard(local->address)) {
    local->address = Simulation::is_loopback(options.peer->address) ? options.peer->address : address_;
  }
  return std::unique_ptr<DatagramSocket>(
      std::make_unique<SimDatagrams>(*this, std::move(*local), options.peer));
}

void Simulation::reset_streams(const SimEnv& a, const SimEnv& b) {
  const auto pipes = pipes_;  // a callback may open more
  for (const auto& weak : pipes) {
    if (const auto pipe = weak.lock(); pipe && pipe->connects(a, b)) pipe->reset();
  }
}

void Simulation::crash(SimEnv& machine) {
  machine.running_ = false;
  machine.paused_ = false;
  ++machine.life_;
  machine.listeners_.clear();
  machine.datagram_sockets_.clear();
  machine.files_.crash();
  for (const auto& weak : pipes_) {
    if (const auto pipe = weak.lock()) pipe->crash(machine);
  }
}

}  // namespace discovery::env
