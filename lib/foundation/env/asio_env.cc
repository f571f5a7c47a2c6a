#include "lib/foundation/env/asio_env.h"

#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <map>
#include <optional>
#include <thread>
#include <unordered_map>
#include <utility>

#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/asio_loop.h"
#include "lib/foundation/env/asio_resolver.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/env/random.h"
#include "lib/foundation/env/system_clock.h"
#include "lib/foundation/env/worker_pool.h"
#include "lib/foundation/os/random.h"

namespace discovery::env {
namespace {

/// Workers whose computations run in a pool, and whose `done`s on the loop of `env`. Both outlive them. They
/// take no more than their `share` of the pool's threads.
class PoolWorkers final : public Workers {
 public:
  PoolWorkers(Env& env, WorkerPool& pool, std::size_t limit, std::size_t share)
      : env_(env), pool_(pool), limit_(limit), share_(share) {}
  PoolWorkers(const PoolWorkers&) = delete;
  PoolWorkers& operator=(const PoolWorkers&) = delete;
  ~PoolWorkers() override {
    lifetime_.end();
    pool_.retire(this);
    // What goes now may end other things of its owner, but finds nothing of this any more.
    const auto never_begun = std::exchange(held_back_, {});
    const auto dropped = std::exchange(pending_, {});
  }

  Status run(UniqueFunction<void()> work, UniqueFunction<void()> done) override {
    if (pending_.size() >= limit_) return {Code::kResourceExhausted, "too many background tasks are pending"};
    // `done` stays here: it belongs to the loop, and must not be destroyed elsewhere.
    const std::uint64_t number = ++last_number_;
    pending_.emplace(number, std::move(done));
    if (pending_.size() > share_) {
      held_back_.emplace(number, std::move(work));
      return {};
    }
    if (submit(number, std::move(work))) return {};
    pending_.erase(number);
    return {Code::kResourceExhausted, "failed to start a worker thread"};
  }

  void discard(std::shared_ptr<const void> garbage) override {
    if (discards_ >= limit_) return;
    auto hold = [held = std::move(garbage)] {};
    const auto freed = [this] { --discards_; };
    if (pool_.submit(this, std::move(hold), freed, WorkerPool::Position::kFront)) ++discards_;
  }

 private:
  bool submit(std::uint64_t number, UniqueFunction<void()> work) {
    auto finished = lifetime_.guard([this, number] { finish(number); });
    return pool_.submit(this, std::move(work),
                        [&env = env_, finished]() mutable { env.post(std::move(finished)); });
  }

  void finish(std::uint64_t number) {
    if (!held_back_.empty()) {
      auto next = held_back_.extract(held_back_.begin());
      (void)submit(next.key(), std::move(next.mapped()));  // the pool has a thread by now
    }
    const auto found = pending_.find(number);
    UniqueFunction<void()> done = std::move(found->second);
    pending_.erase(found);
    if (done) done();
  }

  Env& env_;
  WorkerPool& pool_;
  const std::size_t limit_;
  const std::size_t share_;
  base::Lifetime lifetime_;
  std::atomic<std::size_t> discards_ = 0;  ///< pending; read on the loop only
  std::uint64_t last_number_ = 0;
  std::unordered_map<std::uint64_t, UniqueFunction<void()>> pending_;  ///< the `done` of each
  std::map<std::uint64_t, UniqueFunction<void()>> held_back_;          ///< the work of those beyond the share
};

/// The most threads of one owner, and of all; they are started as they are needed. The owners that may wait
/// for long take fewer than there are: neither hanging checks nor downloads hold up a log or a snapshot.
constexpr unsigned kWaitingShare = 16, kMaxWaitingThreads = 64;
constexpr unsigned kBackgroundShare = 2, kMaxBackgroundThreads = 8;

class DiscardingLog final : public LogSink {
 public:
  void write(Level, std::string_view, std::string_view) noexcept override {}
  bool wants(Level) const noexcept override { return false; }
};

/// The timer and its arming; held by the AsioTimer and by what waits in the reactor.
class Arming final : public base::LocalCounted<Arming> {
 public:
  explicit Arming(AsioLoop& loop) : loop_(loop.shared_from_this()), timer_(loop.io) {}

  void start(Duration delay, UniqueFunction<void()> fire) {
    fire_ = std::move(fire);
    const std::uint64_t number = ++number_;
    timer_.expires_after(delay);  // cancels an earlier wait
    timer_.async_wait([self = base::Ref<Arming>::share(this), number](const asio::error_code& error) {
      // The number tells an earlier arming that had expired before it was forgotten.
      if (error || self->number_ != number) return;
      UniqueFunction<void()> due = std::move(self->fire_);
      self->loop_->turn(due);
    });
  }

  void cancel() {
    ++number_;
    fire_ = nullptr;
    timer_.cancel();
  }

 private:
  const std::shared_ptr<AsioLoop> loop_;
  AsioLoop::Timer timer_;
  std::uint64_t number_ = 0;
  UniqueFunction<void()> fire_;
};

class AsioTimer final : public Timer {
 public:
  explicit AsioTimer(AsioLoop& loop) : arming_(base::Ref<Arming>::share(new Arming(loop))) {}
  AsioTimer(const AsioTimer&) = delete;
  AsioTimer& operator=(const AsioTimer&) = delete;
  ~AsioTimer() override { arming_->cancel(); }

  void start(Duration delay, UniqueFunction<void()> fire) override { arming_->start(delay, std::move(fire)); }
  void cancel() override { arming_->cancel(); }

 private:
  base::Ref<Arming> arming_;
};

}  // namespace

struct AsioEnv::Parts {
  explicit Parts(const Environment& host)
      : files(host.log), loop(std::make_shared<AsioLoop>(host.io_context)) {
    resolver.emplace(*loop);
    pool = std::make_shared<WorkerPool>(host.worker_threads);
    waiting_pool = std::make_shared<WorkerPool>(kMaxWaitingThreads, WorkerPool::Priority::kUsual);
    background_pool = std::make_shared<WorkerPool>(kMaxBackgroundThreads, WorkerPool::Priority::kBackground);
    if (host.io_context == nullptr) work.emplace(loop->io.get_executor());
  }
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;
  ~Parts() {
    pool.reset();  // the threads post to the loop
    waiting_pool.reset();
    background_pool.reset();
    resolver.reset();
    work.reset();
    loop->close();
  }

  std::shared_ptr<Clock> clock;
  std::shared_ptr<LogSink> log;
  std::unique_ptr<Random> random;
  PosixFiles files;
  const std::shared_ptr<AsioLoop> loop;
  /// Without it the loop would end for good in a moment in which nothing is under way. A host's loop is its
  /// own business.
  std::optional<asio::executor_work_guard<AsioLoop::Executor>> work;
  std::shared_ptr<WorkerPool> pool;
  std::shared_ptr<WorkerPool> waiting_pool;
  std::shared_ptr<WorkerPool> background_pool;
  std::optional<AsioResolver> resolver;
};

AsioEnv::AsioEnv(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
AsioEnv::~AsioEnv() = default;

Result<std::unique_ptr<AsioEnv>> AsioEnv::create(const Environment& host) {
  auto parts = std::make_unique<Parts>(host);
  parts->clock = host.clock ? host.clock : make_system_clock();
  parts->log = host.log ? host.log : std::make_shared<DiscardingLog>();
  if (host.seed != 0) {
    parts->random = std::make_unique<SeededRandom>(host.seed);
  } else {
    std::byte probe{};
    if (!os::fill_random({&probe, 1}))
      return posix_error("failed to get random numbers from the system", errno);
    parts->random = std::make_unique<SystemRandom>();
  }
  return std::unique_ptr<AsioEnv>(new AsioEnv(std::move(parts)));
}

std::unique_ptr<AsioEnv> AsioEnv::make_sibling() {
  auto parts = std::make_unique<Parts>(Environment{.log = parts_->log});
  parts->clock = parts_->clock;
  parts->log = parts_->log;
  parts->random = std::make_unique<SystemRandom>();
  parts->pool = parts_->pool;
  parts->waiting_pool = parts_->waiting_pool;
  parts->background_pool = parts_->background_pool;
  std::unique_ptr<AsioEnv> sibling(new AsioEnv(std::move(parts)));
  sibling->make_timer();  // opens the reactor's descriptors
  return sibling;
}

Result<std::unique_ptr<Stream>> AsioEnv::attach(DetachedSocket socket) {
  return make_asio_stream(*parts_->loop, std::move(socket.fd), socket.family, std::move(socket.remote));
}

void AsioEnv::run() { parts_->loop->io.run(); }

void AsioEnv::stop() { parts_->loop->io.stop(); }

bool AsioEnv::run_some(Duration timeout) {
  auto& io = parts_->loop->io;
  if (io.run_one_for(timeout) == 0) return false;
  io.poll();
  return true;
}

void AsioEnv::run_nested(const std::function<bool()>& is_done) {
  auto& io = parts_->loop->io;
  parts_->loop->abandon_turn();
  while (!is_done()) {
    // Asio counts what a handler has posted only when it returns, so the loop can seem out of work.
    if (io.stopped()) {
      io.get_executor().on_work_started();
      io.restart();
    }
    // Unlike run_one(), this takes over what the outer handler has posted.
    if (io.poll_one() == 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

void AsioEnv::post(UniqueFunction<void()> task) {
  asio::post(parts_->loop->io, [loop = parts_->loop, task = std::move(task)]() mutable {
    loop->turn(task);
    loop->flush_now();  // such a task has let others go first: what it sends has waited long enough
  });
}

bool AsioEnv::on_loop() const noexcept { return parts_->loop->io.get_executor().running_in_this_thread(); }
Clock& AsioEnv::clock() { return *parts_->clock; }
Random& AsioEnv::random() { return *parts_->random; }
Files& AsioEnv::files() { return parts_->files; }
LogSink& AsioEnv::log() { return *parts_->log; }

std::unique_ptr<Timer> AsioEnv::make_timer() { return std::make_unique<AsioTimer>(*parts_->loop); }

std::unique_ptr<Workers> AsioEnv::make_workers(std::size_t limit) {
  return std::make_unique<PoolWorkers>(*this, *parts_->pool, limit, limit);
}

std::unique_ptr<Workers> AsioEnv::make_waiting_workers(std::size_t limit) {
  return std::make_unique<PoolWorkers>(*this, *parts_->waiting_pool, limit, kWaitingShare);
}

std::unique_ptr<Workers> AsioEnv::make_background_workers(std::size_t limit) {
  return std::make_unique<PoolWorkers>(*this, *parts_->background_pool, limit, kBackgroundShare);
}

Result<std::unique_ptr<Listener>> AsioEnv::listen(const Endpoint& at, const ListenOptions& options) {
  return make_asio_listener(*parts_->loop, at, options);
}

void AsioEnv::connect(const Endpoint& to, Duration timeout,
                      UniqueFunction<void(Result<std::unique_ptr<Stream>>)> done) {
  asio_connect(*parts_->loop, to, timeout, std::move(done));
}

void AsioEnv::resolve(const std::string& name, UniqueFunction<void(Result<std::vector<std::string>>)> done) {
  parts_->resolver->resolve(name, std::move(done));
}

std::unique_ptr<Process> AsioEnv::spawn(ProcessOptions options,
                                        UniqueFunction<void(Result<ProcessResult>)> done) {
  return asio_spawn(*parts_->loop, std::move(options), std::move(done));
}

Result<std::unique_ptr<DatagramSocket>> AsioEnv::bind(const Endpoint& at, const ListenOptions& options) {
  return make_asio_datagram(*parts_->loop, at, options);
}

}  // namespace discovery::env
