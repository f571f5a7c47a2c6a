#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/acl/authorizer.h"
#include "lib/model/acl/explain.h"
#include "lib/model/acl/rules.h"

namespace discovery::acl {

/// The accessor ID of the token that counts where a request names none.
inline constexpr std::string_view kAnonymous = "00000000-0000-0000-0000-000000000002";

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
