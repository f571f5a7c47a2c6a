#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/model/backend.h"

namespace discovery::model {

/// The caller in an answer to GetIdentity; null if ACLs are disabled.
acl::IdentityPtr identity_in(const Answer& answer);

/// Reports a token's identity now and whenever its permissions change, for streams and other work that
/// outlasts a request. Threads: the backend's executor.
class PermissionWatch final : private Sink {
 public:
  /// Never called inside the constructor. It may destroy the watch.
  using Changed = std::function<void(const Result<acl::IdentityPtr>&)>;

  PermissionWatch(Backend& backend, std::string token, Changed changed);
  PermissionWatch(const PermissionWatch&) = delete;
  PermissionWatch& operator=(const PermissionWatch&) = delete;

 private:
  void on_answer(const Answer& answer) override;
  void on_error(const Status& status) override;

  const Changed changed_;
  std::unique_ptr<WatchHandle> handle_;
};

}  // namespace discovery::model
