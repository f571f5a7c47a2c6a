#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/model/acl/rules.h"

namespace discovery::http {

/// The methods of an endpoint.
struct Methods {
  std::uint8_t bits = 0;     ///< 0: the endpoint looks at the method itself
  std::string_view allow{};  ///< as the header Allow lists them

  constexpr bool has(Method method) const noexcept {
    return (bits >> static_cast<unsigned>(method) & 1U) != 0;
  }
};

/// Answers a request, now or later.
using Endpoint = void(Request& request, Reply reply);

/// What a caller needs who asks something of this agent alone, where no Backend would ask him
/// (https://developer.hashicorp.com/consul/docs/security/acl/acl-rules).
struct Needs {
  /// Whose name the right is for.
  enum class Of : std::uint8_t { kNobody, kAgent };
  acl::Resource resource = acl::Resource::kAgent;
  acl::Access reading = acl::Access::kNone;   ///< kNone: nothing
  acl::Access changing = acl::Access::kNone;  ///< by any method but GET
  Of of = Of::kNobody;
  bool valid_token = false;  ///< without any permission: a token that the caller presents must exist
  /// The request stays open without a query that would end with its token, so the API ends it then.
  bool stays_open = false;
  /// Whether the open half of the endpoint's limit may not suffice. The token is then looked up for
  /// Request::share, and an invalid one is left to the endpoint.
  bool (*is_crowded)(const Context& context) = nullptr;
};

/// One row of the table of endpoints.
struct Route {
  std::string_view pattern;  ///< a path; with a slash at its end, all paths below it as well
  Methods methods;
  Endpoint* endpoint;  ///< null: known, but not available yet
  Needs needs{};
  bool redirects = true;  ///< whether the pattern without its final slash is redirected to it
};

/// Every endpoint of the API (https://developer.hashicorp.com/consul/api-docs, as of Consul 1.16).
std::span<const Route> routes();

/// Finds the route of a path, by the rules of Go's http.ServeMux: an exact match, else the longest pattern
/// with a slash at its end that the path starts with. A lookup takes a few hash probes and no memory.
/// Threads: safe, once constructed.
class Router {
 public:
  explicit Router(std::span<const Route> routes);

  /// Where a path leads.
  struct Match {
    const Route* route = nullptr;  ///< null: nowhere
    bool add_slash = false;        ///< to be redirected to the path with a slash behind it
  };
  Match find(std::string_view path) const;

 private:
  absl::flat_hash_map<std::string_view, Match> matches_;
  std::size_t longest_pattern_ = 0;
  std::size_t deepest_pattern_ = 0;  ///< in slashes
};

}  // namespace discovery::http
