#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/acl/authorizer.h"
#include "lib/model/acl/explain.h"
#include "lib/model/acl/rules.h"

namespace discovery::acl {

/// The accessor ID of the token that counts where a request names none.
inline constexpr std::string_view kAnonymous = "00000000-0000-0000-0000-000000000002";

/// The accessor of the identity that `acl.down_policy` substitutes for a token that cannot be resolved.
inline constexpr std::string_view kDownPolicyAccessor = "primary-dc-down";

/// Whether a secret stands for the anonymous token.
bool is_anonymous(std::string_view secret);

/// Whether an error is a decision about the caller's token, as opposed to an outage.
bool is_denial(const Status& failure);

/// Is told of each right that somebody makes use of. Threads: safe.
class Witness {
 public:
  virtual ~Witness() = default;
  virtual void note(Use use) = 0;
};

/// Somebody who asks, and what he may do. Threads: a value.
struct Identity {
  std::string accessor{kAnonymous};  ///< of his token
  std::shared_ptr<const Authorizer> rights;
  /// One number for all who may do the same: they may be shown the same answer. Never 0.
  std::uint64_t visibility = 0;
  std::shared_ptr<Witness> witness{};  ///< null: nobody wants to know
  /// Requested as soon as the token must be resolved again: it has changed or expired, or its cache entry
  /// has. Whatever is kept on behalf of this identity ends with it.
  std::stop_token revoked{};
  std::chrono::nanoseconds expires{};  ///< of the token, since the Unix epoch; 0: never
  /// At a client agent, which polls: changes with the token's records, even if its permissions are as before.
  std::uint64_t version = 0;

  bool allows(Resource resource, Access wanted, std::string_view name = {}) const {
    const bool allowed = rights->allows(resource, wanted, name);
    if (allowed && witness) note(resource, wanted, name);
    return allowed;
  }
  bool allows_keys_below(Access wanted, std::string_view prefix) const;
  /// kPermissionDenied, with Consul's text, if he may not.
  Status require(Resource resource, Access wanted, std::string_view name = {}) const {
    return allows(resource, wanted, name) ? Status() : denied(resource, wanted, name);
  }
  Status denied(Resource resource, Access wanted, std::string_view name = {}) const;

 private:
  void note(Resource resource, Access used, std::string_view name) const;
};
using IdentityPtr = std::shared_ptr<const Identity>;

/// kPermissionDenied where nothing more is said.
Status permission_denied();

}  // namespace discovery::acl
