#include "lib/agent/remote/stream_waits.h"

#include <chrono>
#include <functional>
#include <stop_token>
#include <utility>

#include "lib/foundation/base/stopped.h"

namespace discovery::remote {

class StreamWaits::Wait final : private Subscription::Observer {
 public:
  Wait(StreamWaits& owner, std::uint64_t id, Subscription::Spec spec, const model::Read& read, Done done)
      : owner_(owner),
        id_(id),
        min_index_(read.min_index),
        done_(std::move(done)),
        subscription_(owner.stream_, owner.decoding_, std::move(spec), *this),
        timer_(owner.env_.make_timer()),
        on_stop_(read.call.stop, [&owner, &env = owner.env_, id, alive = owner.lifetime_.token()] {
          env.post([&owner, id, alive] {
            if (!alive.expired()) owner.finish(id, base::call_cancelled());
          });
        }) {
    const Duration timeout = read.call.timeout;
    if (timeout > Duration::zero() && timeout <= read.wait) {
      timer_->start(timeout,
                    [this] { owner_.finish(id_, Status(Code::kDeadlineExceeded, "deadline exceeded")); });
    } else {
      timer_->start(read.wait, [this] { give_back(); });
    }
    subscription_.start();
  }

  Done take_callback() { return std::move(done_); }

 private:
  static constexpr Duration kCatchUp = std::chrono::seconds(1);

  void give_back() { owner_.finish(id_, std::nullopt); }

  void on_update(Subscription::Update update) override {
    if (update.meta.index <= min_index_ && !reached_) {
      reached_ = update.meta.index == min_index_;
      if (reached_) return catching_up_.reset();
      // The watch lags behind the caller's read, or a restore has lowered the index. The server knows which.
      if (!catching_up_) catching_up_ = owner_.env_.make_timer();
      return catching_up_->start(kCatchUp, [this] { give_back(); });
    }
    update.meta.epoch = 1;
    owner_.finish(id_, model::Answer{update.meta, std::move(update.result)});
  }
  void on_failure(const Status& /*why*/, bool /*ended*/) override { give_back(); }
  void on_lost(const Status& why) override { owner_.finish(id_, why); }
  void on_declined() override { give_back(); }

  StreamWaits& owner_;
  const std::uint64_t id_;
  const Index min_index_;
  bool reached_ = false;  ///< the stream has shown the result at that index
  std::unique_ptr<env::Timer> catching_up_;
  Done done_;
  Subscription subscription_;
  const std::unique_ptr<env::Timer> timer_;
  const std::stop_callback<std::function<void()>> on_stop_;
};

StreamWaits::StreamWaits(env::Env& env, WatchStream& stream, Decoding& decoding)
    : env_(env), stream_(stream), decoding_(decoding) {}

StreamWaits::~StreamWaits() { lifetime_.end(); }

void StreamWaits::wait(Subscription::Spec spec, const model::Read& read, Done done) {
  const std::uint64_t id = ++last_id_;
  waits_.emplace(id, std::make_unique<Wait>(*this, id, std::move(spec), read, std::move(done)));
}

void StreamWaits::finish(std::uint64_t id, std::optional<Result<model::Answer>> result) {
  const auto found = waits_.find(id);
  if (found == waits_.end()) return;
  Done done = found->second->take_callback();
  waits_.erase(found);
  done(std::move(result));
}

}  // namespace discovery::remote
