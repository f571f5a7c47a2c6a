#include "lib/frontend/envoy/principals.h"

#include <algorithm>
#include <cstddef>
#include <set>

#include "lib/frontend/envoy/matchers.h"
#include "lib/frontend/envoy/permissions.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::envoy {
namespace {

Json both_principals(const Json& a, const Json& b) { return {{"and_ids", {{"ids", Json::list({a, b})}}}}; }

Json certificate_name(std::string_view kind, std::string_view value) {
  return {{"authenticated", {{"principal_name", string_matcher(kind, value)}}}};
}

std::string uri_prefix(std::string_view trust_domain) { return concat({"spiffe://", trust_domain, "/"}); }

std::string service_pattern(std::string_view service) {
  if (service == "*") return "ns/default/dc/[^/]+/svc/[^/]+";
  const std::string uri = model::service_uri("", "", service);
  constexpr std::string_view kBeforeName = "/svc/";
  const std::string name =
      escape_regex(std::string_view(uri).substr(uri.find(kBeforeName) + kBeforeName.size()));
  return concat({"ns/default/dc/[^/]+/svc/(?i:", name, ")"});
}

/// Only the first URI of the first element counts, because that is the one that the gateway verified. The
/// fields before it are parsed, since the peer chooses the subject.
Json forwarded_name(std::string_view pattern) {
  constexpr std::string_view kBefore =
      R"re(^((By|Hash|Cert|Chain|Subject)=("([^"\\]|\\.)*"|[^";,]*);)*URI="?)re";
  return {{"header",
           named_matcher("x-forwarded-client-cert", "regex", concat({kBefore, pattern, "\"?([;,].*)?$"}))}};
}

}  // namespace

Json any_principal(const Json& principals) {
  return when(!principals.absent(), {{"or_ids", {{"ids", principals}}}});
}

Json principal_except(const Json& principal, const Json& exceptions) {
  return exceptions.absent() ? principal
                             : both_principals(principal, {{"not_id", any_principal(exceptions)}});
}

/// A wildcard admits only services, but shuts out every certificate of its cluster, such as an agent's.
Json Principals::source(std::string_view peer, std::string_view service) const {
  const bool everyone = service == "*" && context_.config.default_allow;
  if (peer.empty()) {
    if (everyone) return principal_except(always(), all_peers());
    return certificate_name("regex", concat({"^", escape_regex(uri_prefix(context_.trust_domain)),
                                             service_pattern(service), "$"}));
  }
  const auto found =
      std::find_if(peers_.begin(), peers_.end(), [&](const auto& one) { return one.name == peer; });
  if (found == peers_.end()) return {};
  const std::string partition = found->partition.empty() ? "" : "ap/" + escape_regex(found->partition) + "/";
  return of_peer(uri_prefix(found->trust_domain), everyone ? "" : partition + service_pattern(service));
}

/// An empty pattern matches any path.
Json Principals::of_peer(const std::string& domain_prefix, const std::string& path_pattern) const {
  const std::string pattern = escape_regex(domain_prefix) + (path_pattern.empty() ? ".*" : path_pattern);
  Json direct = path_pattern.empty() ? certificate_name("prefix", domain_prefix)
                                     : certificate_name("regex", concat({"^", pattern, "$"}));
  if (!http_) return direct;
  // A request that bypasses the gateway and its routes can be denied by an intention, but not allowed.
  return any_principal(Json::list({when(context_.config.default_allow, direct),
                                   both_principals(mesh_gateway(), forwarded_name(pattern))}));
}

Json Principals::mesh_gateway() const {
  return certificate_name("prefix", uri_prefix(context_.trust_domain) + "gateway/mesh/dc/");
}

Json Principals::all_peers() const {
  Json list;
  for (const proxycfg::PeerTrust& peer : peers_) list.push(of_peer(uri_prefix(peer.trust_domain), ""));
  return list;
}

Json Principals::unattributed() const { return principal_except(mesh_gateway(), all_peers()); }

Json Principals::ambiguous() const {
  std::set<std::string_view> domains{context_.trust_domain};
  for (const proxycfg::PeerTrust& peer : peers_) domains.insert(peer.trust_domain);
  // The positions of two domains differ in some bit, so a rule per bit covers all pairs.
  Json list;
  for (std::size_t bit = 1; bit < domains.size(); bit <<= 1) {
    Json clear, set;
    std::size_t position = 0;
    for (const std::string_view domain : domains)
      ((position++ & bit) == 0 ? clear : set).push(certificate_name("prefix", uri_prefix(domain)));
    list.push(both_principals(any_principal(clear), any_principal(set)));
  }
  return list;
}

}  // namespace discovery::envoy
