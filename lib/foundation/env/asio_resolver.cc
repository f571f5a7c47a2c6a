#include "lib/foundation/env/asio_resolver.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <bitset>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <mutex>
#include <system_error>
#include <utility>

#include <asio/ip/address.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>

#include "lib/foundation/base/signal_mask.h"

namespace discovery::env {

Result<AsioResolver::Addresses> AsioResolver::system_lookup(const std::string& name) {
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

/// State that detached threads keep alive after the resolver is destroyed.
struct AsioResolver::Shared {
  Lookup lookup;
  std::function<void(const std::string&, const Result<Addresses>&)> finish;  ///< called on the loop

  std::mutex mutex;  ///< guards all below
  std::condition_variable wanted;
  asio::io_context* io = nullptr;  ///< null once the resolver is destroyed
  std::deque<std::string> queue;
  std::bitset<kMaxLookups> busy;  ///< by thread
};

AsioResolver::AsioResolver(AsioLoop& loop, Lookup lookup) : loop_(loop), shared_(std::make_shared<Shared>()) {
  shared_->lookup = std::move(lookup);
  shared_->finish = lifetime_.guard(std::bind_front(&AsioResolver::finish, this));
  shared_->io = &loop.io;
}

AsioResolver::~AsioResolver() {
  std::bitset<kMaxLookups> busy;
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->io = nullptr;
    busy = shared_->busy;
  }
  shared_->wanted.notify_all();
  for (std::size_t i = 0; i < threads_.size(); ++i) busy[i] ? threads_[i].detach() : threads_[i].join();
}

void AsioResolver::resolve(const std::string& name, Done done) {
  asio::error_code not_an_address;
  asio::ip::make_address(name, not_an_address);
  if (!not_an_address) {
    return asio::post(loop_.io, [loop = loop_.shared_from_this(), name, done = std::move(done)]() mutable {
      loop->turn([&] { done(Addresses{name}); });
    });
  }
  std::vector<Pending>& callers = pending_[name];
  callers.push_back({std::move(done), asio::make_work_guard(loop_.io.get_executor())});
  if (callers.size() > 1) return;
  try {
    const base::SignalsBlocked blocked;
    if (threads_.size() < std::min(pending_.size(), kMaxLookups))
      threads_.emplace_back(serve, shared_, threads_.size());
  } catch (const std::system_error& error) {
    if (threads_.empty()) {
      const Status why(Code::kResourceExhausted, std::string("failed to start a thread: ") + error.what());
      return asio::post(loop_.io, [shared = shared_, name, why] { shared->finish(name, why); });
    }
  }
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->queue.push_back(name);
  }
  shared_->wanted.notify_one();
}

void AsioResolver::serve(const std::shared_ptr<Shared>& shared, std::size_t thread) {
  std::unique_lock lock(shared->mutex);
  while (true) {
    shared->wanted.wait(lock, [&] { return shared->io == nullptr || !shared->queue.empty(); });
    if (shared->io == nullptr) return;
    const std::string name = std::move(shared->queue.front());
    shared->queue.pop_front();
    shared->busy[thread] = true;
    lock.unlock();
    Result<Addresses> result = shared->lookup(name);
    lock.lock();
    shared->busy[thread] = false;
    if (shared->io == nullptr) return;
    asio::post(*shared->io, [shared, name, result = std::move(result)] { shared->finish(name, result); });
  }
}

void AsioResolver::finish(const std::string& name, const Result<Addresses>& result) {
  const auto callers = pending_.extract(name);
  if (callers.empty()) return;
  const std::shared_ptr<AsioLoop> loop = loop_.shared_from_this();  // a callback may destroy this
  for (Pending& caller : callers.mapped()) loop->turn([&] { caller.done(result); });
}

}  // namespace discovery::env
