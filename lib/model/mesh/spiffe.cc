#include "lib/model/mesh/spiffe.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"

namespace discovery::model {
namespace {

constexpr std::string_view kScheme = "spiffe://";

bool is_control(char c) {
  constexpr char kDelete = 0x7f;
  return static_cast<unsigned char>(c) < ' ' || c == kDelete;
}

/// Whether each "%" begins an escape.
bool is_escaped_well(std::string_view text) {
  const auto is_hex = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
  };
  for (std::size_t at = text.find('%'); at != std::string_view::npos; at = text.find('%', at + 1)) {
    if (at + 2 >= text.size() || !is_hex(text[at + 1]) || !is_hex(text[at + 2])) return false;
  }
  return true;
}

}  // namespace

std::optional<SpiffeId> parse_spiffe_id(std::string_view uri) {
  using Kind = SpiffeId::Kind;
  if (std::any_of(uri.begin(), uri.end(), is_control) || uri.size() < kScheme.size() ||
      !base::equal_ignoring_case(uri.substr(0, kScheme.size()), kScheme))
    return std::nullopt;
  uri.remove_prefix(kScheme.size());
  uri = uri.substr(0, uri.find_first_of("?#"));
  if (!is_escaped_well(uri)) return std::nullopt;
  SpiffeId id;
  const std::size_t slash = std::min(uri.find('/'), uri.size());
  id.trust_domain = uri.substr(0, slash);
  if (slash == uri.size()) {
    const std::size_t dot = id.trust_domain.find('.');
    if (dot == 0 || dot == std::string::npos) return std::nullopt;
    id.kind = Kind::kAuthority;
    return id;
  }
  std::vector<std::string_view> parts = base::split(uri.substr(slash + 1), '/');
  if (std::any_of(parts.begin(), parts.end(), [](std::string_view part) { return part.empty(); }))
    return std::nullopt;
  if (parts.size() > 2 && parts[0] == "ap") {
    id.partition = base::percent_decode(parts[1]);
    parts.erase(parts.begin(), parts.begin() + 2);
  }
  // Fixed words; where there is none, a value follows.
  const auto is = [&](std::initializer_list<std::string_view> words) {
    return parts.size() == words.size() && std::equal(words.begin(), words.end(), parts.begin(),
                                                      [](std::string_view word, std::string_view part) {
                                                        return word.empty() || word == part;
                                                      });
  };
  const auto value = [&](std::size_t at) { return base::percent_decode(parts[at]); };
  if (is({"ns", "", "dc", "", "svc", ""})) {
    id.kind = Kind::kService;
    id.name_space = value(1);
    id.datacenter = value(3);
    id.name = value(5);
  } else if (is({"agent", "client", "dc", "", "id", ""})) {
    id.kind = Kind::kAgent;
    id.datacenter = value(3);
    id.name = value(5);
  } else if (is({"agent", "server", "dc", ""})) {
    id.kind = Kind::kServer;
    id.datacenter = value(3);
  } else if (is({"gateway", "mesh", "dc", ""})) {
    id.kind = Kind::kMeshGateway;
    id.datacenter = value(3);
  } else {
    return std::nullopt;
  }
  return id;
}

std::string service_uri(std::string_view trust_domain, std::string_view datacenter,
                        std::string_view service) {
  constexpr std::string_view kPlain = "$&+,/:;=@";
  return std::string(kScheme) + std::string(trust_domain) + "/ns/default/dc/" +
         base::percent_encode(datacenter, kPlain) + "/svc/" + base::percent_encode(service, kPlain);
}

std::string canonical_uri(const SpiffeId& id) {
  using Kind = SpiffeId::Kind;
  const std::string domain = base::to_lower(id.trust_domain);
  const auto part = [](std::string_view text) { return base::percent_encode(text, "$&+,:;=@"); };
  std::string root = std::string(kScheme) + domain;
  switch (id.kind) {
    case Kind::kService:
      return service_uri(domain, id.datacenter, id.name);
    case Kind::kAgent:
      return root + "/agent/client/dc/" + part(id.datacenter) + "/id/" + part(id.name);
    case Kind::kServer:
      return server_uri(domain, id.datacenter);
    case Kind::kMeshGateway:
      return root + "/gateway/mesh/dc/" + part(id.datacenter);
    case Kind::kAuthority:
      break;
  }
  return root;
}

std::string server_uri(std::string_view trust_domain, std::string_view datacenter) {
  return "spiffe://" + std::string(trust_domain) + "/agent/server/dc/" + std::string(datacenter);
}

std::string peering_server_name(std::string_view trust_domain, std::string_view datacenter) {
  return "server." + std::string(datacenter) + ".peering." + std::string(trust_domain);
}

}  // namespace discovery::model
