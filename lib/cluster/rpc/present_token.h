#pragma once

#include <functional>
#include <string>

#include "lib/foundation/env/env.h"

namespace discovery::rpc {

/// Port::present_token(), for the services behind the port. Null: all callers rank alike.
using PresentToken = std::function<bool(const env::Endpoint& from, const std::string& token)>;

}  // namespace discovery::rpc
