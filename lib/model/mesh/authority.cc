#include "lib/model/mesh/authority.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/config/shape.h"

namespace discovery::model {
namespace {

using namespace std::chrono_literals;

constexpr std::array kRuleFields{
    shapes::zeroable(shapes::duration("LeafCertTTL")),
    shapes::zeroable(shapes::duration("RootCertTTL")),
    shapes::zeroable(shapes::duration("IntermediateCertTTL")),
    shapes::flag("SkipValidate"),
    shapes::zeroable(shapes::real("CSRMaxPerSecond")),
    shapes::integer("CSRMaxConcurrent"),
    shapes::zeroable(shapes::text("PrivateKeyType")),
    shapes::zeroable(shapes::integer("PrivateKeyBits")),
    shapes::text("PrivateKey"),
    shapes::text("RootCert"),
    shapes::flag("DisableCrossSigning"),
};
constexpr Shape kRules{kRuleFields};

/// Names are compared without regard to case here, but not to underscores, which a Shape looks over.
hcl::Value known_members(const codec::Opaque& config) {
  auto parsed = hcl::parse_json(config.json.empty() ? "{}" : config.json);
  if (!parsed.ok() || parsed->as_object() == nullptr) return hcl::Value(hcl::Value::Object());
  std::erase_if(*parsed->as_object(),
                [](const hcl::Member& member) { return member.key.find('_') != std::string::npos; });
  return *std::move(parsed);
}

CaRules to_rules(const Part& said) {
  CaRules rules;
  const auto take = [&](std::string_view name, Duration& into) {
    if (said.has(name)) into = said.duration(name);
  };
  take("LeafCertTTL", rules.leaf_ttl);
  take("IntermediateCertTTL", rules.intermediate_ttl);
  take("RootCertTTL", rules.root_ttl);
  if (said.has("PrivateKeyType")) rules.private_key_type = said.text("PrivateKeyType");
  if (said.has("PrivateKeyBits")) rules.private_key_bits = said.integer("PrivateKeyBits");
  if (said.has("CSRMaxPerSecond")) rules.requests_per_second = std::max(said.real("CSRMaxPerSecond"), 0.0);
  rules.concurrent_requests = std::max<std::int64_t>(said.integer("CSRMaxConcurrent"), 0);
  rules.private_key = said.text("PrivateKey");
  rules.root_cert = said.text("RootCert");
  rules.disable_cross_signing = said.flag("DisableCrossSigning");
  return rules;
}

Result<std::pair<CaRules, bool>> read_rules(const codec::Opaque& config) {
  const std::string json = hcl::to_json(known_members(config));
  auto tree = codec::parse_json(json);
  if (!tree.ok()) return tree.status();
  std::vector<std::string> unknown;
  const Result<hcl::Value> content = read_content(tree->root(), kRules, unknown);
  if (!content.ok())
    return invalid_argument("error decoding config: " + std::string(content.status().message()));
  const Part said(kRules, &*content);
  return std::pair(to_rules(said), said.flag("SkipValidate"));
}

Status check_ca_times(const CaRules& rules) {
  constexpr Duration kMinLeaf = 1h;
  constexpr Duration kMaxLeaf = 24h * 365;
  constexpr Duration kMinIntermediate = 3h;  // they are looked at once an hour
  const auto text = base::format_go_duration;
  if (rules.root_ttl < rules.intermediate_ttl)
    return invalid_argument(
        "root cert TTL is set and is not greater than intermediate cert ttl. root cert ttl: " +
        text(rules.root_ttl) + ", intermediate cert ttl: " + text(rules.intermediate_ttl));
  if (rules.leaf_ttl < kMinLeaf)
    return invalid_argument("leaf cert TTL must be greater or equal than " + text(kMinLeaf));
  if (rules.leaf_ttl > kMaxLeaf) return invalid_argument("leaf cert TTL must be less than " + text(kMaxLeaf));
  if (rules.intermediate_ttl < kMinIntermediate)
    return invalid_argument("Intermediate Cert TTL must be greater or equal than 3h");
  if (rules.intermediate_ttl < 3 * rules.leaf_ttl)
    return invalid_argument("Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL (>=" +
                            text(3 * rules.leaf_ttl) + ").");
  return {};
}

Status check_ca_key(const CaRules& rules) {
  const auto one_of = [&](std::initializer_list<std::int64_t> bits) {
    return std::find(bits.begin(), bits.end(), rules.private_key_bits) != bits.end();
  };
  if (rules.private_key_type == "ec")
    return one_of({224, 256, 384, 521})
               ? Status()
               : invalid_argument("EC key length must be one of (224, 256, 384, 521) bits");
  if (rules.private_key_type == "rsa")
    return one_of({2048, 4096}) ? Status() : invalid_argument("RSA key length must be 2048 or 4096 bits");
  return invalid_argument("private key type must be either 'ec' or 'rsa'");
}

}  // namespace

std::string CaRules::key_id() const {
  const std::string digits = base::sha256_hex(private_key + "," + root_cert + "," + private_key_type + "," +
                                              std::to_string(private_key_bits) + ",true");
  std::string id;
  for (std::size_t at = 0; at < digits.size(); at += 2) {
    if (at > 0) id += ':';
    id.append(digits, at, 2);
  }
  return id;
}

codec::Opaque canonical_config(const hcl::Value& config) {
  codec::Opaque kept;
  const std::string json = hcl::to_json(config);
  return codec::from_json(json, kept).ok() ? kept : codec::Opaque();
}

codec::Opaque first_ca_config(std::string_view settings) {
  constexpr std::pair<std::string_view, std::string_view> kNames[] = {
      {"csr_max_concurrent", "CSRMaxConcurrent"},
      {"csr_max_per_second", "CSRMaxPerSecond"},
      {"intermediate_cert_ttl", "IntermediateCertTTL"},
      {"leaf_cert_ttl", "LeafCertTTL"},
      {"private_key", "PrivateKey"},
      {"private_key_bits", "PrivateKeyBits"},
      {"private_key_type", "PrivateKeyType"},
      {"root_cert", "RootCert"},
      {"root_cert_ttl", "RootCertTTL"}};
  hcl::Value::Object config;
  const auto set = [&](std::string_view name, hcl::Value value) {
    std::erase_if(config, [&](const hcl::Member& member) { return member.key == name; });
    config.push_back({std::string(name), std::move(value)});
  };
  set("IntermediateCertTTL", hcl::Value(std::string("8760h")));
  set("LeafCertTTL", hcl::Value(std::string("72h")));
  set("RootCertTTL", hcl::Value(std::string("87600h")));
  const auto said = hcl::parse_json(settings);
  if (said.ok() && said->as_object() != nullptr) {
    for (const hcl::Member& member : *said->as_object()) {
      const auto* const known = std::find_if(std::begin(kNames), std::end(kNames),
                                             [&](const auto& pair) { return pair.first == member.key; });
      set(known == std::end(kNames) ? std::string_view(member.key) : known->second, member.value);
    }
  }
  return canonical_config(hcl::Value(std::move(config)));
}

Result<CaRules> read_ca_rules(const codec::Opaque& config) {
  auto rules = read_rules(config);
  if (!rules.ok()) return rules.status();
  return std::move(rules->first);
}

Result<CaRules> check_ca_rules(const codec::Opaque& config) {
  auto rules = read_rules(config);
  if (!rules.ok()) return rules.status();
  auto& [said, unchecked] = *rules;
  if (said.private_key.empty() && !said.root_cert.empty())
    return invalid_argument("must provide a private key when providing a root cert");
  if (unchecked) {
    // What nobody can make stays an error.
    if (Status status = check_ca_key(said); !status.ok()) return status;
    return std::move(said);
  }
  if (Status status = check_ca_times(said); !status.ok()) return status;
  if (Status status = check_ca_key(said); !status.ok()) return status;
  return std::move(said);
}

// --- SPIFFE ------------------------------------------------------------------------------------------------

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

}  // namespace discovery::model
