#pragma once

#include <memory>

#include "lib/agent/diagnosis/self_check.h"
#include "lib/agent/local/config.h"
#include "lib/model/acl/authorizer.h"

namespace discovery::node {

/// The permissions of callers that bring no token. Null while unknown; the default policy is assumed then.
struct ImplicitRights {
  std::shared_ptr<const acl::Authorizer> anonymous{}, default_token{}, dns{};
};

/// What an agent with this configuration offers to the network, and how that is protected. Pure.
diagnosis::Exposure exposure_of(const agent::Config& config, bool has_gossip_key,
                                const ImplicitRights& rights = {});

}  // namespace discovery::node
