#pragma once

/// \file
/// The methods of Consul's public gRPC services that only servers have. Threads: the loop's.

#include <span>
#include <string>
#include <string_view>

#include "lib/model/agent/server_view.h"

namespace discovery::dataplane {

struct Context {
  model::Backend& backend;  ///< behind the rate limits
  model::ServerView server;
  std::string datacenter;
};

struct Request {
  std::string_view path;
  std::string message;
  std::string token;
  acl::IdentityPtr caller{};  ///< null: ACLs are disabled, or the token is unchecked
};

struct Method {
  /// What is checked before evaluate(). The backend checks the token of a write.
  enum class Token : std::uint8_t { kUnchecked, kValid, kNotAnonymous };
  std::string_view path;
  Token token;
  bool streams;  ///< it is evaluated periodically, and each new result is sent
  /// Returns the response. An error's code is the gRPC status of the same name.
  Async<std::string> (*evaluate)(const Context& context, const Request& request);
};

std::span<const Method> server_methods();

}  // namespace discovery::dataplane
