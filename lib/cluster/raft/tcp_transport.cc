#include "lib/cluster/raft/tcp_transport.h"

#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <variant>

#include "lib/cluster/raft/snapshot_transfer.h"
#include "lib/cluster/raft/state_splitter.h"
#include "lib/cluster/raft/wire.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/trim_buffer.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::raft {
namespace {

constexpr std::size_t kReadBytes = std::size_t{64} << 10;
/// The delay before a server that failed is dialed again.
constexpr base::Backoff kRedial{std::chrono::milliseconds(10), std::chrono::milliseconds(500)};
/// A snapshot has the timeout for each of these.
constexpr std::uint64_t kStatePerTimeout = std::uint64_t{256} << 10;

/// Answers that somebody has not read yet.
constexpr std::size_t kMostOutput = std::size_t{1} << 20;

/// What a connection begins with.
constexpr char kRaft = 1;

enum Lane : int { kUrgent, kEntries, kCommands, kStatusQueries };

/// The answer to a request that nobody has heard: a command may be given to somebody else then.
Message unsent(Message answer) {
  if (auto* reply = std::get_if<CommandReply>(&answer.body))
    reply->outcome = CommandReply::Outcome::kNotLeader;
  return answer;
}

Lane lane_of(const Message& message) {
  if (const auto* request = std::get_if<CommandRequest>(&message.body))
    return request->kind == CommandRequest::Kind::kStatus ? kStatusQueries : kCommands;
  const auto* append = std::get_if<AppendRequest>(&message.body);
  return append != nullptr && !append->heartbeat() ? kEntries : kUrgent;
}

/// Reads a stored state sequentially.
struct StateReader {
  /// Sets `piece`, which is empty at the end. Blocks.
  void read() {
    if (!window) window = state->open();
    status = window->forward(SnapshotTransfer::kPieceBytes, [this](std::string_view chunk) {
      piece += chunk;
      return true;
    });
  }

  std::shared_ptr<const base::Blob> state;
  std::optional<base::ByteWindow> window{};
  std::string piece{};
  Status status{};
};

}  // namespace

/// Writes one thing after the other; what has gathered meanwhile goes together.
class TcpTransport::Output {
 public:
  void start(env::Stream& stream, UniqueFunction<void()> failed) {
    stream_ = &stream;
    failed_ = std::move(failed);
    flush();
  }
  /// `tail` follows without being copied.
  void add(std::string bytes, std::shared_ptr<const std::string> tail = {}) {
    waiting_bytes_ += bytes.size();
    queue_.push_back({std::move(bytes), std::move(tail)});
    flush();
  }
  /// Calls `drained` once, when the queue next becomes empty. It may destroy this.
  void on_drained(UniqueFunction<void()> drained) { drained_ = std::move(drained); }
  /// Of what was added and not written; without tails.
  std::size_t waiting_bytes() const noexcept { return waiting_bytes_; }

 private:
  struct Item {
    std::string bytes;
    std::shared_ptr<const std::string> tail;
  };

  void flush() {
    if (stream_ == nullptr || writing_ > 0 || queue_.empty()) return;
    std::array<std::string_view, env::Stream::kMaxPieces> pieces{};
    std::size_t count = 0;
    for (const Item& item : queue_) {
      if (count + 2 > pieces.size()) break;
      pieces[count++] = item.bytes;
      if (item.tail) pieces[count++] = *item.tail;
      ++writing_;
    }
    stream_->write(std::span(pieces).first(count), [this](const Status& status) {
      for (; writing_ > 0; --writing_) {
        waiting_bytes_ -= queue_.front().bytes.size();
        queue_.pop_front();
      }
      if (status.ok()) return queue_.empty() && drained_ ? std::exchange(drained_, nullptr)() : flush();
      UniqueFunction<void()> failed = std::move(failed_);
      failed();  // may destroy this
    });
  }

  env::Stream* stream_ = nullptr;
  UniqueFunction<void()> failed_, drained_;
  std::deque<Item> queue_;
  std::size_t writing_ = 0;  ///< how many of them
  std::size_t waiting_bytes_ = 0;
};

/// A connection to another server, opened when there is something to say.
class TcpTransport::Link {
 public:
  /// `done`, if it is given, is called once after the first answer or failure, and may destroy the link.
  Link(TcpTransport& owner, std::string address, Lane lane, Duration timeout,
       UniqueFunction<void()> done = {})
      : owner_(owner),
        address_(std::move(address)),
        lane_(lane),
        timeout_(timeout),
        done_(std::move(done)),
        timer_(owner.env_.make_timer()) {}

  void send(const Message& message) {
    const Time now = owner_.env_.clock().monotonic();
    std::optional<Message> answer = lost_answer(message);
    if (stream_ == nullptr && !dialing_ && now < no_call_before_) {
      if (answer) owner_.deliver(unsent(*std::move(answer)));
      return;
    }
    const auto* snapshot = std::get_if<SnapshotRequest>(&message.body);
    const std::shared_ptr<const std::string> state = snapshot != nullptr ? snapshot->state : nullptr;
    const std::shared_ptr<const base::Blob> stored = snapshot != nullptr ? snapshot->stored : nullptr;
    const std::uint64_t size = state || stored ? snapshot->content().size() : 0;
    // The last piece is answered when all of the state is on the disk.
    const bool completes =
        snapshot != nullptr && snapshot->piece && snapshot->piece->offset + size == snapshot->piece->total;
    const std::uint64_t work = completes ? snapshot->piece->total : size;
    const Duration timeout = timeout_ * static_cast<std::int64_t>(1 + work / kStatePerTimeout);
    asked_.push_back({std::move(answer), message.term, now + timeout});
    watch();
    if (!output_) {
      output_ = std::make_unique<Output>();
      output_->add(std::string(1, kRaft));
    }
    output_->add(encode_request(message, owner_.options_.address, size), state);
    if (stored) stream_state(std::make_shared<StateReader>(StateReader{stored}));
    if (stream_ == nullptr && !dialing_) dial();
  }
  bool unused() const { return stream_ == nullptr && asked_.empty(); }
  void break_off() {
    if (!asked_.empty()) fail(false);
  }

 private:
  struct Asked {
    std::optional<Message> answer;  ///< none is wanted to TimeoutNow, but it comes
    std::uint64_t term = 0;
    Time due{};
  };

  /// Sends the next piece once the output is written.
  void stream_state(const std::shared_ptr<StateReader>& reader) {
    output_->on_drained([this, reader] {
      auto done = lifetime_.guard([this, reader] { on_state_read(reader); });
      if (!owner_.disk_->run([reader] { reader->read(); }, std::move(done)).ok()) fail(false);
    });
  }

  void on_state_read(const std::shared_ptr<StateReader>& reader) {
    if (!reader->status.ok()) {
      owner_.env_.log().write(Level::kError, "raft",
                              "failed to read a snapshot for " + address_ + ": " + reader->status.message());
      return fail(false);
    }
    if (reader->piece.empty()) return;
    output_->add(std::exchange(reader->piece, {}));
    stream_state(reader);
  }

  void dial() {
    dialing_ = true;
    owner_.options_.dial(address_, [this, life = lifetime_.token()](auto stream) {
      if (life.expired()) return;
      dialing_ = false;
      if (!stream.ok()) return fail(false);
      if (!output_) return;  // nobody waits any more
      stream_ = *std::move(stream);
      output_->start(*stream_, [this] { fail(false); });
      read();
    });
  }

  /// Times the oldest request. The timer moves only when it expires: later requests are due later, because a
  /// snapshot, with its longer timeout, has a link of its own.
  void watch() {
    if (asked_.empty() || std::exchange(watching_, true)) return;
    const Time due = asked_.front().due;
    timer_->start(std::max(due - owner_.env_.clock().monotonic(), Duration::zero()), [this, due] {
      watching_ = false;
      if (!asked_.empty() && asked_.front().due <= due) return fail(false);
      watch();
    });
  }

  void read() {
    stream_->read_some(chunk_, [this](const Result<std::size_t>& size) {
      if (!size.ok() || *size == 0) return fail(size.ok());
      input_.append(chunk_.data(), *size);
      while (!input_.empty()) {
        const Result<std::size_t> missing = scanner_.scan(input_);
        if (!missing.ok() || asked_.empty()) return fail(false);
        if (*missing > 0) break;
        std::optional<Message>& pending = asked_.front().answer;  // stays queued for fail()
        const std::string_view bytes = std::string_view(input_).substr(0, scanner_.size());
        // An error is said of the request, and the connection goes on.
        if (pending && decode_answer(bytes, *pending, owner_.members_).code() == Code::kInvalidArgument)
          return fail(false);
        std::optional<Message> answer = std::move(pending);
        asked_.pop_front();
        input_.erase(0, scanner_.size());
        base::trim_buffer(input_, scanner_.size());
        scanner_ = ValueScanner(kValues);
        failures_ = 0;
        if (answer) owner_.receive_(*std::move(answer));
        if (done_) return std::exchange(done_, nullptr)();
      }
      read();
    });
  }

  /// What was asked is lost. `ended`: the other side has closed the connection, which is what servers of
  /// Consul 1.16 do when they are asked for a pre-vote: they have nothing against one.
  void fail(bool ended) {
    const bool sent = stream_ != nullptr;
    stream_.reset();
    output_.reset();
    std::string().swap(input_);
    scanner_ = ValueScanner(kValues);
    timer_->cancel();
    watching_ = false;
    no_call_before_ = owner_.env_.clock().monotonic() + kRedial.delay(failures_++);
    std::deque<Asked> lost = std::exchange(asked_, {});
    auto* vote =
        lost.empty() || !lost.front().answer ? nullptr : std::get_if<VoteReply>(&lost.front().answer->body);
    if (ended && vote != nullptr && vote->pre_vote) {
      vote->granted = true;
      lost.front().answer->term = lost.front().term;
      no_call_before_ = {};  // he is asked for his vote at once
    }
    for (Asked& each : lost)
      if (each.answer) owner_.receive_(sent ? *std::move(each.answer) : unsent(*std::move(each.answer)));
    if (lane_ == kUrgent) owner_.break_off(address_);
    if (done_) std::exchange(done_, nullptr)();
  }

  static constexpr std::uint64_t kValues = 2;  // an error, and the answer

  TcpTransport& owner_;
  const std::string address_;
  const Lane lane_;
  const Duration timeout_;
  UniqueFunction<void()> done_;
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> timer_;
  bool watching_ = false;
  bool dialing_ = false;
  Time no_call_before_{};
  std::uint64_t failures_ = 0;
  std::deque<Asked> asked_;
  std::string chunk_ = std::string(kReadBytes, '\0');
  std::string input_;
  ValueScanner scanner_{kValues};
  std::unique_ptr<Output> output_;
  std::unique_ptr<env::Stream> stream_;
};

/// A connection that another server has opened. Its requests are answered in their order.
class TcpTransport::Session {
 public:
  Session(TcpTransport& owner, std::uint64_t number, std::unique_ptr<env::Stream> stream, bool greeted)
      : owner_(owner),
        number_(number),
        greeted_(greeted),
        heard_(owner.env_.clock().monotonic()),
        stream_(std::move(stream)) {
    output_.start(*stream_, [this] { end(); });
    read();
  }

  /// Answers the request `number`, and those behind it that wait for nothing else.
  void answer(std::uint64_t number, std::string bytes) {
    if (number < first_ || number - first_ >= answers_.size()) return;
    answers_[number - first_] = std::move(bytes);
    for (; !answers_.empty() && answers_.front(); answers_.pop_front(), ++first_)
      output_.add(*std::move(answers_.front()));
    if (waits_ && answers_.size() < kMostUnanswered) {
      waits_ = false;
      read();
    }
  }
  /// The request number of those pieces of a split state whose answers the sender does not expect.
  static constexpr std::uint64_t kInnerPiece = 0;

  void on_piece_stored(Message answer) {
    auto* const reply = std::get_if<SnapshotReply>(&answer.body);
    if (reply == nullptr || !std::exchange(storing_, false)) return;
    if (std::exchange(reply->received, std::nullopt) != snapshot_->offset())
      refusal_ = encode_answer(answer, owner_.options_.address);
    owner_.env_.post(lifetime_.guard([this] { advance(); }));
  }

  /// When something came last.
  Time heard() const noexcept { return heard_; }

 private:
  void end() { owner_.drop(number_); }

  void read() {
    stream_->read_some(chunk_, [this](const Result<std::size_t>& size) {
      // Who asks and asks and takes no answer is no server.
      if (!size.ok() || *size == 0 || output_.waiting_bytes() > kMostOutput) return end();
      heard_ = owner_.env_.clock().monotonic();
      std::string_view bytes(chunk_.data(), *size);
      if (!std::exchange(greeted_, true)) {
        if (bytes.front() != kRaft) return end();
        bytes.remove_prefix(1);
      }
      input_.append(bytes);
      advance();
    });
  }

  void advance() {
    if (!take_requests()) return end();
    if (storing_) return;
    waits_ = answers_.size() >= kMostUnanswered;
    if (!waits_) read();
  }

  /// Passes on the next piece of a snapshot. False if it has to wait for input or for the disk.
  bool take_state() {
    std::optional<Message> piece = snapshot_->take(input_);
    if (!piece) return false;
    if (snapshot_->complete()) {
      owner_.receives_state_ = 0;
      snapshot_.reset();
      refusal_.empty() ? hand_over(*std::move(piece)) : refuse(std::exchange(refusal_, {}));
    } else if (refusal_.empty()) {
      storing_ = true;
      piece->to = owner_.id_;
      piece->ticket = {.previous = number_, .last = kInnerPiece};
      owner_.deliver(*std::move(piece));
    }
    return !storing_;
  }

  void refuse(std::string bytes) {
    answers_.emplace_back();
    answer(first_ + answers_.size() - 1, std::move(bytes));
  }

  /// False if what came is nothing that a server would say.
  bool take_requests() {
    while (true) {
      while (snapshot_) {
        if (!take_state()) return true;
      }
      if (input_.size() < 2) return true;
      const std::string_view body = std::string_view(input_).substr(1);
      const Result<std::size_t> missing = scanner_.scan(body);
      if (!missing.ok()) return false;
      if (*missing > 0) return true;
      Result<ReceivedRequest> request =
          decode_request(static_cast<Rpc>(input_.front()), body.substr(0, scanner_.size()));
      input_.erase(0, 1 + scanner_.size());
      base::trim_buffer(input_, scanner_.size());
      scanner_ = ValueScanner(1);
      if (!request.ok()) {
        refuse(encode_error(request.status().message()));
      } else if (std::holds_alternative<SnapshotRequest>(request->message.body)) {
        if (!snapshot_.emplace(*std::move(request)).plausible()) return false;
        // One at a time. Who began the other may be gone without a word.
        if (owner_.receives_state_ != 0) owner_.drop(owner_.receives_state_);
        owner_.receives_state_ = number_;
      } else {
        hand_over(std::move(request->message));
      }
    }
  }

  void hand_over(Message message) {
    answers_.emplace_back();
    const std::uint64_t number = first_ + answers_.size() - 1;
    message.to = owner_.id_;
    message.ticket = {.previous = number_, .last = number};
    if (std::holds_alternative<TimeoutNow>(message.body))
      answer(number, encode_answer(message, owner_.options_.address));
    owner_.receive_(std::move(message));
  }

  TcpTransport& owner_;
  const std::uint64_t number_;
  bool greeted_;  ///< the first byte has been read
  std::string chunk_ = std::string(kReadBytes, '\0');
  std::string input_;
  ValueScanner scanner_{1};
  std::optional<StateSplitter> snapshot_;
  bool storing_ = false;  ///< a piece of it is on its way to the disk
  std::string refusal_;   ///< sent after the rest of the state, since Consul reads nothing earlier
  base::Lifetime lifetime_;
  std::uint64_t first_ = 1;  ///< the number of the first request in `answers_`
  std::deque<std::optional<std::string>> answers_;
  bool waits_ = false;
  Time heard_;
  Output output_;
  std::unique_ptr<env::Stream> stream_;
};

TcpTransport::TcpTransport(env::Env& env, Options options) : env_(env), options_(std::move(options)) {
  if (options_.dial) return;
  options_.dial = [this](const std::string& address, Options::Opened done) {
    dial(address, std::move(done));
  };
}

void TcpTransport::dial(const std::string& address, Options::Opened done) {
  if (const auto to = env::Endpoint::parse(address, 0); to)
    return env_.connect(*to, options_.heartbeat_timeout, std::move(done));
  const base::AddressParts parts = base::split_address(address);
  const std::uint16_t port = base::parse_port(parts.port.value_or("")).value_or(0);
  if (port == 0) return done(invalid_argument("invalid server address: " + address));
  // Names are looked up each time: where servers have others' addresses after a restart, their names stay.
  env_.resolve(std::string(parts.host), [this, port, life = lifetime_.token(), done = std::move(done)](
                                            Result<std::vector<std::string>> found) mutable {
    if (life.expired()) return;
    if (!found.ok()) return done(found.status());
    env_.connect({found->front(), port}, options_.heartbeat_timeout, std::move(done));
  });
}

TcpTransport::~TcpTransport() = default;

void TcpTransport::start(std::string id, Receive receive) {
  id_ = std::move(id);
  members_.insert(id_);
  receive_ = std::move(receive);
}

void TcpTransport::set_address(const std::string& id, const std::string& address) {
  addresses_.erase(id);
  if (!address.empty()) addresses_.emplace(id, address);
  std::erase_if(links_, [](const auto& link) { return link.second->unused(); });
}

const std::string& TcpTransport::address_of(const Server& server) const {
  const auto known = addresses_.find(server.id);
  return known == addresses_.end() ? server.address : known->second;
}

void TcpTransport::deliver(Message message) {
  env_.post(
      lifetime_.guard([this, message = std::move(message)]() mutable { receive_(std::move(message)); }));
}

void TcpTransport::break_off(const std::string& address) {
  for (const Lane lane : {kEntries, kCommands}) {
    const auto link = links_.find({address, lane});
    if (link != links_.end()) link->second->break_off();
  }
}

void TcpTransport::drop(std::uint64_t number) {
  if (receives_state_ == number) receives_state_ = 0;
  sessions_.erase(number);
}

void TcpTransport::accept(std::unique_ptr<env::Stream> stream) { begin_session(std::move(stream), true); }

void TcpTransport::begin_session(std::unique_ptr<env::Stream> stream, bool greeted) {
  if (sessions_.size() >= kMostSessions) {
    const auto silent =
        std::min_element(sessions_.begin(), sessions_.end(),
                         [](const auto& a, const auto& b) { return a.second->heard() < b.second->heard(); });
    drop(silent->first);
  }
  const std::uint64_t number = ++last_number_;
  sessions_.emplace(number, std::make_unique<Session>(*this, number, std::move(stream), greeted));
}

Status TcpTransport::listen(const env::Endpoint& at) {
  Result<std::unique_ptr<env::Listener>> listener = env_.listen(at, {});
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);
  listener_->start([this](std::unique_ptr<env::Stream> stream) { begin_session(std::move(stream), false); });
  return {};
}

void TcpTransport::send(const Server& to, Message message) {
  if (is_answer(message)) {
    const auto session = sessions_.find(message.ticket.previous);
    if (session == sessions_.end()) return;
    if (message.ticket.last == Session::kInnerPiece)
      return session->second->on_piece_stored(std::move(message));
    return session->second->answer(message.ticket.last, encode_answer(message, options_.address));
  }
  members_.insert(to.id);
  const std::string& address = address_of(to);
  if (address.empty() || address == options_.address) {
    if (auto answer = lost_answer(message)) deliver(unsent(*std::move(answer)));
    return;
  }
  if (std::holds_alternative<SnapshotRequest>(message.body)) {
    const std::uint64_t number = ++last_number_;
    auto& link = snapshots_[number];
    link = std::make_unique<Link>(*this, address, kEntries, options_.timeout,
                                  [this, number] { snapshots_.erase(number); });
    return link->send(message);
  }
  const Lane lane = lane_of(message);
  auto& link = links_[{address, lane}];
  if (!link) {
    link = std::make_unique<Link>(
        *this, address, lane,
        lane == kUrgent || lane == kStatusQueries ? options_.heartbeat_timeout : options_.timeout);
  }
  link->send(message);
}

}  // namespace discovery::raft
