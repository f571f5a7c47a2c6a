#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include <discovery/types.h>

#include "lib/foundation/env/env.h"
#include "lib/frontend/http/options.h"
#include "lib/model/acl/share.h"
#include "lib/model/permission_watch.h"
#include "lib/net/http1/handler.h"

namespace discovery::http {

/// Answers without an end: of each, a piece is sent now and then, as fast as its client takes them.
/// Threads: the loop's. Blocks: never. Owns: the answers; the env outlives it.
class Feeds {
 public:
  /// Appends what there is to send now, perhaps nothing.
  using Fill = std::function<void(std::string& out)>;
  /// So many at once.
  static constexpr std::size_t kMaxFeeds = 64;

  Feeds(env::Env& env, model::Backend& backend, const Options& options)
      : env_(env), backend_(backend), options_(options) {}
  ~Feeds() = default;
  Feeds(const Feeds&) = delete;
  Feeds& operator=(const Feeds&) = delete;

  bool full(acl::Share share) const noexcept { return feeds_.size() >= acl::limit_for(share, kMaxFeeds); }
  /// Sends what `fill` gives, each `interval` from now on, until the client goes or the caller loses
  /// the permission agent:read; `fill` goes with it.
  /// REQUIRES: not full().
  void add(http1::ResponseStream stream, Duration interval, Fill fill, std::string token);
  /// Breaks all of them off.
  void clear() { feeds_.clear(); }

 private:
  struct Feed {
    http1::ResponseStream stream;
    Duration interval;
    Fill fill;
    std::unique_ptr<env::Timer> timer;
    bool writing = false;
    std::unique_ptr<model::PermissionWatch> permissions{};
  };
  void arm(std::uint64_t id, Feed& feed);
  void send(std::uint64_t id);

  env::Env& env_;
  model::Backend& backend_;
  const Options& options_;
  std::map<std::uint64_t, std::unique_ptr<Feed>> feeds_;
  std::uint64_t last_id_ = 0;
};

}  // namespace discovery::http
