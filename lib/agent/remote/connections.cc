#include "lib/agent/remote/connections.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/reason.h"

namespace discovery::remote {
namespace {

/// A turn that has not ended by itself after so many times its length is ended.
constexpr int kTurnPatience = 2;

}  // namespace

class Connections::Sending final : public Ticket {
 public:
  Sending(Connections& pool, Request request, Done done)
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
    if (list_ != nullptr) list_->erase(place_);
    list_ = &lane.active;
    place_ = list_->insert(list_->end(), this);
    began_ = now();
    if (deadline_ == Duration::zero()) start_timer();
    if (request_.binds_session) return pool_.env_.post(lifetime_.guard([this] { ask_on_bound(); }));
    if (auto kept = pool_.take_idle()) {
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
    const Duration timeout = connect_timeout();
    if (url().host.empty()) {
      pool_.env_.connect({url().socket, 0}, timeout,
                         lifetime_.guard([this](Result<std::unique_ptr<env::Stream>> stream) {
                           on_dialed(std::move(stream));
                         }));
      return;
    }
    attempt_ = pool_.dialer_.dial(
        url().host, url().port, timeout,
        [this](Result<std::unique_ptr<env::Stream>> stream) { on_dialed(std::move(stream)); });
  }

  void on_dialed(Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok()) return on_unreachable(stream.status());
    if (!url().tls) return on_connected(std::move(stream));
    if (!pool_.tls_) return on_unreachable({Code::kUnavailable, "tls: TLS is not available"});
    const std::string& host = url().host.empty() ? url().authority : url().host;
    const std::string& name = pool_.options_.tls_server_name.empty() ? host : pool_.options_.tls_server_name;
    handshake_ =
        tls::connect(pool_.env_, *std::move(stream), pool_.tls_, {name}, connect_timeout(),
                     [this](Result<std::unique_ptr<env::Stream>> safe) { on_connected(std::move(safe)); });
  }

  void on_connected(Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok()) return on_unreachable(stream.status());
    if (pool_.current_ != url_) {
      pool_.current_ = url_;
      pool_.idle_.clear();  // they lead elsewhere
    }
    connection_ = std::make_unique<http1::ClientConnection>(pool_.env_, *std::move(stream), &pool_.buffers_);
    reused_ = false;
    ask();
  }

  void on_unreachable(const Status& why) {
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
        pool_.keep(url_, std::move(connection));
      }
      if (response->truncated) {
        return fail({Code::kResourceExhausted, where() + "the response is longer than " +
                                                   std::to_string(pool_.options_.limits.max_answer_bytes) +
                                                   " bytes"});
      }
      return end({std::move(response), true});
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

  void fail(const Status& why) { end({why, sent_}); }

  void end(Ending ending) {
    timer_->cancel();
    Done done = std::move(done_);
    leave();
    done(std::move(ending));  // may destroy this
  }

  /// Gives up its place and its connection.
  void leave() {
    lifetime_.end();
    attempt_.reset();
    handshake_.reset();
    connection_.reset();
    if (list_ == nullptr) return;
    std::exchange(list_, nullptr)->erase(place_);
    pool_.begin_next(pool_.lane(request_));
  }

  Connections& pool_;
  Request request_;
  Done done_;
  std::unique_ptr<env::Timer> timer_;
  std::list<Sending*>* list_ = nullptr;  // where it stands
  std::list<Sending*>::iterator place_{};
  Duration began_{};
  Duration deadline_{};
  std::size_t url_ = 0;
  std::size_t tried_ = 0;
  Status failure_;
  bool reused_ = false;
  bool sent_ = false;
  bool sent_before_ = false;  // on an earlier connection
  http1::EncodedRequest encoded_;
  std::unique_ptr<health::Dialer::Attempt> attempt_;
  std::unique_ptr<tls::Handshake> handshake_;
  std::unique_ptr<http1::ClientConnection> connection_;
  base::Lifetime lifetime_;
};

Connections::Connections(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
                         std::shared_ptr<const tls::Context> tls)
    : env_(env),
      options_(options),
      urls_(std::move(urls)),
      tls_(std::move(tls)),
      dialer_(env),
      waiting_{.limit = options.limits.max_waiting},
      turns_(env.make_timer()) {
  for (Lane& each : by_traffic_) each.limit = options.limits.max_connections;
  lane({.traffic = Traffic::kLongPoll}).limit = options.limits.max_waiting;
}

Connections::~Connections() = default;

std::unique_ptr<Connections::Ticket> Connections::send(Request request, Done done) {
  Lane& own = lane(request);
  auto sending = std::make_unique<Sending>(*this, std::move(request), std::move(done));
  if (own.active.size() < own.limit) {
    sending->begin();
  } else if (own.queue.size() < options_.limits.max_queued) {
    sending->queue();
    if (&own == &waiting_) log_crowding();
    arm_turns();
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

void Connections::begin_next(Lane& lane) {
  if (lane.queue.empty() || lane.active.size() >= lane.limit) return;
  lane.queue.front()->begin();
  arm_turns();
}

std::unique_ptr<http1::ClientConnection> Connections::take_idle() {
  if (idle_.empty()) return nullptr;
  auto connection = std::move(idle_.back().connection);
  idle_.pop_back();
  connection->on_close(nullptr);
  return connection;
}

void Connections::keep(std::size_t url, std::unique_ptr<http1::ClientConnection> connection) {
  if (url != current_) return;
  if (idle_.size() >= options_.limits.max_connections) idle_.pop_front();
  idle_.push_back({url, std::move(connection)});
  const auto at = std::prev(idle_.end());
  at->connection->on_close([this, at] {
    idle_.erase(at);
    if (idle_closed_) idle_closed_();
  });
}

void Connections::break_off(const Status& why) {
  idle_.clear();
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
  return std::make_unique<Connections>(env_, options_, std::vector{urls_.at(url)}, tls_);
}

void Connections::try_next_url() {
  if (urls_.size() < 2) return;
  current_ = (current_ + 1) % urls_.size();
  idle_.clear();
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
