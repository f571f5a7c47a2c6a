#include "lib/model/mesh/ca_config.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/config/shape.h"
#include "lib/model/mesh/vault_config.h"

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

std::vector<std::string> unknown_ca_settings(std::string_view provider, const codec::Opaque& config) {
  const auto is_known = [&](const std::string& name) {
    if (name == "cluster_id") return true;
    if (provider == kVaultProvider) return is_vault_setting(name);
    return name == "test_state" || std::any_of(kRuleFields.begin(), kRuleFields.end(), [&](const auto& rule) {
             return base::equal_ignoring_case(name, rule.name);
           });
  };
  std::vector<std::string> unknown;
  const auto parsed = hcl::parse_json(config.json);
  if (!parsed.ok() || parsed->as_object() == nullptr) return unknown;
  for (const hcl::Member& member : *parsed->as_object()) {
    if (!is_known(member.key)) unknown.push_back(member.key);
  }
  return unknown;
}

}  // namespace discovery::model
