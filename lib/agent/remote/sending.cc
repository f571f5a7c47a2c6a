#include "lib/agent/remote/sending.h"

#include "lib/agent/remote/refusals.h"
#include "lib/foundation/base/deadline.h"
#include "lib/foundation/base/reason.h"

namespace discovery::remote {
namespace {

constexpr Duration kLastMoment = std::chrono::milliseconds(500);
/// How a request waits for busy programs to return connections.
constexpr Duration kRefusalPause = std::chrono::milliseconds(50);
constexpr int kMaxRefusals = 20;
constexpr Duration kNoTimeout = std::chrono::hours(24 * 365 * 10);
/// How long after a change's timeout the kernel ends its retransmission, in case the program is paused.
/// AbandonedChanges must come first, because the kernel sends no reset.
constexpr Duration kKernelGrace = AbandonedChanges::kMaxAge + std::chrono::seconds(5);

}  // namespace

void Connections::Sending::fail_later(Status why) {
  timer_->start(Duration::zero(), [this, why = std::move(why)] { fail(why); });
}

void Connections::Sending::queue() {
  Lane& lane = pool_.lane(request_);
  list_ = &lane.queue;
  place_ = list_->insert(list_->end(), this);
  if (!request_.waits) start_timer();
}

void Connections::Sending::begin() {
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
  if (extra_) pool_.test_limit(began_);
  if (auto kept = request_.traffic == Traffic::kSpare ? nullptr : pool_.take_idle(is_urgent())) {
    connection_ = std::move(kept);
    agent_ = pool_.current_;
    reused_ = true;
    // Never inside the call that asked: what it returns may not be kept yet.
    pool_.env_.post(lifetime_.guard([this] { ask_on_kept(); }));
    return;
  }
  // When a whole queue is cancelled, each request begins just before it ends.
  pool_.env_.post(lifetime_.guard([this] { dial_first(); }));
}

bool Connections::Sending::is_urgent() const {
  const Traffic traffic = request_.traffic;
  return !request_.waits &&
         (traffic == Traffic::kRenewal || traffic == Traffic::kLock || traffic == Traffic::kRegistration);
}

void Connections::Sending::start_timer() {
  deadline_ = base::deadline_after(now(), request_.timeout);
  timer_->start(request_.timeout, [this] {
    fail({Code::kDeadlineExceeded, where() + "timed out waiting for the response"});
  });
}

std::string Connections::Sending::where() const {
  const std::string_view target = request_.message.target;
  return request_.message.method + " " + url().text + std::string(target.substr(0, target.find('?'))) + ": ";
}

Duration Connections::Sending::connect_timeout() const {
  constexpr Duration kShortest = std::chrono::milliseconds(250);
  const auto others = static_cast<std::int64_t>(pool_.urls_.size() - tried_);
  return std::min(pool_.options_.limits.connect_timeout, std::max(left() / (others + 1), kShortest));
}

void Connections::Sending::dial_first() {
  agent_ = {.url = pool_.current_.url};
  tried_ = 0;
  dial();
}

void Connections::Sending::dial() {
  ++tried_;
  attempt_ = pool_.connector_.connect(url(), pool_.preferences_[agent_.url], {}, connect_timeout(),
                                      std::bind_front(&Sending::on_connected, this));
}

void Connections::Sending::on_connected(Result<std::unique_ptr<env::Stream>> stream) {
  if (!stream.ok()) return on_unreachable(stream.status());
  agent_.address = attempt_->address;
  if (request_.traffic == Traffic::kSpare && agent_ != pool_.current_)
    return fail({Code::kUnavailable, "another agent has answered"});
  pool_.use(agent_);
  connection_ = std::make_unique<http1::ClientConnection>(pool_.env_, *std::move(stream), &pool_.buffers_);
  reused_ = false;
  ask();
}

void Connections::Sending::on_unreachable(const Status& why) {
  if (extra_) return give_way();
  avoid_if_probed();
  if (failure_.ok()) failure_ = {Code::kUnavailable, url().text + ": " + std::string(why.message())};
  if (tried_ >= pool_.urls_.size() || request_.traffic == Traffic::kSpare) return fail(failure_);
  agent_ = {.url = (agent_.url + 1) % pool_.urls_.size()};
  dial();
}

void Connections::Sending::avoid_if_probed() {
  if (request_.traffic != Traffic::kProbe) return;
  if (!agent_.address.empty()) {
    if (agent_ == pool_.current_) pool_.avoid(agent_);
  } else if (attempt_ && !attempt_->address.empty()) {
    pool_.avoid({agent_.url, attempt_->address});  // the TLS handshake has not finished
  }
}

void Connections::Sending::ask_on_kept() {
  if (connection_->open()) return ask();
  connection_.reset();  // closed meanwhile
  dial_first();
}

void Connections::Sending::note_sent() {
  sent_ = true;
  if (request_.on_sent) request_.on_sent(agent_);
}

Status Connections::Sending::encode(http1::EncodedRequest& into) {
  request_.message.host = url().authority;
  http1::ClientRequest message = request_.message;
  message.target.insert(0, url().prefix);
  Result<http1::EncodedRequest> encoded = http1::encode(message);
  if (encoded.ok()) into = std::move(*encoded);
  return encoded.status();
}

void Connections::Sending::ask_on_bound() {
  constexpr int kConnectionFull = 429;
  auto& all = pool_.bound_;
  all.remove_if([](const Bound& each) { return !each.busy && !each.connection->open(); });
  agent_ = pool_.current_;
  const auto bound = std::find_if(all.begin(), all.end(),
                                  [&](const Bound& each) { return !each.busy && each.agent == agent_; });
  if (bound == all.end() || tried_++ >= all.size()) return dial_first();
  if (Status status = encode(bound->request); !status.ok()) return fail(status);
  bound->busy = true;
  note_sent();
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

void Connections::Sending::ask() {
  if (Status status = encode(encoded_); !status.ok()) return fail(status);
  sent_before_ = sent_;
  note_sent();
  if (!request_.service.empty())
    pool_.abandoned_.discard(request_.service, [this](const AgentAddress& agent) { return agent == agent_; });
  // A longer limit would extend the retransmission after an exit.
  if (changes_service() && left() < std::chrono::minutes(1))
    connection_->limit_retransmission(left() + kKernelGrace);
  // `timer_` ends the request while it still has its connection.
  const http1::ClientLimits limits{.timeout = kNoTimeout,
                                   .max_body_bytes = pool_.options_.limits.max_answer_bytes};
  if (request_.on_body) connection_->on_body(request_.on_body);
  connection_->round_trip(encoded_, limits, lifetime_.guard(std::bind_front(&Sending::on_response, this)));
}

void Connections::Sending::on_response(Result<http1::ClientResponse> response) {
  const bool heard = connection_->heard();
  std::unique_ptr<http1::ClientConnection> connection = std::move(connection_);
  if (response.ok()) {
    connection->on_body(nullptr);
    if (changes_service() && connection->open()) connection->limit_retransmission(Duration::zero());
    if (request_.traffic == Traffic::kSpare && response->status != 429 && !proxy_refused(*response, true))
      pool_.peer_keeps_alive_ = connection->open();
    if (!connection->open()) {
      connection.reset();
    } else if (request_.binds_session && response->header("X-Discovery-Session-Bound") == "true") {
      pool_.bound_.push_front({.agent = agent_, .connection = std::move(connection)});
    } else {
      pool_.keep(agent_, std::move(connection), is_urgent());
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

void Connections::Sending::ask_on_stream() {
  agent_ = pool_.current_;
  sent_before_ = sent_;
  pool_.multiplexer_.send(
      stream_.emplace(), request_.message, [this] { note_sent(); },
      [this](Result<http1::ClientResponse>&& response) {
        response.ok() ? accept(*std::move(response)) : on_stream_failure(response.status());
      });
}

void Connections::Sending::on_stream_failure(const Status& why) {
  if (why.code() == Code::kResourceExhausted) return fail_too_long();
  // These are probably dead too, and a write on one of them would have an unknown outcome.
  pool_.idle_.remove_if([](const Idle& each) { return !each.reserved; });
  if (base::reason_of(why) == base::Reason::kNotBegun) sent_ = sent_before_;
  if (!sent_ || (request_.repeatable && !sent_before_)) return requeue();
  fail({Code::kUnavailable, where() + why.message()});
}

void Connections::Sending::accept(http1::ClientResponse&& response) {
  const Lane& program = pool_.program();
  const bool by_proxy = proxy_refused(response, request_.repeatable) && pool_.explains_refusal();
  if (by_proxy || agent_lacks_room(response, request_.repeatable)) {
    if (response.status == 429 || !request_.repeatable) sent_ = sent_before_;
    if (list_ == &program.active && (extra_ || program.active.size() > program.limit)) return give_way();
    const bool is_probe = request_.traffic == Traffic::kProbe || request_.traffic == Traffic::kSpare;
    if (!is_probe && refusals_++ < kMaxRefusals && left() > 2 * kRefusalPause) {
      pool_.note_refusal();
      pause_ = pool_.env_.make_timer();
      return pause_->start(kRefusalPause, [this] { requeue(); });
    }
  }
  if (extra_ && (stream_ ? proxy_refused(response, true) : response.status == 429 || response.status == 503))
    pool_.note_refusal();  // probably by a proxy
  if (list_ == &program.active) pool_.window_.note_response(response.body.size());
  end({std::move(response), true});
}

void Connections::Sending::give_way() {
  pool_.note_refusal();
  requeue();
}

void Connections::Sending::requeue() {
  attempt_.reset();
  stream_.reset();
  tried_ = 0;
  Lane& lane = pool_.lane(request_);
  lane.queue.splice(lane.queue.begin(), *std::exchange(list_, &lane.queue), place_);
  pool_.begin_next(lane);
}

void Connections::Sending::fail_too_long() {
  fail({Code::kResourceExhausted, where() + "the response is longer than " +
                                      std::to_string(pool_.options_.limits.max_answer_bytes) + " bytes"});
}

void Connections::Sending::give_up() {
  if (!changes_service() || !connection_ || !connection_->open()) return;
  if (request_.must_not_arrive_late) return connection_->discard_undelivered_on_close();
  if (!sent_) return;
  connection_->limit_retransmission(now() - began_ + kKernelGrace);
  pool_.abandoned_.keep(request_.service, agent_, std::move(encoded_), std::move(connection_));
}

void Connections::Sending::end(Ending&& ending) {
  give_up();
  if (Lane& lane = pool_.lane(request_); list_ == &lane.active)
    lane.stalled = ending.response.status().code() == Code::kDeadlineExceeded;
  if (!ending.response.ok()) avoid_if_probed();
  timer_->cancel();
  Done done = std::move(done_);
  leave();
  done(std::move(ending));  // may destroy this
}

void Connections::Sending::leave() {
  lifetime_.end();
  attempt_.reset();
  pause_.reset();
  stream_.reset();
  connection_.reset();
  if (list_ == nullptr) return;
  std::exchange(list_, nullptr)->erase(place_);
  pool_.begin_next(pool_.lane(request_));
}

}  // namespace discovery::remote
