#include "lib/frontend/http/request.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "lib/audit/entry.h"
#include "lib/foundation/base/strings.h"

namespace discovery::http {
namespace {

/// One pass over the headers; the lengths of their names tell almost all of them apart.
Request::Headers known_headers(std::span<const http1::Header> headers) {
  Request::Headers known;
  const auto take = [](std::string_view& slot, const http1::Header& header, std::string_view name) {
    if (slot.empty() && base::equal_ignoring_case(header.name, name)) slot = header.value;
  };
  for (const http1::Header& header : headers) {
    switch (header.name.size()) {
      case 6:
        take(known.accept, header, "Accept");
        break;
      case 13:
        take(known.authorization, header, "Authorization");
        take(known.cache_control, header, "Cache-Control");
        break;
      case 14:
        take(known.token, header, "X-Consul-Token");
        break;
      case 15:
        take(known.accept_encoding, header, "Accept-Encoding");
        break;
      case 18:
        take(known.name_space, header, "X-Consul-Namespace");
        take(known.partition, header, "X-Consul-Partition");
        break;
      default:
        break;
    }
  }
  return known;
}

/// The token of `Bearer <token>`; what follows it is not looked at.
std::string_view bearer_token(std::string_view authorization) {
  const std::size_t space = authorization.find(' ');
  if (space == std::string_view::npos) return {};
  if (!base::equal_ignoring_case(authorization.substr(0, space), "bearer")) return {};
  const std::string_view rest = base::trim(authorization.substr(space + 1));
  return base::trim(rest.substr(0, rest.find(' ')));
}

}  // namespace

Method parse_method(std::string_view name) noexcept {
  if (name == "GET") return Method::kGet;
  if (name == "PUT") return Method::kPut;
  if (name == "POST") return Method::kPost;
  if (name == "DELETE") return Method::kDelete;
  if (name == "OPTIONS") return Method::kOptions;
  return Method::kOther;
}

Request::Request(Context& for_context, http1::Request& for_message)
    : context(for_context),
      message(for_message),
      method(parse_method(for_message.method)),
      headers(known_headers(for_message.headers)) {}

std::string_view Request::own_token() const {
  if (const std::string_view token = params.get("token"); !token.empty()) return token;
  return headers.token.empty() ? bearer_token(headers.authorization) : headers.token;
}

std::string default_token(const Context& context) {
  if (!context.options.acl_enabled) return {};
  if (context.around.default_token != nullptr) return *context.around.default_token;
  const model::AgentControl* control = context.around.control;
  return control != nullptr ? control->default_token() : std::string();
}

bool is_blocked(const Context& context, std::string_view path) {
  const std::vector<std::string>& blocked = context.options.block_endpoints;
  return std::any_of(blocked.begin(), blocked.end(),
                     [path](const std::string& prefix) { return path.starts_with(prefix); });
}

std::string Request::token() const {
  const std::string_view token = own_token();
  return token.empty() ? default_token(context) : std::string(token);
}

Call Request::call() const {
  const std::string_view spelled_out = params.get("datacenter");
  return {.token = token(), .datacenter = std::string(spelled_out.empty() ? params.get("dc") : spelled_out)};
}

Async<model::Outcome> Request::apply(model::Command&& command, Call caller) const {
  if (!audit) return context.backend.apply(std::move(command), std::move(caller));
  audit->describe(model::activity_of(command));
  return audit::recorded(audit, context.backend.apply(std::move(command), std::move(caller)));
}

void Request::note_read(const model::Query& query) const {
  if (!audit) return;
  if (std::optional<model::Activity> read = model::secret_read_of(query)) audit->describe(*std::move(read));
}

void Request::note_target(std::string_view target) const {
  if (audit) audit->activity().target = target;
}

}  // namespace discovery::http
