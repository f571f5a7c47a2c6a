#include "lib/env/asio_loop.h"

#include <netdb.h>

#include <condition_variable>
#include <cstring>
#include <deque>
#include <mutex>
#include <system_error>
#include <utility>

#include <asio/ip/address.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>

namespace discovery::env {

void AsioLoop::close() {
  closed_ = true;
  // What was deferred holds sockets, which must go before the context.
  std::exchange(deferred_, {}).clear();
  std::exchange(outgoing_, {}).clear();
  own_.reset();
}

void AsioLoop::defer(base::Ref<Deferred> work) {
  deferred_.push_back(std::move(work));
  if (!in_turn_ && deferred_.size() == 1) {
    asio::post(io, [self = shared_from_this()] { self->turn([] {}); });
  }
}

void AsioLoop::flush_soon(base::Ref<Outgoing> work) {
  outgoing_.push_back(std::move(work));
  if (outgoing_.size() == kMaxOutgoing) {
    flush_now();
  } else if (!std::exchange(flush_posted_, true)) {
    asio::post(io, [self = shared_from_this()] {
      self->flush_posted_ = false;
      self->flush_now();
    });
  }
}

void AsioLoop::flush() {
  // Nothing is added meanwhile: what a flush leads to is deferred.
  flushing_.swap(outgoing_);
  for (auto& work : flushing_) work->flush();
  flushing_.clear();
}

void AsioLoop::run_deferred() {
  // What the callbacks defer in turn gets some rounds, and then lets sockets and timers have theirs.
  constexpr int kRounds = 16;
  for (int round = 0; round < kRounds && !deferred_.empty(); ++round) {
    running_.swap(deferred_);
    for (auto& work : running_) work->run_deferred();
    running_.clear();
  }
  if (!deferred_.empty()) {
    asio::post(io, [self = shared_from_this()] { self->turn([] {}); });
  }
}

// --- asio resolver -----------------------------------------------------------------------------------------

namespace {

Result<AsioResolver::Addresses> look_up(const std::string& name) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(name.c_str(), nullptr, &hints, &found);
  if (error == EAI_NONAME || error == EAI_NODATA || error == EAI_ADDRFAMILY)
    return Status(Code::kNotFound, "lookup " + name + ": no such host");
  if (error != 0) return Status(Code::kUnavailable, "lookup " + name + ": " + ::gai_strerror(error));
  AsioResolver::Addresses addresses;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (at->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), at->ai_addr, at->ai_addrlen);
    addresses.push_back(endpoint.address().to_string());
  }
  ::freeaddrinfo(found);
  return addresses;
}

}  // namespace

/// What the resolver and its thread have in common, and the thread alone when the resolver has gone.
struct AsioResolver::Shared {
  struct Question {
    std::uint64_t number;
    std::string name;
  };
  AsioResolver* owner = nullptr;  ///< the loop's; null: it has gone

  std::mutex mutex;  ///< guards all below
  std::condition_variable wanted;
  asio::io_context* io = nullptr;  ///< where answers go; null: nobody wants them any more
  std::deque<Question> questions;
  bool busy = false;
};

AsioResolver::AsioResolver(AsioLoop& loop) : loop_(loop), shared_(std::make_shared<Shared>()) {
  shared_->owner = this;
  shared_->io = &loop.io;
}

AsioResolver::~AsioResolver() {
  shared_->owner = nullptr;
  bool busy = false;
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->io = nullptr;
    busy = shared_->busy;
  }
  shared_->wanted.notify_one();
  if (thread_.joinable()) busy ? thread_.detach() : thread_.join();
}

void AsioResolver::resolve(const std::string& name, Done done) {
  asio::error_code not_an_address;
  asio::ip::make_address(name, not_an_address);
  if (!not_an_address) {
    return asio::post(loop_.io, [loop = loop_.shared_from_this(), name, done = std::move(done)]() mutable {
      loop->turn([&] { done(Addresses{name}); });
    });
  }
  const std::uint64_t number = ++last_;
  pending_.emplace(number, Pending{std::move(done), asio::make_work_guard(loop_.io.get_executor())});
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->questions.push_back({number, name});
  }
  shared_->wanted.notify_one();
  if (thread_.joinable()) return;
  try {
    thread_ = std::thread([shared = shared_] { serve(shared); });
  } catch (const std::system_error& error) {
    asio::post(loop_.io, [shared = shared_, number, what = std::string(error.what())] {
      if (shared->owner == nullptr) return;
      shared->owner->finish(number, Status(Code::kResourceExhausted, "the system gives no thread: " + what));
    });
  }
}

void AsioResolver::serve(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  while (true) {
    shared->wanted.wait(lock, [&] { return shared->io == nullptr || !shared->questions.empty(); });
    if (shared->io == nullptr) return;
    const Shared::Question question = std::move(shared->questions.front());
    shared->questions.pop_front();
    shared->busy = true;
    lock.unlock();
    Result<Addresses> result = look_up(question.name);
    lock.lock();
    shared->busy = false;
    if (shared->io == nullptr) return;
    asio::post(*shared->io, [shared, number = question.number, result = std::move(result)]() mutable {
      if (shared->owner != nullptr) shared->owner->finish(number, std::move(result));
    });
  }
}

void AsioResolver::finish(std::uint64_t number, Result<Addresses> result) {
  const auto found = pending_.find(number);
  if (found == pending_.end()) return;
  Pending pending = std::move(found->second);
  pending_.erase(found);
  loop_.turn([&] { pending.done(std::move(result)); });
}

}  // namespace discovery::env
