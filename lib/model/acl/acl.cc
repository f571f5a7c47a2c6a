#include "lib/model/acl/acl.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <utility>
#include <variant>

#include <absl/strings/escaping.h>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/acl/subject.h"

namespace discovery::model {
namespace {

constexpr std::size_t kLongestPolicyName = 128;
constexpr std::size_t kLongestIdentityName = 256;

/// With a level for everything. Servers compare the text, so each byte counts.
std::string rules_for_all(std::string_view level) {
  std::string rules;
  const auto plain = [&](std::string_view resource) {
    rules.append("\n").append(resource).append(" = \"").append(level).append("\"");
  };
  const auto named = [&](std::string_view resource) {
    rules.append("\n").append(resource).append("_prefix \"\" {\n\tpolicy = \"").append(level).append("\"");
    if (resource == "service") rules.append("\n\tintentions = \"").append(level).append("\"");
    rules += "\n}";
  };
  plain("acl");
  for (const std::string_view resource : {"agent", "event", "key"}) named(resource);
  plain("keyring");
  named("node");
  for (const std::string_view resource : {"operator", "mesh", "peering"}) plain(resource);
  for (const std::string_view resource : {"query", "service", "session"}) named(resource);
  return rules;
}

std::string rule(std::string_view resource, std::string_view name, std::string_view level) {
  std::string text = "\n";
  return text.append(resource)
      .append(" \"")
      .append(name)
      .append("\" {\n\tpolicy = \"")
      .append(level)
      .append("\"\n}");
}

/// The digest of what a record says, but for its names of other things, its index and its hash.
class Contents {
 public:
  void add(std::string_view text) { text_ += std::to_string(text.size()) + ':' + std::string(text); }
  void add(const std::vector<AclLink>& links) {
    add(std::to_string(links.size()));
    for (const AclLink& link : links) add(link.id);
  }
  void add(const std::vector<std::string>& texts) {
    add(std::to_string(texts.size()));
    for (const std::string& text : texts) add(text);
  }
  template <class Record>
  void add_identities(const Record& record) {
    for (const ServiceIdentity& identity : record.service_identities) {
      add(identity.service);
      add(identity.datacenters);
    }
    for (const NodeIdentity& identity : record.node_identities) {
      add(identity.node);
      add(identity.datacenter);
    }
    for (const TemplatedPolicy& policy : record.templated_policies) {
      add(policy.template_name);
      add(policy.variables ? policy.variables->name : "");
      add(policy.datacenters);
    }
  }

  std::string hash() const {
    constexpr int kHexadecimal = 16;
    const std::string digits = base::sha256_hex(text_);
    std::string bytes;
    for (std::size_t at = 0; at + 1 < digits.size(); at += 2) {
      std::uint8_t byte = 0;
      std::from_chars(digits.data() + at, digits.data() + at + 2, byte, kHexadecimal);
      bytes += static_cast<char>(byte);
    }
    return bytes;
  }

 private:
  std::string text_;
};

bool is_name_letter(char c) {
  const char lower = base::to_lower(c);
  return base::is_digit(c) || (lower >= 'a' && lower <= 'z') || c == '-' || c == '_';
}

}  // namespace

AclPolicy global_management() {
  AclPolicy policy{
      .id = std::string(kGlobalManagement),
      .name = "global-management",
      .description = "A built-in policy that grants read and write access to all Consul features",
      .rules = rules_for_all("write")};
  set_hash(policy);
  return policy;
}

AclPolicy global_read_only() {
  AclPolicy policy{.id = std::string(kGlobalReadOnly),
                   .name = "builtin/global-read-only",
                   .description = "A built-in policy that grants read-only access to all Consul features",
                   .rules = rules_for_all("read")};
  set_hash(policy);
  return policy;
}

bool AclToken::expired(std::chrono::nanoseconds now) const {
  const auto end = base::parse_timestamp(expires_at);
  return end && *end <= now;
}

std::string_view to_string(AclKind kind) {
  constexpr std::array<std::string_view, 5> kNames = {"token", "policy", "role", "auth method",
                                                      "binding rule"};
  return kNames.at(static_cast<std::size_t>(kind));
}

const std::string& id_of(const AclRecord& record) {
  return std::visit(
      [](const auto& one) -> const std::string& {
        if constexpr (requires { one->accessor; }) {
          return one->accessor;
        } else if constexpr (requires { one->id; }) {
          return one->id;
        } else {
          return one->name;
        }
      },
      record);
}

void set_hash(AclPolicy& policy) {
  Contents contents;
  contents.add(policy.name);
  contents.add(policy.description);
  contents.add(policy.rules);
  contents.add(policy.datacenters);
  policy.hash = contents.hash();
}

void set_hash(AclRole& role) {
  Contents contents;
  contents.add(role.name);
  contents.add(role.description);
  contents.add(role.policies);
  contents.add_identities(role);
  role.hash = contents.hash();
}

void set_hash(AclToken& token) {
  Contents contents;
  contents.add(std::string(plain_description(token)));
  contents.add(token.local ? "local" : "global");
  contents.add(token.policies);
  contents.add(token.roles);
  contents.add_identities(token);
  token.hash = contents.hash();
}

Status check_policy_name(std::string_view name) {
  const auto invalid = [](std::string_view why) {
    return Status(Code::kInvalidArgument, "Invalid Policy: invalid Name. " + std::string(why));
  };
  if (name.empty() || name.size() > kLongestPolicyName)
    return invalid("Length must be greater than 0 and less than 128");
  if (name.starts_with('/') || name.starts_with("builtin/"))
    return invalid("Names cannot be prefixed with '/' or 'builtin/'");
  const auto slashes = std::count(name.begin(), name.end(), '/');
  const bool good =
      std::all_of(name.begin(), name.end(), [](char c) { return c == '/' || is_name_letter(c); });
  if (!good || slashes > 1)
    return invalid("Only alphanumeric characters, a single '/', '-' and '_' are allowed");
  return {};
}

bool is_acl_name(std::string_view name, std::size_t longest) {
  return !name.empty() && name.size() <= longest && std::all_of(name.begin(), name.end(), is_name_letter);
}

bool is_identity_name(std::string_view name) {
  const auto is_end = [](char c) { return c != '-' && c != '_'; };
  return is_acl_name(name, kLongestIdentityName) && is_end(name.front()) && is_end(name.back()) &&
         std::none_of(name.begin(), name.end(), [](char c) { return c >= 'A' && c <= 'Z'; });
}

AclPolicyPtr synthetic_policy(std::string description, std::string rules,
                              std::vector<std::string> datacenters) {
  std::string id = absl::BytesToHexString(rules) + "6c62272e07bb014262b821756295c58d";
  AclPolicy policy{.id = std::move(id),
                   .description = std::move(description),
                   .rules = std::move(rules),
                   .datacenters = std::move(datacenters)};
  policy.name = "synthetic-policy-" + policy.id;
  set_hash(policy);
  return std::make_shared<const AclPolicy>(std::move(policy));
}

std::string rules_of(const ServiceIdentity& identity) {
  return rule("service", identity.service, "write") +
         rule("service", identity.service + "-sidecar-proxy", "write") + rule("service_prefix", "", "read") +
         rule("node_prefix", "", "read");
}

std::string rules_of(const NodeIdentity& identity) {
  return rule("node", identity.node, "write") + rule("service_prefix", "", "read");
}

Result<acl::Rules> rules_of(const std::vector<AclPolicyPtr>& policies) {
  acl::Rules rules;
  for (const AclPolicyPtr& policy : policies) {
    Result<acl::Rules> own = acl::parse_rules(policy->rules);
    if (!own.ok())
      return Status(Code::kPermissionDenied,
                    "the policy " + policy->name + " cannot be read: " + own.status().message());
    rules.insert(rules.end(), std::make_move_iterator(own->begin()), std::make_move_iterator(own->end()));
  }
  return rules;
}

std::vector<AclPolicyPtr> policies_in(const std::vector<AclRecord>& records, std::string_view datacenter) {
  std::vector<AclPolicyPtr> policies;
  for (const AclRecord& record : records) {
    const auto* policy = std::get_if<AclPolicyPtr>(&record);
    if (policy == nullptr) continue;
    const std::vector<std::string>& where = (*policy)->datacenters;
    if (where.empty() || std::find(where.begin(), where.end(), datacenter) != where.end())
      policies.push_back(*policy);
  }
  return policies;
}

acl::Rules recovery_rules(const std::string& node) {
  return {{acl::Resource::kAgent, false, node, acl::Access::kWrite},
          {acl::Resource::kNode, true, "", acl::Access::kRead}};
}

}  // namespace discovery::model
