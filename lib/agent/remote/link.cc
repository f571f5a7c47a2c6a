#include "lib/agent/remote/link.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/agent/remote/connections.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/stopped.h"

namespace discovery::remote {
namespace {

std::string url_list(const Options& options) {
  std::string list;
  for (const std::string& url : options.urls) list.append(list.empty() ? "" : ",").append(url);
  return list;
}

}  // namespace

struct Link::Calling {
  /// Ends the call from whatever thread asks for it.
  struct Cancel {
    env::Env* env;
    Link* link;
    base::Lifetime::Token life;
    std::uint64_t id;
    void operator()() const {
      env->post([call = *this] {
        if (!call.life.expired()) call.link->cancel(call.id);
      });
    }
  };

  Calling(Done callback, bool is_change) : done(std::move(callback)), changes(is_change) {}

  Done done;
  const bool changes;
  std::unique_ptr<Ticket> ticket;
  std::optional<std::stop_callback<Cancel>> on_stop;
};

Link::Link(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
           std::shared_ptr<const tls::Context> tls)
    : env_(env),
      options_(options),
      connections_(env, options, std::move(urls), std::move(tls)),
      monitor_(env, connections_, options.urls.size(), [this](std::size_t url) { move_to(url); }),
      tracker_(base::StateTracker::connection(options.observer, url_list(options))),
      pulse_timer_(env.make_timer()) {
  connections_.on_idle_closed([this] { suspect(); });  // it may have been started anew
  connections_.on_moved([this] { env_.post(lifetime_.guard([this] { follow_calls(); })); });
}

Link::~Link() {
  lifetime_.end();
  const auto calls = std::move(calls_);
  for (const auto& [id, calling] : calls) {
    const bool sent = calling->ticket && calling->ticket->sent();
    calling->ticket.reset();
    calling->done({Status(Code::kCancelled, "the agent is stopping"), sent});
  }
}

std::unique_ptr<Link::Ticket> Link::send(Request request, const std::string& token, Done done) {
  const std::string& shown = token.empty() ? options_.token : token;
  if (!shown.empty()) request.message.headers.add("X-Consul-Token", shown);
  return connections_.send(
      std::move(request), [this, alive = lifetime_.token(), done = std::move(done)](Ending&& ending) mutable {
        const Status failure = ending.response.status();
        const bool sent = ending.sent;
        const bool interrupted = ending.interrupted;
        if (!alive.expired() && is_from_agentless(ending)) monitor_.start();
        done(std::move(ending));
        if (!interrupted && !alive.expired()) note(failure, sent);
      });
}

void Link::call(Request request, const Call& call, Done done) {
  const std::uint64_t id = ++called_;
  if (request.timeout == Duration::zero()) {
    request.timeout = call.timeout > Duration::zero() ? call.timeout : options_.limits.call_timeout;
  }
  const bool changes = request.message.method != "GET" || request.precedes_change;
  changing_ += changes ? 1 : 0;
  Calling& calling = *calls_.emplace(id, std::make_unique<Calling>(std::move(done), changes)).first->second;
  calling.ticket =
      send(std::move(request), call.token, [this, id](Ending&& ending) { finish(id, std::move(ending)); });
  if (call.stop.stop_possible())
    calling.on_stop.emplace(call.stop, Calling::Cancel{&env_, this, lifetime_.token(), id});
}

void Link::finish(std::uint64_t id, Ending&& ending) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const std::unique_ptr<Calling> calling = std::move(found->second);
  calls_.erase(found);
  changing_ -= calling->changes ? 1 : 0;
  const base::Lifetime::Token life = lifetime_.token();
  calling->done(std::move(ending));  // may start another change
  if (!life.expired()) tell_if_settled();
}

void Link::when_settled(UniqueFunction<void()> done) {
  settled_.push_back(std::move(done));
  tell_if_settled();
}

void Link::end_change() {
  --changing_;
  tell_if_settled();
}

void Link::tell_if_settled() {
  if (changing_ > 0) return;
  for (auto& done : std::exchange(settled_, {})) env_.post(std::move(done));
}

void Link::cancel(std::uint64_t id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  found->second->ticket->give_up();
  const bool sent = found->second->ticket->sent();
  finish(id, {base::call_cancelled(), sent});
}

Duration Link::retry_delay(std::uint32_t failures) {
  const Limits& limits = options_.limits;
  return base::Backoff{limits.min_retry, limits.max_retry, 0.5}.jittered(failures, env_.random());
}

void Link::observe(Observer& observer, Interest interest) {
  observers_.emplace(++observed_, Observing{&observer, interest});
  numbers_.emplace(&observer, observed_);
  if (interest != Interest::kWatch || watchers_++ > 0) return;
  arm_pulse(up() ? options_.limits.pulse : Duration::zero());
}

void Link::forget(Observer& observer) {
  const auto number = numbers_.extract(&observer);
  if (!number.empty() && observers_.extract(number.mapped()).mapped().interest == Interest::kWatch)
    --watchers_;
  if (watched()) return;
  pulse_timer_->cancel();
  pulse_.reset();
  if (state_ == State::kSuspect) state_ = State::kUp;
}

template <class Tell>
void Link::tell(Tell tell) {
  // Who is told may come and go.
  std::vector<std::uint64_t> told;
  for (const auto& [number, observing] : observers_) told.push_back(number);
  for (const std::uint64_t number : told) {
    const auto found = observers_.find(number);
    if (found != observers_.end()) tell(*found->second.observer);
  }
}

void Link::note(const Status& failure, bool sent) {
  if (failure.ok()) {
    heard_at_ = env_.clock().monotonic();
    return come_up();
  }
  const Code code = failure.code();
  if (code != Code::kUnavailable && code != Code::kDeadlineExceeded) return;
  // Without a watch, nothing else would move the calls away from an agent that does not answer.
  if (!watched() && connections_.has_alternatives() && !pulse_) send_pulse();
  // A caller's impatience proves nothing, nor does one connection of several.
  if (sent || code == Code::kDeadlineExceeded || connections_.waiting() > 0) return suspect();
  go_down(failure);
}

void Link::detect_agentless() {
  if (options_.urls.size() > 1 && up())
    call(probe(Traffic::kProbe, options_.limits.pulse_timeout), {}, [](const Ending&) {});
}

void Link::move_to(std::size_t url) {
  pulse_.reset();
  while (connections_.current().url != url) connections_.try_next_url();
  go_down({Code::kUnavailable, "the server is not ready; moving to another one"});
  connections_.end_stranded();
  if (!pulse_) send_pulse();
}

/// Signs of life now come from another agent, so nothing would notice a failure of the previous one.
void Link::follow_calls() {
  if (pulse_) send_pulse();  // it may be waiting for the previous one
  connections_.end_stranded();
  if (state_ == State::kUp) tell([](Observer& observer) { observer.on_up(); });
}

void Link::come_up() {
  failures_ = 0;
  outage_.note_success();
  tracker_.note({});
  if (state_ == State::kUp) return;
  if (state_ == State::kDown) env_.log().write(Level::kInfo, "remote", "the agent is reachable again");
  state_ = State::kUp;
  pulse_.reset();
  if (watched()) arm_pulse(options_.limits.pulse);
  tell([](Observer& observer) { observer.on_up(); });
}

void Link::suspect() {
  if (state_ != State::kUp || !watched()) return;
  state_ = State::kSuspect;
  if (!pulse_) send_pulse();
}

void Link::go_down(const Status& why) {
  const bool news = outage_.note_failure(why);
  state_ = State::kDown;
  why_ = why;
  tracker_.note(why);
  if (watched() && !pulse_) arm_pulse(retry_delay(failures_++));
  if (!news) return;
  env_.log().write(Level::kWarn, "remote", "the agent cannot be reached: " + std::string(why.message()));
  connections_.break_off(why);
  tell([&why](Observer& observer) { observer.on_down(why); });
}

void Link::arm_pulse(Duration delay) {
  pulse_timer_->start(delay, [this] { on_pulse_time(); });
}

void Link::on_pulse_time() {
  if (pulse_) return;
  const Duration silent = env_.clock().monotonic() - heard_at_;
  if (state_ == State::kUp && silent < options_.limits.pulse)
    return arm_pulse(options_.limits.pulse - silent);
  send_pulse();
}

void Link::send_pulse() {
  Request request = probe(Traffic::kProbe, options_.limits.pulse_timeout);
  pulse_ = connections_.send(std::move(request), [this](const Ending& ending) { on_pulse(ending); });
}

void Link::on_pulse(const Ending& ending) {
  pulse_.reset();
  if (!ending.response.ok()) {
    // Nothing would notice a recovery, and the next call tries another address in any case.
    if (!watched() && options_.urls.size() == 1) return connections_.disconnect();
    connections_.try_next_url();
    return go_down({Code::kUnavailable, ending.response.status().message()});
  }
  if (is_from_agentless(ending)) monitor_.start();
  heard_at_ = env_.clock().monotonic();
  tracker_.note({});
  if (state_ != State::kUp) return come_up();
  if (watched()) arm_pulse(options_.limits.pulse + env_.random().below(options_.limits.pulse / 4));
}

}  // namespace discovery::remote
