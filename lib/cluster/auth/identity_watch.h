#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::auth {

/// Resolves a token again whenever its identity is revoked, and reports if the result differs.
/// Threads: the loop's. Blocks: never.
class IdentityWatch final : public model::WatchHandle {
 public:
  using Identify = std::function<Async<acl::IdentityPtr>()>;
  /// Never called inside a constructor. It may destroy the watch.
  using Changed = std::function<void(const Result<acl::IdentityPtr>&)>;

  /// Interval for resolving a token after a failure.
  static constexpr Duration kRetryInterval = std::chrono::seconds(2);

  /// Reports the first result too.
  IdentityWatch(env::Env& env, Identify identify, Changed changed);
  /// Reports only what differs from `known`.
  IdentityWatch(env::Env& env, Identify identify, Changed changed, acl::IdentityPtr known);
  IdentityWatch(const IdentityWatch&) = delete;
  IdentityWatch& operator=(const IdentityWatch&) = delete;

  /// Implements Backend::watch() for GetIdentity.
  static std::unique_ptr<model::WatchHandle> for_sink(env::Env& env, Identify identify, model::Sink& sink);

 private:
  void resolve();
  void follow(const Result<acl::IdentityPtr>& who);

  env::Env& env_;
  const Identify identify_;
  const Changed changed_;
  std::optional<Result<acl::IdentityPtr>> last_;
  std::unique_ptr<env::Timer> retry_;
  std::optional<std::stop_callback<std::function<void()>>> on_revoked_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::auth
