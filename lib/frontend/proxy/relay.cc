#include "lib/frontend/proxy/relay.h"

#include <utility>

namespace discovery::proxy {

Relay::Relay(env::Env& env, std::unique_ptr<env::Stream> a, std::unique_ptr<env::Stream> b,
             Duration idle_timeout, UniqueFunction<void(const Status&)> done)
    : env_(env),
      streams_{std::move(a), std::move(b)},
      idle_timeout_(idle_timeout),
      last_read_(env.clock().monotonic()),
      timer_(env.make_timer()),
      done_(std::move(done)) {
  if (idle_timeout_ > Duration::zero()) timer_->start(idle_timeout_, [this] { check_idle(); });
  read(0);
  read(1);
}

/// Unlike destruction, close() sends a queued close_notify.
Relay::~Relay() {
  for (const auto& stream : streams_) stream->close();
}

void Relay::read(std::size_t from) {
  streams_[from]->read_some(buffers_[from].prepare(), [this, from](const Result<std::size_t>& count) {
    if (!count.ok()) return finish(count.status());
    env::Stream& to = *streams_[1 - from];
    last_read_ = env_.clock().monotonic();
    if (*count == 0) {
      to.shutdown_send();
      return end_direction();
    }
    const std::string_view bytes = buffers_[from].commit(*count);
    // A receiver that has gone may have replied first, so the other direction runs to its end.
    to.write({&bytes, 1}, [this, from](const Status& status) { status.ok() ? read(from) : end_direction(); });
  });
}

void Relay::end_direction() {
  if (std::exchange(half_closed_, true)) return finish({});
  if (idle_timeout_ == Duration::zero())
    timer_->start(idle_timeout_ = kHalfClosedTimeout, [this] { check_idle(); });
}

void Relay::check_idle() {
  const Duration left = last_read_ + idle_timeout_ - env_.clock().monotonic();
  if (left <= Duration::zero()) return finish({Code::kDeadlineExceeded, "idle timeout"});
  timer_->start(left, [this] { check_idle(); });
}

void Relay::finish(const Status& status) { std::exchange(done_, nullptr)(status); }

}  // namespace discovery::proxy
