#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <asio/executor_work_guard.hpp>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/asio_loop.h"

namespace discovery::env {

/// Implements Env::resolve(). The system's resolver blocks for many seconds if a name server is silent, so
/// different names are looked up on separate threads, and concurrent requests for one name share a lookup.
/// Threads: the loop's.
class AsioResolver {
 public:
  using Addresses = std::vector<std::string>;
  using Done = UniqueFunction<void(Result<Addresses>)>;
  using Lookup = std::function<Result<Addresses>(const std::string&)>;

  /// Threads are started on demand up to this number; further names wait in a queue.
  static constexpr std::size_t kMaxLookups = 64;

  /// Calls getaddrinfo(3). Blocks. kNotFound, kUnavailable.
  static Result<Addresses> system_lookup(const std::string& name);

  /// `lookup` is called concurrently, and may still be running after the resolver is destroyed.
  explicit AsioResolver(AsioLoop& loop, Lookup lookup = system_lookup);
  /// Drops pending callbacks and detaches the threads that are inside a lookup. Blocks: never.
  ~AsioResolver();
  AsioResolver(const AsioResolver&) = delete;
  AsioResolver& operator=(const AsioResolver&) = delete;

  void resolve(const std::string& name, Done done);

 private:
  struct Shared;
  struct Pending {
    Done done;
    asio::executor_work_guard<AsioLoop::Executor> work;  ///< keeps the loop running
  };
  static void serve(const std::shared_ptr<Shared>& shared, std::size_t thread);
  void finish(const std::string& name, const Result<Addresses>& result);

  AsioLoop& loop_;
  const std::shared_ptr<Shared> shared_;
  std::map<std::string, std::vector<Pending>> pending_;
  std::vector<std::thread> threads_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::env
