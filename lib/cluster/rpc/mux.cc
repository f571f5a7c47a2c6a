#include "lib/cluster/rpc/mux.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace discovery::rpc {
namespace {

/// What is read at a time grows with what comes: most of the thousands of connections to a server say little.
constexpr std::size_t kLeastRead = 1024, kMostRead = std::size_t{32} << 10;
/// So much is written at a time: what comes meanwhile from other streams has its turn behind it.
constexpr std::size_t kWriteBytes = std::size_t{128} << 10;

using Side = Yamux::Side;
using Kind = YamuxEvent::Kind;

Status broken() { return {Code::kUnavailable, "session shutdown"}; }

}  // namespace

class Mux::Impl : public std::enable_shared_from_this<Impl> {
 public:
  /// A stream's two ends meet here: what has come and was not read, and who waits for what.
  struct Channel {
    std::string received{};
    std::size_t taken = 0;  ///< of it
    bool ended = false;
    Status broken{};
    std::span<char> buffer{};
    env::Stream::ReadDone reading{};
    env::Stream::WriteDone writing{};

    std::size_t left() const noexcept { return received.size() - taken; }
  };

  Impl(env::Env& env, std::unique_ptr<env::Stream> connection, const Options& options, Accepted accepted,
       Ended ended)
      : env_(env),
        options_(options),
        yamux_(options.side, options.max_streams),
        accepted_(std::move(accepted)),
        ended_(std::move(ended)),
        output_(options.greeting),
        connection_(std::move(connection)),
        pinging_(env.make_timer()) {}

  void begin() {
    read();
    ping_later();
    if (probing_) probe();
  }

  /// Nobody is told any more, but those who wait at streams.
  void stop() {
    accepted_ = nullptr;
    ended_ = nullptr;
    fail(broken());
  }

  bool over() const noexcept { return connection_ == nullptr; }
  std::size_t streams() const noexcept { return yamux_.streams(); }
  const env::Endpoint& remote() const noexcept { return remote_; }

  std::uint32_t open() { return over() ? 0 : yamux_.open(); }
  /// Valid until release().
  Channel& add(std::uint32_t id) { return channels_[id]; }

  void read_some(std::uint32_t id, Channel& channel, std::span<char> buffer, env::Stream::ReadDone done) {
    channel.buffer = buffer;
    channel.reading = std::move(done);
    if (channel.left() > 0 || channel.ended || !channel.broken.ok()) {
      post([id](Impl& self) { self.hand_over(id); });
    }
  }

  void write(std::uint32_t id, Channel& channel, std::span<const std::string_view> pieces,
             env::Stream::WriteDone done) {
    if (!channel.broken.ok()) {
      // The channel owns the callback, so that destroying the stream cancels it.
      channel.writing = std::move(done);
      return post([id](Impl& self) { self.break_channel(id); });
    }
    std::string bytes;
    std::size_t size = 0;
    for (const std::string_view piece : pieces) size += piece.size();
    bytes.reserve(size);
    for (const std::string_view piece : pieces) bytes += piece;
    channel.writing = std::move(done);
    yamux_.send(id, std::move(bytes));
    flush_soon();
  }

  void finish(std::uint32_t id) {
    yamux_.finish(id);
    flush_soon();
  }

  /// Both ways, with an answer to who waits.
  void close(std::uint32_t id) {
    yamux_.release(id);
    flush_soon();
    const auto at = channels_.find(id);
    if (at == channels_.end() || !at->second.broken.ok()) return;
    at->second.broken = Status(Code::kCancelled, "the stream is closed");
    post([id](Impl& self) { self.break_channel(id); });
  }

  void release(std::uint32_t id) {
    if (const auto at = channels_.find(id); at != channels_.end()) {
      forget_bytes(at->second.left());
      channels_.erase(at);
    }
    yamux_.release(id);
    flush_soon();
  }

 private:
  /// Does something from the loop, if this is still there then.
  template <class Task>
  void post(Task task) {
    env_.post([weak = weak_from_this(), task] {
      if (const auto self = weak.lock()) task(*self);
    });
  }

  void forget_bytes(std::size_t bytes) {
    if (options_.unread) options_.unread->remove(bytes);
  }

  void read() {
    connection_->read_some(input_, [this](const Result<std::size_t>& size) {
      const auto self = shared_from_this();  // what is called may let go of this
      if (!size.ok() || *size == 0) return fail(size.ok() ? broken() : size.status());
      heard_ = env_.clock().monotonic();
      const Status status = yamux_.receive(std::string_view(input_).substr(0, *size), events_);
      handle_events();
      if (over()) return;
      if (!status.ok()) return fail(status);
      if (*size == input_.size() && *size < kMostRead) input_.resize(2 * *size);
      flush_soon();
      read();
    });
  }

  /// What is called may end the connection.
  void handle_events() {
    std::vector<YamuxEvent> events = std::exchange(events_, {});
    for (const YamuxEvent& event : events) {
      if (over()) return;
      handle(event);
    }
    events.clear();
    if (events_.empty()) events_ = std::move(events);
  }

  void handle(const YamuxEvent& event) {
    if (event.kind == Kind::kPong) return ping_later();
    if (event.kind == Kind::kGoAway) return fail(broken());
    if (event.kind == Kind::kOpened) return take(event.stream);
    const auto at = channels_.find(event.stream);
    if (at == channels_.end()) return;
    Channel& channel = at->second;
    switch (event.kind) {
      case Kind::kData:
        channel.received += event.bytes;
        if (options_.unread && !options_.unread->add(event.bytes.size()))
          return fail({Code::kResourceExhausted, "too much unread data is buffered"});
        return hand_over(event.stream);
      case Kind::kEnded:
        channel.ended = true;
        return hand_over(event.stream);
      case Kind::kReset:
        channel.broken = Status(Code::kUnavailable, "stream reset");
        return break_channel(event.stream);
      default:  // kDrained
        if (channel.writing) std::exchange(channel.writing, nullptr)({});
    }
  }

  void take(std::uint32_t id);

  /// Gives who reads what there is.
  void hand_over(std::uint32_t id) {
    const auto at = channels_.find(id);
    if (at == channels_.end() || !at->second.reading) return;
    Channel& channel = at->second;
    if (channel.left() == 0) {
      if (!channel.ended && channel.broken.ok()) return;
      Result<std::size_t> end = std::size_t{0};
      if (!channel.ended) end = channel.broken;
      return std::exchange(channel.reading, nullptr)(std::move(end));
    }
    const std::size_t size = std::min(channel.left(), channel.buffer.size());
    std::memcpy(channel.buffer.data(), channel.received.data() + channel.taken, size);
    channel.taken += size;
    if (channel.left() == 0) {
      std::string().swap(channel.received);
      channel.taken = 0;
    }
    yamux_.consumed(id, size);
    flush_soon();  // the sender may be waiting for the window update
    forget_bytes(size);
    std::exchange(channel.reading, nullptr)(size);
  }

  void break_channel(std::uint32_t id) {
    auto at = channels_.find(id);
    if (at == channels_.end()) return;
    const Status why = at->second.broken;
    if (at->second.writing) std::exchange(at->second.writing, nullptr)(why);
    at = channels_.find(id);
    if (at != channels_.end() && at->second.reading) std::exchange(at->second.reading, nullptr)(why);
  }

  void flush_soon() {
    if (flush_posted_ || writing_ || over() || !yamux_.has_output()) return;
    flush_posted_ = true;
    post([](Impl& self) {
      self.flush_posted_ = false;
      self.flush();
    });
  }

  void flush() {
    if (writing_ || over() || !yamux_.has_output()) return;
    yamux_.take_output(output_, kWriteBytes, events_);
    writing_ = true;
    const std::string_view pieces[] = {output_};
    connection_->write(pieces, [this](const Status& status) {
      const auto self = shared_from_this();
      writing_ = false;
      output_.clear();
      if (!status.ok()) return fail(status);
      flush();
    });
    handle_events();
  }

  /// Whoever speaks, and takes what he is told, need not be asked whether he lives.
  void ping_later(Duration silent = {}) {
    pinging_->start(options_.ping_interval - silent, [this] {
      const Duration since = env_.clock().monotonic() - heard_;
      if (since < options_.ping_interval && !writing_) return ping_later(since);
      yamux_.ping(++pings_);
      flush_soon();
      pinging_->start(options_.ping_timeout, [this] { fail({Code::kUnavailable, "keepalive timeout"}); });
    });
  }

  void probe() {
    const Duration left = heard_ + options_.probe_interval - env_.clock().monotonic();
    if (left > Duration::zero()) return probing_->start(left, [this] { probe(); });
    yamux_.ping(++pings_);
    flush_soon();
    await_probe();
  }

  void await_probe() {
    probing_->start(options_.probe_timeout, [this, heard = heard_] {
      if (heard_ != heard) return probe();
      const auto self = shared_from_this();  // the callback may destroy the Mux
      await_probe();
      options_.on_silence();
    });
  }

  void fail(const Status& why) {
    if (over()) return;
    const auto self = shared_from_this();
    pinging_->cancel();
    if (probing_) probing_->cancel();
    connection_.reset();
    std::vector<std::uint32_t> ids;
    for (auto& [id, channel] : channels_) {
      if (channel.broken.ok()) channel.broken = why;
      ids.push_back(id);
    }
    for (const std::uint32_t id : ids) post([id](Impl& impl) { impl.break_channel(id); });
    if (ended_) std::exchange(ended_, nullptr)(why);
  }

  env::Env& env_;
  const Options options_;
  Yamux yamux_;
  Accepted accepted_;
  Ended ended_;
  std::string output_;                       ///< on its way
  std::unique_ptr<env::Stream> connection_;  ///< null: it is over
  const env::Endpoint remote_ = connection_->remote();
  const std::unique_ptr<env::Timer> pinging_;
  const std::unique_ptr<env::Timer> probing_ = options_.on_silence ? env_.make_timer() : nullptr;
  Duration heard_ = env_.clock().monotonic();
  std::uint32_t pings_ = 0;
  std::map<std::uint32_t, Channel> channels_;
  std::vector<YamuxEvent> events_;
  std::string input_ = std::string(kLeastRead, '\0');
  bool writing_ = false;
  bool flush_posted_ = false;
};

/// What users hold of a stream.
class Mux::Stream final : public env::Stream {
 public:
  Stream(std::shared_ptr<Impl> impl, std::uint32_t id) : impl_(std::move(impl)), id_(id) {}
  ~Stream() override { impl_->release(id_); }

  void read_some(std::span<char> buffer, ReadDone done) override {
    impl_->read_some(id_, channel_, buffer, std::move(done));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    impl_->write(id_, channel_, pieces, std::move(done));
  }
  void shutdown_send() override { impl_->finish(id_); }
  void close() override { impl_->close(id_); }
  const env::Endpoint& remote() const override { return impl_->remote(); }

 private:
  const std::shared_ptr<Impl> impl_;
  const std::uint32_t id_;
  Impl::Channel& channel_ = impl_->add(id_);
};

void Mux::Impl::take(std::uint32_t id) {
  auto stream = std::make_unique<Stream>(shared_from_this(), id);
  if (accepted_) accepted_(std::move(stream));
}

Mux::Mux(env::Env& env, std::unique_ptr<env::Stream> connection, const Options& options, Accepted accepted,
         Ended ended)
    : impl_(std::make_shared<Impl>(env, std::move(connection), options, std::move(accepted),
                                   std::move(ended))) {
  impl_->begin();
}

Mux::~Mux() { impl_->stop(); }

std::unique_ptr<env::Stream> Mux::open() {
  const std::uint32_t id = impl_->open();
  return id == 0 ? nullptr : std::make_unique<Stream>(impl_, id);
}

std::size_t Mux::streams() const noexcept { return impl_->streams(); }

}  // namespace discovery::rpc
