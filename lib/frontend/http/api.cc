#include "lib/frontend/http/api.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/context.h"
#include "lib/frontend/http/path.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/request_audit.h"
#include "lib/frontend/http/request_log.h"
#include "lib/frontend/http/reservation.h"
#include "lib/net/http1/owned_request.h"

namespace discovery::http {

bool CacheNotes::note(std::string_view spelling) {
  const std::uint64_t hash = std::hash<std::string_view>{}(spelling) | 1;  // 0 is an empty slot
  std::atomic<std::uint64_t>& slot = hashes_[(hash >> 1) % kSlots];
  return slot == hash || slot.exchange(hash) == hash;
}

// --- api ---------------------------------------------------------------------------------------------------

namespace {

constexpr std::size_t kMethods = static_cast<std::size_t>(Method::kOther) + 1;

http1::HeaderBlock common_headers(const Options& options, bool default_allow) {
  http1::HeaderBlock headers;
  for (const auto& [name, value] : options.response_headers) headers.add(name, value);
  if (options.translate_addresses) headers.add("X-Consul-Translate-Addresses", "true");
  headers.add("X-Consul-Default-Acl-Policy", default_allow ? "allow" : "deny");
  headers.add("Vary", "Accept-Encoding");
  return headers;
}

std::string escape_html(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '&':
        out += "&amp;";
        break;
      case '<':
        out += "&lt;";
        break;
      case '>':
        out += "&gt;";
        break;
      case '"':
        out += "&#34;";
        break;
      case '\'':
        out += "&#39;";
        break;
      default:
        out += c;
    }
  }
  return out;
}

/// As Go's http.Redirect: with a body for those who read it, which is only done after GET.
http1::Response moved_permanently(std::string_view method, std::string_view path, std::string_view query) {
  std::string location;
  append_path_escaped(location, path);
  if (!query.empty()) location += '?';
  for (const char c : query) {
    if (static_cast<unsigned char>(c) < 0x80) {
      location += c;
    } else {
      append_query_escaped(location, {&c, 1});
    }
  }
  http1::Response response{.status = 301};
  response.headers.add("Location", location);
  if (method == "GET" || method == "HEAD") response.headers.add("Content-Type", "text/html; charset=utf-8");
  if (method == "GET") response.body = "<a href=\"" + escape_html(location) + "\">Moved Permanently</a>.\n\n";
  return response;
}

/// A client that follows the redirect would send its token to another key or endpoint.
bool leaves_its_key(std::string_view path) {
  if (!path.starts_with("/v1/kv")) return false;
  const std::vector<std::string_view> segments = base::split(path, '/');
  return std::any_of(segments.begin(), segments.end(),
                     [](std::string_view segment) { return segment == "." || segment == ".."; });
}

/// Parsing is half of a transaction's cost, so an overloaded server refuses before it.
Status shed_early(const Request& request) {
  const auto& admit = request.context.around.admit_write;
  return admit && request.path == "/v1/txn" && !request.params.has("stale") ? admit() : Status();
}

}  // namespace

bool needs_only_backend(std::string_view target) {
  return target.starts_with("/v1/kv/") || target.starts_with("/v1/health/") ||
         target.starts_with("/v1/catalog/") || target.starts_with("/v1/txn");
}

Api::Api(model::Backend& backend, model::LocalAgent& agent, env::Env& env, Options options,
         Surroundings around)
    : context_{backend, agent, env, std::move(options), std::move(around)},
      router_(routes()),
      site_(env, context_.options, context_.around.site),
      writers_(base::parse_cidrs(context_.options.allow_write_from)),
      browser_guard_(context_.options.refuse_browser_writes
                         ? std::optional<BrowserGuard>(context_.options.trusted_origins)
                         : std::nullopt) {
  context_.timings.resize(routes().size() * kMethods);
  context_.common_headers = {common_headers(context_.options, false), common_headers(context_.options, true)};
  context_.renderings = std::make_unique<Renderings>(env);
}

std::uint64_t Api::body_limit(const http1::Request& head) {
  // The endpoint looks again; this is so that too large values are not read in vain.
  const Options& options = context_.options;
  if (head.target.starts_with("/v1/kv/")) return options.kv_max_value_size;
  if (streams_body(head)) return options.max_snapshot_size;
  return head.target.starts_with("/v1/txn") ? options.max_txn_size() : options.max_body_size;
}

bool Api::streams_body(const http1::Request& head) {
  return head.method == "PUT" && split_target(head.target).path == "/v1/snapshot";
}

/// A token that does not exist is refused at once, except by two endpoints that may then wait.
bool Api::is_anonymous(http1::Request& message) {
  if (!context_.options.enforces_acls() || context_.options.acls_default_allow()) return false;
  const Target target = split_target(message.target);
  Request request(context_, message);
  (void)request.params.parse(target.query);
  std::string path;
  return acl::is_anonymous(request.own_token()) ||
         (!needs_only_backend(target.path) && append_unescaped(path, target.path, false) &&
          (!(path.starts_with("/v1/") || path.starts_with("/debug/")) ||
           path.ends_with("/connect/ca/roots") || path == "/v1/acl/token/self"));
}

void Api::handle(http1::Request& message, http1::Responder responder) {
  // OPTIONS asks about the server as a whole (RFC 9110, section 9.3.7).
  if (message.target == "*") {
    return std::move(responder).send({.status = message.method == "OPTIONS" ? 200 : 400});
  }
  const Target target = split_target(message.target);
  Request request(context_, message);
  const Params::Problem problem = request.params.parse(target.query);
  responder = log_request(request, std::move(responder));
  std::string decoded;
  request.path = target.path;
  if (target.path.find('%') != std::string_view::npos) {
    if (!append_unescaped(decoded, target.path, false)) {
      return std::move(responder).send(http1::text_response(400, "400 Bad Request"));
    }
    request.path = decoded;
  }
  if (context_.options.refuse_unprintable_paths && !is_printable(request.path)) {
    return std::move(responder).send({.status = 400});
  }
  // Names in its addresses are nobody's to clean up.
  if (site_.has(request.path)) return site_.answer(message, request.path, std::move(responder));
  const bool clean = is_clean(request.path);
  if (!clean && leaves_its_key(request.path)) {
    return std::move(responder).send(
        http1::text_response(400, R"(Invalid key: it has a "." or ".." segment)"));
  }
  std::string moved = clean ? std::string() : clean_path(request.path);
  const Router::Match match = router_.find(clean ? request.path : moved);
  if (match.add_slash) {
    if (clean) moved = request.path;
    moved += '/';
  }
  if (!moved.empty())
    return std::move(responder).send(moved_permanently(message.method, moved, target.query));
  if (match.route == nullptr) {
    const std::string_view elsewhere = site_.moved(request.path);
    if (!elsewhere.empty())
      return std::move(responder).send(moved_permanently(message.method, elsewhere, target.query));
    return answer_nowhere(request, std::move(responder));
  }

  request.tail = request.path.substr(match.route->pattern.size());
  if (context_.around.audit != nullptr)
    responder = audit_request(request, *match.route, std::move(responder));
  if (match.route->needs.stays_open && context_.options.enforces_acls() &&
      !acl::is_anonymous(request.own_token()))
    responder = while_token_valid(context_, request.token(), std::move(responder));
  const bool pretty = context_.options.pretty || request.params.has("pretty");
  Reply reply(context_, std::move(responder), pretty, accepts_gzip(request.headers.accept_encoding));
  if (problem == Params::Problem::kBadEscape) return std::move(reply).empty(500);
  if (problem == Params::Problem::kTooMany)
    return std::move(reply).over_limit(
        400, "query_parameters",
        "Too many query parameters (limit " + std::to_string(Params::kMaxParams) + ")");
  dispatch(request, *match.route, std::move(reply));
}

void Api::dispatch(Request& request, const Route& route, Reply reply) {
  if (is_blocked(context_, request.path)) return std::move(reply).text(403, kBlockedEndpoint);
  if (route.methods.bits != 0 && !route.methods.has(request.method)) {
    const bool asks = request.method == Method::kOptions;
    http1::Response response = reply.response(asks ? 200 : 405);
    response.headers.add("Allow", "OPTIONS," + std::string(route.methods.allow));
    if (!asks) set_text(response, "method " + std::string(request.message.method) + " not allowed");
    return std::move(reply).send(std::move(response));
  }
  if (const std::string_view why = refuse_write(request); !why.empty())
    return std::move(reply).text(403, std::string(why));
  if (context_.around.metrics != nullptr) reply.time_into(timing_of(route, request));
  if (const Status shed = shed_early(request); !shed.ok()) return std::move(reply).fail(shed);
  answer_if_permitted(request, route, std::move(reply));
}

namespace {

acl::Access needed_access(const Request& request, const Needs& needs) {
  return request.method == Method::kGet ? needs.reading : needs.changing;
}

/// Calls the endpoint if `who` has what the route needs.
void answer_as(const Result<model::Answer>& who, Request& request, const Route& route, Reply reply) {
  const Needs& needs = route.needs;
  const acl::Access access = needed_access(request, needs);
  if (!who.ok() &&
      (access != acl::Access::kNone || needs.valid_token || who.status().code() == Code::kCancelled))
    return std::move(reply).fail(who.status());
  const acl::IdentityPtr caller = who.ok() ? model::identity_in(*who) : nullptr;
  if (caller && access != acl::Access::kNone) {
    const std::string name = needs.of == Needs::Of::kAgent ? request.context.options.node_name : "";
    if (const Status status = caller->require(needs.resource, access, name); !status.ok())
      return std::move(reply).fail(status);
  }
  if (who.ok() && !request.own_token().empty()) request.share = acl::share_for(caller);
  route.endpoint(request, std::move(reply));
}

}  // namespace

void Api::answer_if_permitted(Request& request, const Route& route, Reply reply) {
  if (!context_.options.enforces_acls()) {
    request.share = acl::Share::kWhole;
    return route.endpoint(request, std::move(reply));
  }
  const Needs& needs = route.needs;
  const bool checks_token =
      (needs.valid_token || (needs.is_crowded != nullptr && needs.is_crowded(context_))) &&
      !acl::is_anonymous(request.own_token());
  if (needed_access(request, needs) == acl::Access::kNone && !checks_token)
    return route.endpoint(request, std::move(reply));
  model::Read read;
  read.call.token = request.token();
  Async<model::Answer> who = context_.backend.query(model::GetIdentity{}, std::move(read));
  if (who.ready()) {
    who.then(
        [&](const Result<model::Answer>& answer) { answer_as(answer, request, route, std::move(reply)); });
    return;
  }
  auto held = std::make_unique<http1::OwnedRequest>(request.message);
  who.then([this, &route, path = std::string(request.path), held = std::move(held), entry = request.audit,
            reply = std::move(reply)](const Result<model::Answer>& answer) mutable {
    Request again(context_, held->message());
    again.audit = entry;
    again.path = path;
    again.tail = again.path.substr(route.pattern.size());
    (void)again.params.parse(split_target(again.message.target).query);
    answer_as(answer, again, route, std::move(reply));
  });
}

std::string_view Api::refuse_write(const Request& request) const {
  if (writers_.empty() && !browser_guard_) return {};
  const std::string_view method = request.message.method;
  if (method == "GET" || method == "HEAD" || method == "OPTIONS") return {};
  if (request.path.starts_with("/v1/watch/")) return {};  // changes only what the caller reads
  const bool may = std::any_of(writers_.begin(), writers_.end(), [&](const base::Cidr& network) {
    return network.contains(request.message.remote_address);
  });
  if (!may && !writers_.empty()) return "Access is restricted";
  if (browser_guard_ && browser_guard_->refuses(request.message))
    return "Browser pages of this origin may not write to this agent (http_config.refuse_browser_writes)";
  return {};
}

std::uint16_t Api::timing_of(const Route& route, const Request& request) {
  const auto row = static_cast<std::size_t>(&route - routes().data());
  const std::size_t at = row * kMethods + static_cast<std::size_t>(request.method);
  metrics::Series*& series = context_.timings[at];
  if (series == nullptr) {
    std::string path(route.pattern.substr(1));
    std::replace(path.begin(), path.end(), '/', '_');
    const std::string method =
        request.method == Method::kOther ? "other" : std::string(request.message.method);
    series = context_.around.metrics->series(metrics::Kind::kSample, "api.http",
                                             {{"method", method}, {"path", std::move(path)}});
  }
  return static_cast<std::uint16_t>(at);
}

void Api::answer_nowhere(const Request& request, http1::Responder responder) const {
  http1::Response response{.status = 404};
  for (const auto& [name, value] : context_.options.response_headers) response.headers.add(name, value);
  const bool wants_ui = !context_.options.ui.enabled && request.path.starts_with(context_.options.ui.path);
  if (request.path == "/") {
    response.status = 200;
    set_text(
        response,
        "Consul Agent: UI disabled. To enable, set ui_config.enabled=true in the agent configuration and "
        "restart.");
  } else if (wants_ui) {
    set_text(response,
             "The web interface is disabled. To enable it, restart the agent with -ui or "
             "ui_config.enabled=true.\n");
  } else if (request.path.find("/v1/") != std::string_view::npos) {
    set_text(response, kNoEndpoint);
  } else {
    set_text(response,
             "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'\n");
  }
  std::move(responder).send(std::move(response));
}

}  // namespace discovery::http
