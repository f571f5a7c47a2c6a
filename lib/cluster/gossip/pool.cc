#include "lib/cluster/gossip/pool.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <set>
#include <utility>

#include "lib/cluster/gossip/remote_error.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/env/dial_failure.h"
#include "lib/foundation/env/env.h"

namespace discovery::gossip {
namespace {

constexpr std::size_t kMaxSnapshot = std::size_t{64} << 20, kMaxKeyringFile = 65536;

std::string address_text(const Address& address) { return to_endpoint(address).to_string(); }

/// What Serf calls an event of a member.
const char* event_name(MemberEvent::Kind kind) {
  switch (kind) {
    case MemberEvent::Kind::kJoin:
      return "EventMemberJoin: ";
    case MemberEvent::Kind::kLeave:
      return "EventMemberLeave: ";
    case MemberEvent::Kind::kFailed:
      return "EventMemberFailed: ";
    case MemberEvent::Kind::kUpdate:
      return "EventMemberUpdate: ";
    default:
      return "EventMemberReap: ";
  }
}

}  // namespace

/// One stream: a message each way, then it ends. It goes when the pool drops it, also from its own callbacks.
class Pool::Conversation {
 public:
  Conversation(Pool& pool, std::uint64_t number, Exchange exchange, UniqueFunction<void(Status)> done,
               bool only_looks = false)
      : pool_(pool),
        number_(number),
        accepted_(!done),
        only_looks_(only_looks),
        exchange_(std::move(exchange)),
        done_(std::move(done)),
        reader_(*pool.envelope_, accepted_),
        timer_(pool.env_.make_timer()) {
    const Duration limit = pool.options_.stream_timeout;
    const Duration left = exchange_.deadline - pool.env_.clock().monotonic();
    timer_->start(std::min(limit, left), [this] { finish({Code::kDeadlineExceeded, "i/o timeout"}); });
  }

  bool accepted() const { return accepted_; }
  std::size_t size() const { return reader_.size() + out_.size(); }

  /// Asks, and reads the answer.
  void ask(std::unique_ptr<env::Stream> stream) {
    stream_ = std::move(stream);
    const std::string message = only_looks_ ? encode(MessageType::kPushPull, PushPullHeader())  // nobody
                                : exchange_.seq_no != 0
                                    ? pool_.serf_->swim().ping(exchange_.seq_no, exchange_.node)
                                    : pool_.serf_->local_state(exchange_.join);
    write(pool_.envelope_->seal_stream(message, true), [this] { read(); });
  }
  /// Reads what somebody wants, and answers.
  void listen(std::unique_ptr<env::Stream> stream) {
    stream_ = std::move(stream);
    read();
  }
  /// Acts on the message that has come.
  void take() { accepted_ ? answer() : take_answer(); }
  /// No callback comes after this, and this object is gone.
  void finish(Status status) {
    const auto self = pool_.conversations_.extract(number_);
    if (done_) done_(std::move(status));
  }

 private:
  void write(std::string message, UniqueFunction<void()> then) {
    out_ = std::move(message);
    const std::string_view piece = out_;
    stream_->write({&piece, 1}, [this, then = std::move(then)](Status status) mutable {
      if (!status.ok()) return finish(std::move(status));
      then();
    });
  }

  void read() {
    stream_->read_some(buffer_, [this](Result<std::size_t> size) {
      if (!size.ok()) return finish(size.status());
      if (*size == 0) return finish({Code::kUnavailable, "EOF"});
      const Result<bool> whole = reader_.add({buffer_.data(), *size});
      if (!whole.ok()) return refuse(whole.status());
      if (!*whole && pool_.buffered() > kMaxBuffered)
        return finish({Code::kResourceExhausted, "incoming gossip streams exceed the buffer limit of " +
                                                     std::to_string(kMaxBuffered) + " bytes"});
      if (!*whole) return read();
      const bool is_state = reader_.message().front() == static_cast<char>(MessageType::kPushPull);
      is_state ? pool_.queue_state(number_) : take();
    });
  }

  /// Tells the other side what is wrong with its message.
  void refuse(const Status& status) {
    const Endpoint& remote = stream_->remote();
    pool_.log(Level::kError, "memberlist: " + status.message() + " from=" + remote.to_string());
    if (!accepted_) return finish(status);
    reply(encode(MessageType::kError, StreamError{.error = status.message()}));
  }
  void reply(const std::string& message) {
    write(pool_.envelope_->seal_stream(message, false), [this] { finish({}); });
  }

  void answer() {
    const std::string_view body = reader_.message().substr(1);
    switch (static_cast<MessageType>(reader_.message().front())) {
      case MessageType::kPushPull: {
        const auto remote = read_push_pull(body);
        if (!remote) return refuse(invalid_argument("malformed push/pull state"));
        // Whoever is not let in shall not take the answer for a welcome.
        if (Status no = remote->join ? pool_.serf_->swim().admits(*remote) : Status(); !no.ok())
          return refuse(no);
        reply(pool_.serf_->local_state(remote->join));
        (void)merge(*remote);
        return;
      }
      case MessageType::kPing: {
        Ping ping;
        if (!decode(body, ping) || (!ping.node.empty() && ping.node != pool_.serf_->options().swim.name))
          return finish({});
        return reply(encode(MessageType::kAck, Ack{.seq_no = ping.seq_no}));
      }
      case MessageType::kUser: {
        UserHeader header;
        RecordReader reader(body);
        reader.read(header);
        std::string message(1, static_cast<char>(MessageType::kUser));
        message += reader.rest().substr(0, header.size);
        pool_.serf_->receive(pool_.env_.clock().monotonic(), to_address(stream_->remote()), message);
        pool_.settle();
        return finish({});
      }
      default:
        return finish({});
    }
  }

  void take_answer() {
    const std::string_view body = reader_.message().substr(1);
    switch (static_cast<MessageType>(reader_.message().front())) {
      case MessageType::kPushPull: {
        const auto remote = read_push_pull(body);
        if (!remote || exchange_.seq_no != 0) break;
        if (only_looks_) return finish(may_join(*remote));
        const Status merged = merge(*remote);
        if (merged.ok()) pool_.check_own_name(*remote);
        return finish(merged);
      }
      case MessageType::kAck: {
        Ack ack;
        if (!decode(body, ack) || ack.seq_no != exchange_.seq_no) break;
        pool_.serf_->stream_acked(ack.seq_no);
        return finish({});
      }
      case MessageType::kError: {
        StreamError error;
        if (!decode(body, error)) break;
        return finish(parse_remote_error(error.error));
      }
      default:
        break;
    }
    finish(invalid_argument("invalid response"));
  }

  Status may_join(const PushPull& remote) const {
    if (exchange_.join) {  // only retry_saved() looks with it
      bool is_listed = false;
      remote.each_node([&](const NodeState& node) { is_listed |= node.name == exchange_.node; });
      if (!is_listed) return {Code::kNotFound, "the agent at that address does not know this member"};
    }
    return peer_would_refuse(remote) ? Status() : pool_.serf_->swim().admits(remote);
  }

  bool peer_would_refuse(const PushPull& remote) const {
    bool refuses = false;
    remote.each_node([&](const NodeState& node) {
      if (pool_.options_.would_refuse && Address(node.address, node.port) == exchange_.to)
        refuses |= pool_.options_.would_refuse(
            {.name = node.name, .meta = node.meta, .state = static_cast<Node::State>(node.state)});
    });
    return refuses;
  }

  Status merge(const PushPull& remote) {
    Status status = pool_.serf_->merge(pool_.env_.clock().monotonic(), remote);
    if (!status.ok())
      pool_.log(Level::kError, "memberlist: Failed push/pull merge: " + status.message() +
                                   " from=" + stream_->remote().to_string());
    pool_.settle();
    return status;
  }

  using Endpoint = env::Endpoint;

  Pool& pool_;
  const std::uint64_t number_;
  const bool accepted_, only_looks_;
  const Exchange exchange_;
  UniqueFunction<void(Status)> done_;
  StreamReader reader_;
  std::string out_;
  std::array<char, 16384> buffer_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Stream> stream_;
};

// --- beginning and end --------------------------------------------------------------------------------

Pool::Pool(env::Env& env, PoolOptions options, OnEvent on_event)
    : env_(env), options_(std::move(options)), on_event_(std::move(on_event)) {}

Pool::~Pool() {
  if (snapshot_changes_ != snapshot_written_) {
    workers_.reset();  // waits for one that is being written
    (void)env_.files().replace(options_.snapshot_file, snapshot_text());
  }
}

Result<std::unique_ptr<Pool>> Pool::start(env::Env& env, PoolOptions options, OnEvent on_event) {
  std::unique_ptr<Pool> pool(new Pool(env, std::move(options), std::move(on_event)));
  if (Status status = pool->open(); !status.ok()) return status;
  return pool;
}

Status Pool::open() {
  if (encode_tags(options_.serf.tags).size() > SwimOptions::kMaxMeta)
    return invalid_argument("Encoded length of tags exceeds limit of " +
                            std::to_string(SwimOptions::kMaxMeta) + " bytes");
  if (Status status = load_keys(); !status.ok()) return status;
  Result<Envelope> envelope = Envelope::create(options_.envelope, *keyring_, env_.random());
  if (!envelope.ok()) return envelope.status();
  envelope_.emplace(*std::move(envelope));
  if (Status status = bind(); !status.ok()) return status;
  timer_ = env_.make_timer();
  workers_ = env_.make_workers(1);
  load_snapshot();

  SerfOptions& serf = options_.serf;
  const Address bound = to_address(listener_->local());
  if (serf.swim.address.size == 0) serf.swim.address = bound;
  if (serf.swim.address.port == 0) serf.swim.address.port = bound.port;
  serf.swim.packet_bytes -= envelope_->overhead();
  constexpr std::chrono::sys_days kFirstDay = std::chrono::year(2020) / 1 / 1;
  const auto age = std::chrono::floor<std::chrono::seconds>(env_.clock().wall() - kFirstDay);
  serf.swim.incarnation = static_cast<std::uint32_t>(std::max<std::int64_t>(age.count(), 1));
  serf.keyring = keyring_.get();
  serf.save_keys = [this](const Keyring& keyring) {
    if (options_.keyring_file.empty()) return Status();
    return env_.files().replace(options_.keyring_file, keyring.to_json());
  };
  serf_ = std::make_unique<Serf>(serf, env_.random().next(), env_.clock().monotonic());
  socket_->start([this](env::Datagram& datagram) { receive(datagram); });
  listener_->start([this](std::unique_ptr<env::Stream> stream) { accept(std::move(stream)); });
  settle();
  std::vector<std::string> previous;
  for (const auto& [name, address] : snapshot_.alive)
    if (name != serf.swim.name) previous.push_back(name + "/" + address);
  for (std::size_t left = previous.size(); left > 1; --left)
    std::swap(previous[env_.random().below(left)], previous[left - 1]);
  if (options_.reaps_snapshot) {
    unmet_timer_ = env_.make_timer();
    retry_unmet(serf.reconnect_timeout);
  }
  rejoin(std::move(previous));
  return {};
}

Status Pool::load_keys() {
  Result<Keyring> keyring = Keyring::create(options_.keys);
  if (!options_.keyring_file.empty()) {
    const Result<std::string> file = env_.files().read(options_.keyring_file, kMaxKeyringFile);
    if (file.ok()) {
      keyring = Keyring::parse(*file);
    } else if (file.status().code() != Code::kNotFound) {
      return file.status();
    } else if (keyring.ok() && !keyring->empty()) {
      if (Status status = env_.files().replace(options_.keyring_file, keyring->to_json()); !status.ok())
        return status;
    }
  }
  if (!keyring.ok()) return keyring.status();
  *keyring_ = *std::move(keyring);
  return {};
}

/// One port for both, since members tell only one.
Status Pool::bind() {
  constexpr int kTries = 16;  // somebody may have one half of a free port
  for (int tries = 0;; ++tries) {
    Result<std::unique_ptr<env::Listener>> listener = env_.listen(options_.bind, {});
    if (!listener.ok()) return listener.status();
    Result<std::unique_ptr<env::DatagramSocket>> socket = env_.bind((*listener)->local(), {});
    if (!socket.ok() && (options_.bind.port != 0 || tries == kTries)) return socket.status();
    if (!socket.ok()) continue;
    listener_ = *std::move(listener);
    socket_ = *std::move(socket);
    return {};
  }
}

// --- what comes and goes ------------------------------------------------------------------------------

void Pool::receive(const env::Datagram& datagram) {
  const std::optional<std::string_view> message = envelope_->open_packet(datagram.bytes);
  if (!message) return;
  serf_->receive(env_.clock().monotonic(), to_address(datagram.peer), *message);
  settle();
}

/// Sends what the core wants sent, and wakes it when it wants to be woken.
void Pool::settle() {
  SwimOutput& output = serf_->swim().output();
  for (const Packet& packet : std::exchange(output.packets, {}))
    socket_->send(to_endpoint(packet.to), envelope_->seal_packet(packet.message, packet.checksum));
  for (Exchange& exchange : std::exchange(output.exchanges, {})) {
    const std::uint32_t ping = exchange.seq_no;
    const bool is_ping = ping != 0;
    const bool expected = is_ping || exchange.join;  // of who has failed, and is only tried again
    const std::string to = exchange.node + " " + address_text(exchange.to);
    open_stream(std::move(exchange), [this, ping, is_ping, expected, to](const Status& status) {
      if (status.ok()) return;
      if (is_ping && env::is_refusal(status)) serf_->swim().stream_refused(ping);
      log(expected ? Level::kDebug : Level::kError,
          (is_ping ? "memberlist: Failed fallback TCP ping: "
                   : "memberlist: Push/Pull with " + to + " failed: ") +
              status.message());
    });
  }
  arm();
  if (serf_->events().empty() || delivering_) return;
  delivering_ = true;
  env_.post(lifetime_.guard([this] { deliver(); }));
}

void Pool::arm() {
  const Time next = serf_->next_wake();
  if (next == armed_) return;
  armed_ = next;
  const Duration left = next - env_.clock().monotonic();
  timer_->start(std::max(left, Duration::zero()), [this] {
    armed_ = kNever;
    const Time now = env_.clock().monotonic();
    if (serf_->next_wake() <= now) serf_->wake(now);
    settle();
  });
}

void Pool::deliver() {
  delivering_ = false;
  const auto life = lifetime_.token();
  for (const SerfEvent& event : std::exchange(serf_->events(), {})) {
    note(event);
    if (on_event_) on_event_(event);
    if (life.expired()) return;
  }
}

/// Log lines in Serf's words, and what the snapshot is to say.
void Pool::note(const SerfEvent& event) {
  if (const auto* change = std::get_if<MemberEvent>(&event)) {
    const Member& member = change->member;
    const std::string address = address_text(member.address);
    log(Level::kInfo, "serf: " + (event_name(change->kind) + member.name) + " " + address);
    // Who has failed stays: if this member was cut off and starts again, all others have.
    if (change->kind == MemberEvent::Kind::kJoin) {
      snapshot_.alive[member.name.str()] = address;
    } else if (change->kind == MemberEvent::Kind::kLeave || change->kind == MemberEvent::Kind::kReap) {
      snapshot_.alive.erase(member.name.str());
    }
    snapshot_changed();
  } else if (const auto* conflict = std::get_if<NameConflict>(&event)) {
    log(Level::kWarn, "serf: Name conflict for '" + conflict->node.name + "' both " +
                          address_text(conflict->node.address) + " and " + address_text(conflict->other) +
                          " are claiming");
  } else if (const auto* refuted = std::get_if<Refuted>(&event)) {
    log(Level::kWarn, "memberlist: Refuting a suspect message (from: " + refuted->accuser + ")");
  } else if (std::holds_alternative<HasLeft>(event)) {
    left_ = true;
    snapshot_changed(Duration::zero());
  } else if (std::holds_alternative<UserEventMessage>(event) || std::holds_alternative<Query>(event)) {
    snapshot_changed();  // their clocks
  }
}

// --- streams ------------------------------------------------------------------------------------------

void Pool::open_stream(Exchange exchange, UniqueFunction<void(Status)> done, bool only_looks) {
  const std::uint64_t number = ++conversation_;
  const env::Endpoint to = to_endpoint(exchange.to);
  auto conversation =
      std::make_unique<Conversation>(*this, number, std::move(exchange), std::move(done), only_looks);
  conversations_.emplace(number, std::move(conversation));
  env_.connect(to, options_.stream_timeout,
               [this, number, to, life = lifetime_.token()](Result<std::unique_ptr<env::Stream>> stream) {
                 if (life.expired()) return;
                 const auto found = conversations_.find(number);
                 if (found == conversations_.end()) return;
                 if (!stream.ok()) return found->second->finish(env::dial_failure(to, stream.status()));
                 found->second->ask(*std::move(stream));
               });
}

void Pool::accept(std::unique_ptr<env::Stream> stream) {
  const auto accepted = std::count_if(conversations_.begin(), conversations_.end(),
                                      [](const auto& each) { return each.second->accepted(); });
  if (static_cast<std::size_t>(accepted) >= kMaxAccepted) return;
  const std::uint64_t number = ++conversation_;
  auto& conversation = conversations_[number];
  conversation = std::make_unique<Conversation>(*this, number, Exchange(), nullptr);
  conversation->listen(std::move(stream));
}

/// One state at a time, and packets in between: while hundreds join, pings and refutations would wait behind
/// the states of all of them, and this member would seem dead.
void Pool::queue_state(std::uint64_t conversation) {
  states_.push_back(conversation);
  if (states_.size() == 1) take_state();
}

void Pool::take_state() {
  env_.post([this, life = lifetime_.token()] {
    if (life.expired()) return;
    if (const auto found = conversations_.find(states_.front()); found != conversations_.end())
      found->second->take();
    if (life.expired()) return;
    states_.pop_front();
    if (!states_.empty()) take_state();
  });
}

std::size_t Pool::buffered() const {
  return std::accumulate(conversations_.begin(), conversations_.end(), std::size_t{0},
                         [](std::size_t sum, const auto& each) { return sum + each.second->size(); });
}

/// An attempt to join several.
struct Pool::Joining {
  std::size_t pending = 1, joined = 0;  // the call itself is one that is pending
  Code code = Code::kUnavailable;       // of the last failure
  std::set<base::Reason> reasons;
  std::vector<std::string> failures;
  UniqueFunction<void(Result<std::size_t>)> done;

  void fail(Code why, std::string text) {
    code = why;
    failures.push_back(std::move(text));
  }
  base::Reason reason() const {
    using enum base::Reason;
    for (const base::Reason each : {kRunsAlone, kOtherCluster, kGossipKey}) {
      if (reasons.contains(each)) return each;
    }
    return kNone;
  }
  Status summary() const {
    if (failures.empty()) return {};
    std::string text;
    for (const std::string& failure : failures) text += (text.empty() ? "" : "; ") + failure;
    if (reasons.contains(base::Reason::kGossipKey))
      return base::failure(Code::kPermissionDenied, reason(), text + " (check the gossip key)");
    return base::failure(code == Code::kPermissionDenied ? code : Code::kUnavailable, reason(), text);
  }
  void finish() {
    if (--pending > 0) return;
    joined > 0 || failures.empty() ? done(joined)
                                   : done(base::failure(code, reason(), base::join_errors(failures)));
  }
};

/// The exchange that makes this member known to who is there.
void Pool::exchange_join(const env::Endpoint& at, const std::string& name, bool ignore_old_events,
                         UniqueFunction<void(Status)> done) {
  serf_->join(to_address(at), name, ignore_old_events);
  auto& exchanges = serf_->swim().output().exchanges;
  Exchange exchange = std::move(exchanges.back());
  exchanges.pop_back();
  open_stream(std::move(exchange), [this, done = std::move(done)](const Status& status) mutable {
    if (status.ok()) {
      serf_->joined(env_.clock().monotonic());
      settle();
    }
    done(status);
  });
}

void Pool::join_address(const env::Endpoint& at, const std::string& name, bool ignore_old_events,
                        const std::shared_ptr<Joining>& joining) {
  ++joining->pending;
  const auto finish = [joining, at](const Status& status) {
    if (status.ok()) {
      ++joining->joined;
    } else {
      joining->reasons.insert(base::reason_of(status));
      joining->fail(status.code(), "Failed to join " + at.to_string() + ": " + status.message());
    }
    joining->finish();
  };
  if (!options_.look_before_joining) return exchange_join(at, name, ignore_old_events, finish);
  open_stream(
      {.to = to_address(at), .node = name},
      [this, at, name, ignore_old_events, finish](const Status& seen) {
        if (!seen.ok()) return finish(seen);
        exchange_join(at, name, ignore_old_events, finish);
      },
      true);
}

void Pool::join(const std::vector<std::string>& addresses, bool ignore_old_events,
                UniqueFunction<void(Result<std::size_t>)> done) {
  const auto joining = std::make_shared<Joining>();
  joining->done = [this, &attempt = *joining, done = std::move(done)](Result<std::size_t> joined) mutable {
    join_failure_ = attempt.summary();
    done(std::move(joined));
  };
  const std::uint16_t port = serf_->options().swim.address.port;
  for (const std::string& text : addresses) {
    const std::size_t slash = text.find('/');
    const std::string name = slash == std::string::npos ? "" : text.substr(0, slash);
    const std::string host = slash == std::string::npos ? text : text.substr(slash + 1);
    if (const auto at = env::Endpoint::parse(host, port)) {
      join_address(*at, name, ignore_old_events, joining);
      continue;
    }
    const base::AddressParts address = base::split_address(host);
    const std::optional<std::uint16_t> wanted = address.port ? base::parse_port(*address.port) : port;
    if (!wanted) {
      joining->fail(Code::kInvalidArgument, "Failed to resolve " + text + ": its port is invalid");
      continue;
    }
    ++joining->pending;
    env_.resolve(std::string(address.host), [this, life = lifetime_.token(), name,
                                             at = env::Endpoint{{}, *wanted}, host, ignore_old_events,
                                             joining](Result<std::vector<std::string>> found) mutable {
      if (life.expired()) return;
      if (!found.ok()) {
        joining->fail(found.status().code(), "Failed to resolve " + host + ": " + found.status().message());
      } else {
        for (std::string& resolved : *found) {
          at.address = std::move(resolved);
          join_address(at, name, ignore_old_events, joining);
        }
      }
      joining->finish();
    });
  }
  joining->finish();
}

/// One after another, until somebody answers.
void Pool::rejoin(std::vector<std::string> previous) {
  if (previous.empty()) return;
  const std::string next = std::move(previous.back());
  previous.pop_back();
  log(Level::kInfo, "serf: Attempting re-join to previously known node: " + next);
  join({next}, true, [this, next, previous = std::move(previous)](const Result<std::size_t>& joined) mutable {
    if (!joined.ok()) return rejoin(std::move(previous));
    log(Level::kInfo, "serf: Re-joined to previously known node: " + next);
  });
}

// --- memory -------------------------------------------------------------------------------------------

void Pool::load_snapshot() {
  if (options_.snapshot_file.empty()) return;
  const Result<std::string> file = env_.files().read(options_.snapshot_file, kMaxSnapshot);
  if (!file.ok()) {
    if (file.status().code() != Code::kNotFound) log(Level::kError, "serf: " + file.status().message());
    return;
  }
  snapshot_ = MemberSnapshot::parse(*file, options_.rejoin_after_leave);
  options_.serf.clock = snapshot_.clock;
  options_.serf.event_clock = snapshot_.event_clock;
  options_.serf.query_clock = snapshot_.query_clock;
}

/// Serf retries and reaps only failed members that it has met since the start. This does the same for the
/// other members of the snapshot, until `remaining` has passed.
void Pool::retry_unmet(Duration remaining) {
  const Duration delay = std::min(remaining, options_.serf.reconnect_interval);
  unmet_timer_->start(delay, [this, remaining = remaining - delay] {
    auto unmet = snapshot_.alive;
    std::erase_if(unmet, [&](const auto& member) { return serf_->members().contains(member.first); });
    if (unmet.empty() || left_) return;
    if (remaining == Duration::zero()) {
      for (const auto& [name, address] : unmet) {
        log(Level::kInfo, "serf: Forgetting unreachable previously known node: " + name + "/" + address);
        snapshot_.alive.erase(name);
      }
      return snapshot_changed();
    }
    for (const auto& [name, address] : unmet) retry_saved(name, address);
    retry_unmet(remaining);
  });
}

/// Another agent may have taken the address, so this joins only a pool that knows the member.
void Pool::retry_saved(const std::string& name, const std::string& address) {
  const auto at = env::Endpoint::parse(address, serf_->options().swim.address.port);
  if (!at) return;
  const Exchange exchange{.to = to_address(*at), .node = name, .join = true};
  open_stream(
      exchange,
      [this, exchange](const Status& seen) {
        if (!seen.ok())
          return log(Level::kDebug, "serf: Failed to re-join " + exchange.node + ": " + seen.message());
        serf_->swim().join(exchange.to, exchange.node);
        settle();
      },
      true);
}

std::string Pool::snapshot_text() const {
  MemberSnapshot snapshot = snapshot_;
  snapshot.clock = serf_->clock() - 1;
  snapshot.event_clock = serf_->event_clock() - 1;
  snapshot.query_clock = serf_->query_clock() - 1;
  return left_ ? snapshot.to_text().append(kLeaveLine) : snapshot.to_text();
}

void Pool::snapshot_changed(Duration delay) {
  if (options_.snapshot_file.empty()) return;
  ++snapshot_changes_;
  if (std::exchange(snapshot_armed_, true)) return;
  if (snapshot_timer_ == nullptr) snapshot_timer_ = env_.make_timer();
  snapshot_timer_->start(delay, [this] { write_snapshot(); });
}

/// Off the loop, since disks take their time.
void Pool::write_snapshot() {
  snapshot_armed_ = false;
  const auto status = std::make_shared<Status>();
  auto write = [files = &env_.files(), path = options_.snapshot_file, text = snapshot_text(), status] {
    *status = files->replace(path, text);
  };
  const auto written = [this, status, changes = snapshot_changes_] {
    snapshot_task_.report(*status);
    if (status->ok()) {
      snapshot_written_ = changes;
      return;
    }
    log(Level::kError, "serf: failed to save the member list, will retry: " + status->message());
    snapshot_changed(kSnapshotRetry);
  };
  if (!workers_->run(std::move(write), written).ok()) snapshot_changed();  // the last one is not done yet
}

}  // namespace discovery::gossip
