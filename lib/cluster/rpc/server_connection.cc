#include "lib/cluster/rpc/server_connection.h"

#include <optional>
#include <string_view>
#include <utility>

#include "lib/cluster/rpc/port.h"
#include "lib/model/errors.h"

namespace discovery::rpc {

class ServerConnection::Call final : public Ticket {
 public:
  Call(ServerConnection& owner, std::uint64_t place, std::string request, Duration timeout,
       OnLargeReply on_large, Done done)
      : number(place),
        owner_(owner),
        at_(owner.calls_.insert(owner.calls_.end(), this)),
        request_(std::move(request)),
        timeout_(timeout),
        on_large_(std::move(on_large)),
        done_(std::move(done)),
        timer_(owner.env_.make_timer()) {
    await(timeout_);
  }
  ~Call() override {
    if (!done_) return;
    leave();
  }

  const std::uint64_t number;  ///< calls are in its order

  /// The connection is there. False: it takes no more.
  bool begin(Mux& mux) {
    if (sent()) return true;
    connection_ = owner_.connections_;
    if (owner_.spare_.empty()) {
      stream_ = mux.open();
    } else {
      stream_ = std::move(owner_.spare_.back());
      owner_.spare_.pop_back();
    }
    if (!stream_) return false;
    const std::string_view pieces[] = {request_};
    stream_->write(pieces, [](const Status&) {});  // a failure shows in what is read
    read();
    return true;
  }
  void fail(const Status& why) { end({why, sent()}); }

 private:
  static constexpr std::size_t kMostSpare = 256;

  bool sent() const noexcept { return stream_ != nullptr; }

  void await(Duration timeout) {
    timer_->start(timeout, [this] { fail({Code::kDeadlineExceeded, "i/o timeout"}); });
  }

  void read() {
    stream_->read_some(large_ ? large_->room() : reader_.room(), [this](const Result<std::size_t>& size) {
      if (!size.ok()) return fail(size.status());
      if (*size == 0) return fail({Code::kUnavailable, "EOF"});
      if (large_) return decode(*size);
      reader_.filled(*size);
      Result<std::optional<std::string>> message = reader_.next();
      if (message.ok() && *message) return take_message(**std::move(message));
      // The decoder tells a malformed message from one that is too long.
      message.ok() && reader_.size() < kReplyPieceBytes ? read() : begin_large();
    });
  }

  void begin_large() {
    LargeReply how = on_large_();
    await(how.timeout);
    large_.emplace(how.replies, std::move(how.format), reader_.take_all());
    decode(0);
  }

  void decode(std::size_t size) {
    large_->add(size, [this](const Result<bool>& complete) {
      if (!complete.ok()) return fail(complete.status());
      if (!*complete) return read();
      ResponseHead head = std::move(large_->decoder().head());
      const bool has_trailing_bytes = large_->decoder().has_trailing_bytes();
      DecodedReply reply = large_->take_reply();
      large_.reset();
      take_answer(std::move(head), std::move(reply), has_trailing_bytes);
    });
  }

  void take_message(std::string message) {
    ResponseHead head;
    std::string_view reply = message;
    if (Status status = take(reply, head); !status.ok()) return fail({Code::kUnavailable, status.message()});
    message.erase(0, message.size() - reply.size());
    take_answer(std::move(head), std::move(message), reader_.size() > 0);
  }

  void take_answer(ResponseHead head, DecodedReply reply, bool has_trailing_bytes) {
    Ending ending{std::string(), true, true, head.index};
    ending.leader = std::move(head.leader);
    ending.list = std::move(head.list);
    // After a failure the server may have closed the stream.
    const bool is_clean = head.error.empty() && !has_trailing_bytes && connection_ == owner_.connections_;
    if (!std::holds_alternative<std::string>(reply)) {
      ending.decoded = std::move(reply);
    } else if (head.error.empty()) {
      ending.reply = std::get<std::string>(std::move(reply));
    } else {
      // Of others than ours the text alone says what it is about; see parse_failure().
      ending.reply =
          model::parse_failure(std::move(head.error), head.code == Code::kOk ? Code::kInternal : head.code);
      ending.has_code = head.code != Code::kOk;
    }
    if (is_clean && head.again != 0) {
      ending.again = head.again;
      await(timeout_);
      read();
      return Done(done_)(std::move(ending));  // a copy, as it may destroy this
    }
    if (is_clean && owner_.spare_.size() < kMostSpare) {
      owner_.spare_.push_back(std::move(stream_));
    } else {
      stream_->shutdown_send();
    }
    end(std::move(ending));
  }

  void leave() {
    owner_.calls_.erase(at_);
    if (owner_.calls_.empty()) owner_.rest();
  }

  /// What is called may destroy this.
  void end(Ending ending) {
    timer_->cancel();
    leave();
    std::exchange(done_, nullptr)(std::move(ending));
  }

  ServerConnection& owner_;
  const std::list<Call*>::iterator at_;
  const std::string request_;
  MessageReader reader_{kMaxWholeReplyBytes};
  std::optional<LargeReplies::Reception> large_;
  const Duration timeout_;
  const OnLargeReply on_large_;
  Done done_;
  const std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Stream> stream_;  ///< null: there is no connection yet
  std::uint64_t connection_ = 0;         ///< that it belongs to
};

ServerConnection::ServerConnection(env::Env& env, const Dial& dial, std::string address, const Limits& limits,
                                   std::function<void()> on_silence)
    : env_(env),
      dial_(dial),
      address_(std::move(address)),
      limits_(limits),
      on_silence_(std::move(on_silence)),
      idle_(env.make_timer()) {}

ServerConnection::~ServerConnection() = default;

std::unique_ptr<ServerConnection::Ticket> ServerConnection::call(RequestHead head,
                                                                 const std::string& arguments,
                                                                 Duration timeout, OnLargeReply on_large,
                                                                 Done done) {
  head.number = ++last_number_;
  head.wants_details = true;
  head.max_reply_bytes = limits_.max_reply_bytes;
  constexpr std::size_t kUsualHeadBytes = 112;
  std::string request;
  request.reserve(kUsualHeadBytes + arguments.size());
  append(request, head);
  request += arguments;
  auto call = std::make_unique<Call>(*this, last_number_, std::move(request), timeout, std::move(on_large),
                                     std::move(done));
  idle_->cancel();
  if (mux_ && !call->begin(*mux_)) mux_.reset();
  if (!mux_ && !dialing_) dial();
  return call;
}

/// Not at once: who dials may fail at once.
void ServerConnection::dial() {
  dialing_ = true;
  env_.post([this, life = lifetime_.token()] {
    if (life.expired()) return;
    dial_(address_, [this, life](Result<std::unique_ptr<env::Stream>> stream) {
      if (life.expired()) return;
      dialing_ = false;
      if (!stream.ok()) return fail_all(stream.status());
      connected(*std::move(stream));
    });
  });
}

void ServerConnection::connected(std::unique_ptr<env::Stream> stream) {
  const Mux::Options options{.side = Yamux::Side::kDialler,
                             .greeting = std::string(1, static_cast<char>(Protocol::kManyCalls)),
                             .max_streams = 0,
                             .on_silence = on_silence_};
  ++connections_;
  spare_.clear();
  mux_ = std::make_unique<Mux>(
      env_, std::move(stream), options, [](std::unique_ptr<env::Stream>) {},
      [this](const Status&) { mux_.reset(); });  // calls see it at their streams
  for (Call* call : calls_) call->begin(*mux_);
  if (calls_.empty()) rest();
}

/// Who is told may call again, cancel others' calls, or end all of this.
void ServerConnection::fail_all(const Status& why) {
  const auto life = lifetime_.token();
  const std::uint64_t last = last_number_;
  while (!life.expired() && !calls_.empty() && calls_.front()->number <= last) calls_.front()->fail(why);
}

void ServerConnection::rest() {
  if (mux_) idle_->start(limits_.idle, [this] { mux_.reset(); });
}

}  // namespace discovery::rpc
