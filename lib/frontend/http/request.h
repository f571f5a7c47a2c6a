#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <discovery/types.h>

#include "lib/frontend/http/context.h"
#include "lib/frontend/http/params.h"
#include "lib/model/acl/share.h"
#include "lib/net/http1/message.h"

namespace discovery::audit {
class Entry;
}  // namespace discovery::audit

namespace discovery::http {

struct WatchedRead;

/// The methods that an endpoint can have.
enum class Method : std::uint8_t { kGet, kPut, kPost, kDelete, kOptions, kOther };

/// The method of that name; they compare with their case.
Method parse_method(std::string_view name) noexcept;

/// A request on its way to an endpoint: taken apart, decoded, matched with a route. All views end with the
/// call that it was handed in by. Threads: not shared.
struct Request {
  /// The headers that the API knows; empty where they are missing.
  struct Headers {
    std::string_view token;          ///< X-Consul-Token
    std::string_view authorization;  ///< Authorization
    std::string_view name_space;     ///< X-Consul-Namespace
    std::string_view partition;      ///< X-Consul-Partition
    std::string_view cache_control;
    std::string_view accept_encoding;
    std::string_view accept;
  };

  Request(Context& for_context, http1::Request& for_message);

  Context& context;
  http1::Request& message;  ///< the body may be taken
  const Method method;
  const Headers headers;
  std::string_view path{};  ///< decoded
  std::string_view tail{};  ///< what of the path follows the route's prefix: a key, a name
  Params params{};
  /// Set if the request describes a watch of a stream: show() then fills this in instead of reading.
  WatchedRead* watched = nullptr;
  std::shared_ptr<audit::Entry> audit{};  ///< null: there is no audit log
  /// Whole without ACLs, or if the route's Needs had the caller's own token looked up and it is valid.
  acl::Share share = acl::Share::kOpenHalf;

  /// The token: the first of `?token`, X-Consul-Token, `Authorization: Bearer` and the agent's default one
  /// that is there.
  std::string token() const;
  /// The same without the agent's default token.
  std::string_view own_token() const;
  /// Who asks, and with `?datacenter` or `?dc` where.
  Call call() const;

  /// Backend::apply(), recorded in the audit log by the command's declaration.
  Async<model::Outcome> apply(model::Command&& command, Call caller) const;
  /// Tells the audit log of a query before it runs. It is recorded if it reads secrets.
  void note_read(const model::Query& query) const;
  /// Tells the audit log of a target that is not in the URL.
  void note_target(std::string_view target) const;
};

/// The token of requests that name none.
std::string default_token(const Context& context);

/// Whether http_config.block_endpoints covers a decoded path. The response is then 403 with kBlockedEndpoint.
bool is_blocked(const Context& context, std::string_view path);
inline constexpr const char* kBlockedEndpoint = "Endpoint is blocked by agent configuration";

}  // namespace discovery::http
