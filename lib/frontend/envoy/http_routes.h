#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "lib/frontend/envoy/context.h"
#include "lib/frontend/envoy/jwt.h"
#include "lib/frontend/envoy/routes.h"

namespace discovery::envoy {

/// Merges the http-route entries on one port of an API gateway into virtual hosts.
class HttpRouteTable {
 public:
  explicit HttpRouteTable(Context& context);

  /// Adds the rules of a route that is bound to `listener`.
  void add(const Part& listener, const Part& route);
  /// Absent if there are none.
  Json virtual_hosts(std::int64_t port);
  /// The list of HTTP filters that the routes need.
  Json filters();

 private:
  struct Rule {
    /// Path length, then the numbers of headers and parameters, an exact path and a method. Highest first.
    std::tuple<std::size_t, std::size_t, std::size_t, bool, bool> precedence;
    Json route;
  };
  struct Host {
    std::string name;
    std::vector<Rule> rules;
  };

  void add_rule(std::vector<Rule>& rules, const Part& listener, const Part& rule, const std::string& name);
  Json rule_fields(const Part& listener, const Part& rule, const std::string& where);
  Json action(const std::vector<Part>& services);
  Json authorization(const Part& listener, const Part& requirement);

  Context& context_;
  const std::map<std::string_view, const proxycfg::Upstream*> upstreams_;
  JwtVerifier jwt_;
  bool authorizes_ = false;
  std::map<std::string, Host> hosts_;
};

}  // namespace discovery::envoy
