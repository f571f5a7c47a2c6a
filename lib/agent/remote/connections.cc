#include "lib/agent/remote/connections.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/reason.h"
#include "lib/net/http1/server_state.h"

namespace discovery::remote {
namespace {

/// A turn that has not ended by itself after so many times its length is ended.
constexpr int kTurnPatience = 2;
/// For Traffic::kProgram without HTTP/2. By default, an agent allows 200 for all programs of a host.
constexpr std::size_t kMaxProgramConnections = 64;
constexpr Duration kSurplusIdleTimeout = std::chrono::seconds(1);
constexpr Duration kLastMoment = std::chrono::milliseconds(500);
constexpr Duration kLimitTestInterval = std::chrono::milliseconds(100);
/// How a request waits for busy programs to return connections.
constexpr Duration kRefusalPause = std::chrono::milliseconds(50);
constexpr int kMaxRefusals = 20;

}  // namespace

class Connections::Sending final : public Ticket {
 public:
  Sending(Connections& pool, Request&& request, Done done)
      : pool_(pool), request_(std::move(request)), done_(std::move(done)), timer_(pool.env_.make_timer()) {
    request_.message.keep_alive = true;
  }
  ~Sending() override { leave(); }

  bool sent() const noexcept override { return sent_; }
  Duration began() const noexcept { return began_; }
  base::Lifetime::Token token() const { return lifetime_.token(); }

  /// Ends it from the loop, before it has begun.
  void fail_later(Status why) {
    timer_->start(Duration::zero(), [this, why = std::move(why)] { fail(why); });
  }

  void queue() {
    Lane& lane = pool_.lane(request_);
    list_ = &lane.queue;
    place_ = list_->insert(list_->end(), this);
    if (!request_.waits) start_timer();
  }

  void begin() {
    Lane& lane = pool_.lane(request_);
    if (list_ != nullptr) {
      std::exchange(list_, nullptr)->erase(place_);
      // Its timer ends it. Sending it now would only make its outcome unknown.
      if (lane.stalled && !request_.waits && !request_.repeatable &&
          left() < std::min(request_.timeout / 4, kLastMoment))
        return;
    }
    list_ = &lane.active;
    place_ = list_->insert(list_->end(), this);
    extra_ = lane.active.size() > lane.limit;
    began_ = now();
    if (deadline_ == Duration::zero()) start_timer();
    if (request_.binds_session) return pool_.env_.post(lifetime_.guard([this] { ask_on_bound(); }));
    if (&lane == &pool_.program() && pool_.multiplexer_.capacity(began_) > 0) return ask_on_stream();
    if (auto kept = extra_ && pool_.tests_limit(began_) ? nullptr : pool_.take_idle(is_urgent())) {
      connection_ = std::move(kept);
      url_ = pool_.current_;
      reused_ = true;
      // Never inside the call that asked: what it returns may not be kept yet.
      pool_.env_.post(lifetime_.guard([this] { ask_on_kept(); }));
      return;
    }
    // When a whole queue is cancelled, each request begins just before it ends.
    pool_.env_.post(lifetime_.guard([this] { dial_first(); }));
  }

  void interrupt(const Status& why, bool may_ask_again) { end({why, sent_, may_ask_again}); }

 private:
  Duration now() const { return pool_.env_.clock().monotonic(); }
  Duration left() const { return std::max(deadline_ - now(), Duration(1)); }
  const ServerUrl& url() const { return pool_.urls_[url_]; }

  bool is_urgent() const {
    const Traffic traffic = request_.traffic;
    return !request_.waits &&
           (traffic == Traffic::kRenewal || traffic == Traffic::kLock || traffic == Traffic::kRegistration);
  }

  void start_timer() {
    deadline_ = now() + request_.timeout;
    timer_->start(request_.timeout, [this] {
      fail({Code::kDeadlineExceeded, where() + "timed out waiting for the response"});
    });
  }

  std::string where() const {
    const std::string_view target = request_.message.target;
    return request_.message.method + " " + url().text + std::string(target.substr(0, target.find('?'))) +
           ": ";
  }

  /// What is left is shared among the URLs that are left. A very short timeout must not cause a failover.
  Duration connect_timeout() const {
    constexpr Duration kShortest = std::chrono::milliseconds(250);
    const auto others = static_cast<std::int64_t>(pool_.urls_.size() - tried_);
    return std::min(pool_.options_.limits.connect_timeout, std::max(left() / (others + 1), kShortest));
  }

  void dial_first() {
    url_ = pool_.current_;
    tried_ = 0;
    dial();
  }

  void dial() {
    ++tried_;
    attempt_ =
        pool_.connector_.connect(url(), {}, connect_timeout(), std::bind_front(&Sending::on_connected, this));
  }

  void on_connected(Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok()) return on_unreachable(stream.status());
    if (pool_.current_ != url_) {
      pool_.current_ = url_;
      pool_.disconnect();
    }
    connection_ = std::make_unique<http1::ClientConnection>(pool_.env_, *std::move(stream), &pool_.buffers_);
    reused_ = false;
    ask();
  }

  void on_unreachable(const Status& why) {
    if (extra_) return give_way();
    if (failure_.ok()) failure_ = {Code::kUnavailable, url().text + ": " + std::string(why.message())};
    if (tried_ >= pool_.urls_.size()) return fail(failure_);
    url_ = (url_ + 1) % pool_.urls_.size();
    dial();
  }

  void ask_on_kept() {
    if (connection_->open()) return ask();
    connection_.reset();  // closed meanwhile
    dial_first();
  }

  Status encode(http1::EncodedRequest& into) {
    request_.message.host = url().authority;
    http1::ClientRequest message = request_.message;
    message.target.insert(0, url().prefix);
    Result<http1::EncodedRequest> encoded = http1::encode(message);
    if (encoded.ok()) into = std::move(*encoded);
    return encoded.status();
  }

  /// Uses a connection that already carries sessions, if one is free and not full.
  void ask_on_bound() {
    constexpr int kConnectionFull = 429;
    auto& all = pool_.bound_;
    all.remove_if([](const Bound& each) { return !each.busy && !each.connection->open(); });
    url_ = pool_.current_;
    const auto bound = std::find_if(all.begin(), all.end(),
                                    [&](const Bound& each) { return !each.busy && each.url == url_; });
    if (bound == all.end() || tried_++ >= all.size()) return dial_first();
    if (Status status = encode(bound->request); !status.ok()) return fail(status);
    bound->busy = sent_ = true;
    const http1::ClientLimits limits{.timeout = std::chrono::hours(24),
                                     .max_body_bytes = pool_.options_.limits.max_answer_bytes};
    auto on_result = [this, bound, life = token()](Result<http1::ClientResponse> response) {
      bound->busy = false;
      if (life.expired()) return;
      if (!response.ok()) return fail({response.status().code(), where() + response.status().message()});
      if (response->status != kConnectionFull) return end({std::move(response), true});
      pool_.bound_.splice(pool_.bound_.end(), pool_.bound_, bound);
      pool_.env_.post(lifetime_.guard([this] { ask_on_bound(); }));
    };
    bound->connection->round_trip(bound->request, limits, std::move(on_result));
  }

  void ask() {
    if (Status status = encode(encoded_); !status.ok()) return fail(status);
    sent_before_ = std::exchange(sent_, true);
    const http1::ClientLimits limits{.timeout = left(),
                                     .max_body_bytes = pool_.options_.limits.max_answer_bytes};
    if (request_.on_body) connection_->on_body(request_.on_body);
    connection_->round_trip(encoded_, limits, [this](Result<http1::ClientResponse> response) {
      on_response(std::move(response));
    });
  }

  void on_response(Result<http1::ClientResponse> response) {
    const bool heard = connection_->heard();
    std::unique_ptr<http1::ClientConnection> connection = std::move(connection_);
    if (response.ok()) {
      connection->on_body(nullptr);
      if (!connection->open()) {
        connection.reset();
      } else if (request_.binds_session && response->header("X-Discovery-Session-Bound") == "true") {
        pool_.bound_.push_front({.url = url_, .connection = std::move(connection)});
      } else {
        pool_.keep(url_, std::move(connection), is_urgent());
      }
      return response->truncated ? fail_too_long() : accept(*std::move(response));
    }
    const Code code = response.status().code();
    // In TLS 1.3 the server's verdict arrives after the request was written, but the server has not read it.
    if (url().tls && !reused_ && !heard &&
        base::reason_of(response.status()) == base::Reason::kCertificateRefused) {
      sent_ = sent_before_;
      return on_unreachable(
          {Code::kUnavailable, "the client certificate was refused: " + response.status().message()});
    }
    // A kept connection may have been closed long ago; that says nothing of the agent.
    if (code == Code::kUnavailable && std::exchange(reused_, false) && !heard && request_.repeatable) {
      return dial_first();
    }
    fail({code, where() + std::string(response.status().message())});
  }

  void ask_on_stream() {
    url_ = pool_.current_;
    sent_before_ = sent_;
    pool_.multiplexer_.send(
        stream_.emplace(), request_.message, [this] { sent_ = true; },
        [this](Result<http1::ClientResponse> response) {
          response.ok() ? accept(*std::move(response)) : on_stream_failure(response.status());
        });
  }

  void on_stream_failure(const Status& why) {
    if (why.code() == Code::kResourceExhausted) return fail_too_long();
    // These are probably dead too, and a write on one of them would have an unknown outcome.
    pool_.idle_.remove_if([](const Idle& each) { return !each.reserved; });
    if (base::reason_of(why) == base::Reason::kNotBegun) sent_ = sent_before_;
    if (!sent_ || (request_.repeatable && !sent_before_)) return requeue();
    fail({Code::kUnavailable, where() + why.message()});
  }

  /// The agent's limits on connections and on response memory. Rate limits are the caller's business.
  bool lacks_room(const http1::ClientResponse& response) const {
    return (response.status == 429 && response.body.starts_with(http1::kTooManyConnections)) ||
           (response.status == 503 && request_.repeatable && response.body.starts_with(http1::kNoRoomToSend));
  }

  void accept(http1::ClientResponse&& response) {
    const Lane& program = pool_.program();
    if (lacks_room(response)) {
      if (response.status == 429) sent_ = sent_before_;
      if (list_ == &program.active && (extra_ || program.active.size() > program.limit)) return give_way();
      if (request_.traffic != Traffic::kProbe && refusals_++ < kMaxRefusals && left() > 2 * kRefusalPause) {
        pool_.note_refusal();
        pause_ = pool_.env_.make_timer();
        return pause_->start(kRefusalPause, [this] { requeue(); });
      }
    }
    if (extra_ && !stream_ && (response.status == 429 || response.status == 503))
      pool_.note_refusal();  // by a proxy
    if (list_ == &program.active) pool_.window_.note_response(response.body.size());
    end({std::move(response), true});
  }

  /// The program's extra calls may have caused a failure: allows fewer of them, and tries again.
  void give_way() {
    pool_.note_refusal();
    requeue();
  }

  /// Starts again from the front of the queue, with the same deadline.
  void requeue() {
    attempt_.reset();
    stream_.reset();
    tried_ = 0;
    Lane& lane = pool_.lane(request_);
    lane.queue.splice(lane.queue.begin(), *std::exchange(list_, &lane.queue), place_);
    pool_.begin_next(lane);
  }

  void fail_too_long() {
    fail({Code::kResourceExhausted, where() + "the response is longer than " +
                                        std::to_string(pool_.options_.limits.max_answer_bytes) + " bytes"});
  }

  void fail(const Status& why) { end({why, sent_}); }

  void end(Ending ending) {
    if (Lane& lane = pool_.lane(request_); list_ == &lane.active) {
      lane.stalled = ending.response.status().code() == Code::kDeadlineExceeded;
      if (lane.stalled && extra_ && !stream_ && !reused_)
        pool_.note_refusal();  // a proxy has not accepted it
    }
    timer_->cancel();
    Done done = std::move(done_);
    leave();
    done(std::move(ending));  // may destroy this
  }

  /// Gives up its place and its connection.
  void leave() {
    lifetime_.end();
    attempt_.reset();
    pause_.reset();
    stream_.reset();
    connection_.reset();
    if (list_ == nullptr) return;
    std::exchange(list_, nullptr)->erase(place_);
    pool_.begin_next(pool_.lane(request_));
  }

  Connections& pool_;
  Request request_;
  Done done_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Timer> pause_;
  std::list<Sending*>* list_ = nullptr;  // where it stands
  std::list<Sending*>::iterator place_{};
  Duration began_{};
  Duration deadline_{};
  std::size_t url_ = 0;
  std::size_t tried_ = 0;
  int refusals_ = 0;
  Status failure_;
  bool extra_ = false;  // it began beyond Lane::limit
  bool reused_ = false;
  bool sent_ = false;
  bool sent_before_ = false;  // on an earlier connection
  http1::EncodedRequest encoded_;
  std::unique_ptr<Connector::Attempt> attempt_;
  std::optional<Multiplexer::Stream> stream_;
  std::unique_ptr<http1::ClientConnection> connection_;
  base::Lifetime lifetime_;
};

Connections::Connections(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
                         std::shared_ptr<const tls::Context> tls)
    : env_(env),
      options_(options),
      urls_(std::move(urls)),
      connector_(env, options, std::move(tls)),
      multiplexer_(env, options.limits, connector_, [this] { begin_next(program()); }),
      waiting_{.limit = options.limits.max_waiting},
      turns_(env.make_timer()) {
  for (Lane& each : by_traffic_) each.limit = options.limits.max_connections;
  program().limit = std::min(program().limit, options.limits.max_calls);
  lane({.traffic = Traffic::kLongPoll}).limit = options.limits.max_waiting;
}

Connections::~Connections() = default;

std::unique_ptr<Connections::Ticket> Connections::send(Request request, Done done) {
  if (request.traffic == Traffic::kProgram && !Multiplexer::can_carry(request.message))
    request.traffic = Traffic::kBulk;
  Lane& own = lane(request);
  auto sending = std::make_unique<Sending>(*this, std::move(request), std::move(done));
  if (own.queue.empty() && has_room(own)) {
    sending->begin();
  } else if (own.queue.size() < options_.limits.max_queued) {
    sending->queue();
    if (&own == &waiting_) log_crowding();
    begin_next(own);
  } else {
    sending->fail_later({Code::kResourceExhausted, "too many requests are waiting for a connection (limit " +
                                                       std::to_string(options_.limits.max_queued) + ")"});
  }
  return sending;
}

void Connections::log_crowding() {
  constexpr Duration kLogInterval = std::chrono::minutes(10);
  const Duration now = env_.clock().monotonic();
  if (crowding_logged_at_ && now - *crowding_logged_at_ < kLogInterval) return;
  crowding_logged_at_ = now;
  env_.log().write(
      Level::kWarn, "remote",
      "reached the limit of " + std::to_string(waiting_.limit) +
          " blocking queries: further watches take turns, and changes can arrive seconds late. Raise "
          "AgentOptions::max_blocking_queries, or use discoveryd 0.3 or later as the agent");
}

bool Connections::has_room(const Lane& lane) {
  if (lane.active.size() < lane.limit) return true;
  if (&lane != &program() || lane.active.size() >= options_.limits.max_calls) return false;
  const Duration now = env_.clock().monotonic();
  std::size_t capacity = multiplexer_.capacity(now);
  if (capacity == 0) multiplexer_.connect(urls_[current_]);
  if (multiplexer_.unsupported()) capacity = kMaxProgramConnections;
  return lane.active.size() < std::min(capacity, window_.size(now));
}

bool Connections::tests_limit(Duration now) {
  if (now < next_limit_test_) return false;
  next_limit_test_ = now + kLimitTestInterval;
  return true;
}

void Connections::note_refusal() {
  window_.note_refusal(program().active.size(), env_.clock().monotonic());
  trim_idle(Duration::zero());
}

void Connections::begin_next(Lane& lane) {
  if (lane.queue.empty()) return;
  while (!lane.queue.empty() && has_room(lane)) lane.queue.front()->begin();
  if (&lane == &waiting_) arm_turns();
}

void Connections::disconnect() {
  idle_.clear();
  multiplexer_.reset();
}

std::unique_ptr<http1::ClientConnection> Connections::take_idle(bool urgent) {
  const auto found =
      std::find_if(idle_.rbegin(), idle_.rend(), [&](const Idle& each) { return urgent || !each.reserved; });
  if (found == idle_.rend()) return nullptr;
  auto connection = std::move(found->connection);
  idle_.erase(std::next(found).base());
  connection->on_close(nullptr);
  return connection;
}

void Connections::trim_idle(Duration age) {
  const Duration past = env_.clock().monotonic() - age;
  const auto has_surplus = [this] { return idle_.size() > options_.limits.max_connections; };
  for (auto each = idle_.begin(); has_surplus() && each != idle_.end() && each->since <= past;)
    each = each->reserved ? std::next(each) : idle_.erase(each);
  if (!has_surplus() || trimmer_) return;
  trimmer_ = env_.make_timer();
  trimmer_->start(kSurplusIdleTimeout, [this] {
    const auto expired = std::move(trimmer_);
    trim_idle(kSurplusIdleTimeout);
  });
}

void Connections::keep(std::size_t url, std::unique_ptr<http1::ClientConnection> connection, bool urgent) {
  if (url != current_) return;
  if (urgent) {
    for (Idle& each : idle_) each.reserved = false;
  }
  idle_.push_back({std::move(connection), env_.clock().monotonic(), urgent});
  const auto at = std::prev(idle_.end());
  at->connection->on_close([this, at] {
    idle_.erase(at);
    if (idle_closed_) idle_closed_();
  });
  trim_idle(multiplexer_.unsupported() ? kSurplusIdleTimeout : Duration::zero());
}

void Connections::break_off(const Status& why) {
  disconnect();
  // Who is told may ask anew; those are not meant.
  std::vector<std::pair<Sending*, base::Lifetime::Token>> ending;
  for (const Lane* each : {&waiting_, &streams_}) {
    for (Sending* sending : each->active) ending.emplace_back(sending, sending->token());
  }
  for (const auto& [sending, life] : ending) {
    if (!life.expired()) sending->interrupt(why, false);
  }
}

std::unique_ptr<Connections> Connections::to_url(std::size_t url) const {
  return std::make_unique<Connections>(env_, options_, std::vector{urls_.at(url)}, connector_.tls());
}

void Connections::try_next_url() {
  if (urls_.size() < 2) return;
  current_ = (current_ + 1) % urls_.size();
  disconnect();
}

void Connections::arm_turns() {
  if (waiting_.queue.empty() || waiting_.active.empty()) return turns_->cancel();
  const Duration until = waiting_.active.front()->began() + kTurnPatience * Limits::kTurn;
  turns_->start(std::max(until - env_.clock().monotonic(), Duration(1)), [this] { end_turns(); });
}

void Connections::end_turns() {
  const Duration past = env_.clock().monotonic() - kTurnPatience * Limits::kTurn;
  for (std::size_t turns = waiting_.queue.size(); turns > 0 && !waiting_.active.empty(); --turns) {
    Sending* longest = waiting_.active.front();
    if (longest->began() > past) break;
    longest->interrupt({Code::kCancelled, "interrupted to free a connection for other requests"}, true);
  }
  arm_turns();
}

}  // namespace discovery::remote
