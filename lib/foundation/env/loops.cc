#include "lib/foundation/env/loops.h"

#include <algorithm>
#include <exception>
#include <future>
#include <system_error>
#include <utility>

#include "lib/foundation/base/process.h"
#include "lib/foundation/base/signal_mask.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/asio_loop.h"
#include "lib/foundation/os/threads.h"

namespace discovery::env {
namespace {

constexpr Duration kLoopRetryInterval = std::chrono::seconds(10);

class SeatedStream final : public Stream {
 public:
  SeatedStream(std::unique_ptr<Stream> stream, Dealer::Seat seat)
      : stream_(std::move(stream)), seat_(std::move(seat)) {}

  void read_some(std::span<char> buffer, ReadDone done) override {
    stream_->read_some(buffer, std::move(done));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    stream_->write(pieces, std::move(done));
  }
  void shutdown_send() override { stream_->shutdown_send(); }
  void close() override { stream_->close(); }
  const Endpoint& remote() const override { return stream_->remote(); }
  bool has_pending_input() override { return stream_->has_pending_input(); }

 private:
  const std::unique_ptr<Stream> stream_;
  const Dealer::Seat seat_;
};

}  // namespace

std::size_t default_loop_count() { return std::min(base::usable_processors(), 32U); }

Loop::Loop(Env& main, std::size_t number) : main_(main), number_(number) {
  if (is_main()) return;
  if (auto* const real = dynamic_cast<AsioEnv*>(&main)) {
    own_env_ = real->make_sibling();
    env_ = own_env_.get();
  }
  inbound_ = std::make_shared<Channel>(main_, *env_);
  outbound_ = std::make_shared<Channel>(*env_, main_);
  if (own_env_) thread_ = base::spawn_thread([this] { run(); });
}

Loop::~Loop() = default;

/// An exception ends the main loop too. This one keeps running until then, for run_and_wait().
void Loop::run() {
  os::set_thread_name(("loop-" + std::to_string(number_)).c_str());
  while (true) {
    try {
      return own_env_->run();
    } catch (...) {
      main_.post([thrown = std::current_exception()] { std::rethrow_exception(thrown); });
    }
  }
}

void Loop::run_and_wait(Task task) {
  if (!thread_.joinable()) return task();
  std::packaged_task<void()> packaged(std::move(task));
  std::future<void> done = packaged.get_future();
  inbound_->flush();
  env_->post(std::move(packaged));
  done.get();
}

void Loop::adopt(std::unique_ptr<Stream> stream, UniqueFunction<void(std::unique_ptr<Stream>)> take) {
  if (!own_env_)
    return send([stream = std::move(stream), take = std::move(take)]() mutable { take(std::move(stream)); });
  send([this, socket = detach_asio_stream(*stream), take = std::move(take)]() mutable {
    if (auto attached = own_env_->attach(std::move(socket)); attached.ok()) take(*std::move(attached));
  });
}

Loops::Loops(Env& main, std::size_t count) : count_(count) {
  started_.reserve(count + 1);
  started_.emplace_back(new Loop(main, 0));
}

void Loops::set_up_each(std::function<void(Loop&)> setup) {
  setup_ = std::move(setup);
  setup_(*started_.front());
}

Loop* Loops::start_another() {
  Env& main = started_.front()->env();
  if (count_ == 1 || started_.size() > count_ || main.clock().monotonic() < retry_at_) return nullptr;
  try {
    started_.emplace_back(new Loop(main, started_.size()));
  } catch (const std::system_error& error) {
    retry_at_ = main.clock().monotonic() + kLoopRetryInterval;
    main.log().write(Level::kWarn, "loops", std::string("cannot start another event loop: ") + error.what());
    return nullptr;
  }
  Loop& loop = *started_.back();
  if (setup_) loop.run_and_wait([&] { setup_(loop); });
  return &loop;
}

void Loops::stop() {
  retry_at_ = Duration::max();
  for (const auto& loop : started_) {
    if (!loop->thread_.joinable()) continue;
    loop->own_env_->stop();
    loop->thread_.join();
  }
  for (const auto& loop : started_) {
    if (loop->is_main()) continue;
    loop->inbound_->close();
    loop->outbound_->close();
  }
}

const Dealer::Seat& Dealer::seat_at(std::size_t number) {
  while (seats_.size() < loops_.started_.size())
    seats_.emplace_back(loops_.started_[seats_.size()].get(), [](Loop*) {});
  return seats_[number];
}

Dealer::Seat Dealer::assign() {
  std::size_t best = 0;
  for (std::size_t number = 1; number < loops_.started_.size(); ++number) {
    if (best == 0 || seat_at(number).use_count() < seat_at(best).use_count()) best = number;
  }
  if (best == 0 || seat_at(best).use_count() > 1) {
    if (const Loop* const fresh = loops_.start_another()) best = fresh->number();
  }
  return seat_at(best);
}

std::size_t Dealer::seated() const {
  std::size_t total = 0;
  for (const Seat& seat : seats_) total += static_cast<std::size_t>(seat.use_count()) - 1;
  return total;
}

void Dealer::deal(std::unique_ptr<Stream> stream, UniqueFunction<void(Loop&, std::unique_ptr<Stream>)> take) {
  Seat seat = assign();
  Loop& loop = *seat;
  loop.adopt(std::move(stream),
             [&loop, seat = std::move(seat), take = std::move(take)](std::unique_ptr<Stream> moved) mutable {
               take(loop, std::make_unique<SeatedStream>(std::move(moved), std::move(seat)));
             });
}

}  // namespace discovery::env
