#include "lib/cluster/ca/certificates.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdio>
#include <optional>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::mesh {
namespace {

using namespace std::chrono_literals;

/// Names of certificates are kept short: of an id they have its beginning.
constexpr std::size_t kNamePart = 8;
/// Certificates are valid from a little before they were made, for those whose clocks are slow.
constexpr auto kClockDrift = 1min;

std::string with_newline(std::string pem) {
  if (!pem.ends_with('\n')) pem += '\n';
  return pem;
}

Result<std::string> self_signed(const RootPlan& plan, const std::string& private_key) {
  tls::RootSubject subject;
  subject.common_name = "pri-" + plan.unique.substr(0, kNamePart) + ".consul.ca." +
                        plan.cluster_id.substr(0, kNamePart) + ".consul";
  subject.uri = "spiffe://" + plan.cluster_id + ".consul";
  subject.serial_number = plan.serial_number;
  subject.not_before = std::chrono::floor<std::chrono::seconds>(plan.now);
  subject.not_after = subject.not_before + std::chrono::floor<std::chrono::seconds>(plan.rules.root_ttl);
  return tls::make_root_certificate(subject, private_key);
}

/// Quotes the text, as Consul does, only if it is too short to be a damaged key.
Status no_key(const std::string& text) {
  constexpr std::size_t kLongestQuoted = 16;
  return invalid_argument("error generating CA: error parsing private key" +
                          (text.size() > kLongestQuoted
                               ? ": it cannot be read"
                               : " " + base::go_quote(text) + ": no PEM-encoded data found"));
}

Status wrong_place(std::string_view what, const std::string& theirs, const std::string& ours) {
  return invalid_argument("SPIFFE ID in CSR from a different " + std::string(what) + ": " + theirs +
                          ", we are " + ours);
}

/// Whether it is for this authority to sign for them.
/// Whether somebody may speak for whom he names.
Status permit(const acl::Identity& caller, const model::SpiffeId& id) {
  using Kind = model::SpiffeId::Kind;
  switch (id.kind) {
    case Kind::kService:
      return caller.require(acl::Resource::kService, acl::Access::kWrite, id.name);
    case Kind::kAgent:
      return caller.require(acl::Resource::kNode, acl::Access::kWrite, id.name);
    case Kind::kMeshGateway:
      return caller.require(acl::Resource::kMesh, acl::Access::kWrite);
    default:
      return caller.require(acl::Resource::kAcl, acl::Access::kWrite);
  }
}

Status check_names(const LeafOrder& order, tls::RequestedNames& names) {
  using Kind = model::SpiffeId::Kind;
  if (names.uris.size() != 1)
    return invalid_argument("CSR SAN contains an invalid number of URIs: " +
                            std::to_string(names.uris.size()));
  if (!names.emails.empty()) return invalid_argument("CSR SAN does not allow specifying email addresses");
  // Envoy also matches intentions against DNS names, so one must not be able to pass for a SPIFFE ID.
  for (const std::string& name : names.dns) {
    if (name.find('/') != std::string::npos) return invalid_argument("CSR SAN contains an invalid DNS name");
  }
  const std::optional<model::SpiffeId> id = model::parse_spiffe_id(names.uris[0]);
  if (!id) return invalid_argument("SPIFFE ID is not in the expected format: " + names.uris[0]);
  if (id->kind == Kind::kAuthority)
    return invalid_argument("SPIFFE ID in CSR must be a service, mesh-gateway, or agent ID");
  if (order.caller) {
    if (Status status = permit(*order.caller, *id); !status.ok()) return status;
  }
  // Proxies match the text of the URI, so another spelling would escape the intentions for it.
  if (const std::string canonical = model::canonical_uri(*id); canonical != names.uris[0])
    return invalid_argument("SPIFFE ID in CSR is not canonical: " + names.uris[0] + ", expected " +
                            canonical);
  if (id->kind == Kind::kAgent) {
    // An agent may ask before it knows whose mesh it is in.
    names.uris[0].replace(names.uris[0].find("://") + 3, id->trust_domain.size(), order.trust_domain);
    return {};
  }
  if (id->datacenter != order.datacenter) return wrong_place("datacenter", id->datacenter, order.datacenter);
  if (!base::equal_ignoring_case(id->trust_domain, order.trust_domain))
    return wrong_place("trust domain", id->trust_domain, order.trust_domain);
  return {};
}

}  // namespace

std::string format_time(std::chrono::sys_seconds time) {
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(time - day);
  std::array<char, 32> text{};
  const int size =
      std::snprintf(text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02dZ", static_cast<int>(date.year()),
                    static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                    static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
                    static_cast<int>(clock.seconds().count()));
  return {text.data(), static_cast<std::size_t>(size)};
}

Result<model::CaRoot> describe_root(std::string certificate, const std::string& cluster_id) {
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(certificate);
  if (!facts.ok()) return facts.status();
  if (!facts->authority) return invalid_argument("the root certificate is not allowed to sign certificates");
  model::CaRoot root;
  root.id = facts->fingerprint;
  root.name = "Consul CA Primary Cert";
  // Of a longer serial number, Consul shows the low 64 bits.
  for (const std::string_view byte : base::split(facts->serial_number, ':')) {
    std::uint8_t value = 0;
    std::from_chars(byte.data(), byte.data() + byte.size(), value, 16);
    root.serial_number = root.serial_number << 8U | value;
  }
  root.signing_key_id = facts->key_id;
  root.external_trust_domain = cluster_id;
  root.not_before = format_time(facts->not_before);
  root.not_after = format_time(facts->not_after);
  root.root_cert = with_newline(std::move(certificate));
  root.private_key_type = facts->key_type;
  root.private_key_bits = facts->key_bits;
  return root;
}

Result<MadeRoot> make_root(const RootPlan& plan) {
  MadeRoot made;
  made.key.id = plan.rules.key_id();
  made.key.private_key = plan.rules.private_key;
  if (made.key.private_key.empty()) {
    auto key = tls::make_private_key(plan.rules.private_key_type, plan.rules.private_key_bits);
    if (!key.ok()) return key.status();
    made.key.private_key = *std::move(key);
  }
  made.key.root_cert = plan.rules.root_cert;
  if (made.key.root_cert.empty()) {
    auto certificate = self_signed(plan, made.key.private_key);
    if (certificate.status().code() == Code::kInvalidArgument) return no_key(made.key.private_key);
    if (!certificate.ok()) return certificate.status();
    made.key.root_cert = *std::move(certificate);
  } else if (Status match = tls::check_key_pair(made.key.root_cert, made.key.private_key); !match.ok()) {
    return match;
  }
  Result<model::CaRoot> root = describe_root(made.key.root_cert, plan.cluster_id);
  if (!root.ok()) return root.status();
  made.root = *std::move(root);
  return made;
}

Status cross_sign(MadeRoot& made, const MadeRoot& old, std::uint64_t serial_number, Moment now) {
  constexpr auto kWeek = 24h * 7;
  const auto from = std::chrono::floor<std::chrono::seconds>(now - kClockDrift);
  auto certificate = tls::cross_sign(made.key.root_cert, {old.key.root_cert, old.key.private_key},
                                     {serial_number, from, from + kWeek});
  if (!certificate.ok()) return certificate.status();
  auto& between = made.root.intermediate_certs;
  between.insert(between.begin(), *std::move(certificate));
  return {};
}

Result<std::string> sign_leaf(LeafOrder& order) {
  const std::string now = format_time(std::chrono::floor<std::chrono::seconds>(order.now));
  if (order.root.not_after < now)
    return Status(Code::kFailedPrecondition,
                  "root expired: certificate expired, expiration date: " + order.root.not_after);
  const auto from = std::chrono::floor<std::chrono::seconds>(order.now - kClockDrift);
  if (!order.intermediate.empty()) {
    const auto facts = tls::inspect_certificate(order.intermediate);
    if (!facts.ok()) return facts.status();
    if (facts->not_after < from + kClockDrift)
      return Status(
          Code::kFailedPrecondition,
          "intermediate expired: certificate expired, expiration date: " + format_time(facts->not_after));
  }
  if (!order.issuer) {
    auto issuer = tls::load_issuer(
        {order.intermediate.empty() ? order.root.root_cert : order.intermediate, order.signing_key});
    if (!issuer.ok()) return issuer.status();
    if (!tls::has_matching_key(**issuer))
      return Status(Code::kFailedPrecondition, "the CA's private key does not match its certificate");
    order.issuer = *std::move(issuer);
  }
  auto leaf = tls::sign_leaf(
      order.request, *order.issuer,
      {order.serial_number, from, from + std::chrono::floor<std::chrono::seconds>(order.lifetime)},
      [&](tls::RequestedNames& names) { return check_names(order, names); });
  if (!leaf.ok()) return leaf.status();
  return with_chain(*std::move(leaf), order.root, order.intermediate);
}

Result<std::string> check_leaf_request(const LeafOrder& order) {
  const Result<tls::RequestedNames> requested = tls::read_signing_request(order.request);
  if (!requested.ok()) return requested.status();
  tls::RequestedNames names = *requested;
  if (Status status = check_names(order, names); !status.ok()) return status;
  return requested->uris.front();
}

std::string with_chain(std::string leaf, const model::CaRoot& root, const std::string& issuer) {
  // The issuer follows the leaf directly (RFC 5246, section 7.4.2).
  if (!issuer.empty()) leaf += with_newline(issuer);
  for (const std::string& certificate : root.intermediate_certs) {
    if (certificate != issuer) leaf += with_newline(certificate);
  }
  return leaf;
}

Result<std::string> sign_intermediate(const LeafOrder& order) {
  const auto from = std::chrono::floor<std::chrono::seconds>(order.now - kClockDrift);
  return tls::sign_intermediate(
      order.request, "spiffe://" + order.trust_domain, {order.root.root_cert, order.signing_key},
      {order.serial_number, from, from + std::chrono::floor<std::chrono::seconds>(order.lifetime)});
}

}  // namespace discovery::mesh
