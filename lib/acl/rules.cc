#include "lib/acl/rules.h"

#include <cstddef>
#include <tuple>
#include <utility>

#include "lib/base/strings.h"
#include "lib/hcl/hcl.h"

namespace discovery::acl {
namespace {

constexpr std::array<std::string_view, kResources> kNames = {
    "acl",  "agent",    "event",   "intention", "key",     "keyring", "mesh",
    "node", "operator", "peering", "query",     "service", "session"};

/// How Consul calls what it has read, in the order in which it looks at it: refusals show the rule.
struct Form {
  Resource resource;
  std::string_view type;  ///< empty: a plain level, which may be missing
  std::string_view name;  ///< of the field with the name
  bool extended = false;  ///< it has room for what only Enterprise knows
};
constexpr std::array kForms = {
    Form{Resource::kAcl, "", ""},
    Form{Resource::kAgent, "AgentRule", "Node"},
    Form{Resource::kKey, "KeyRule", "Prefix", true},
    Form{Resource::kNode, "NodeRule", "Name", true},
    Form{Resource::kService, "ServiceRule", "Name", true},
    Form{Resource::kSession, "SessionRule", "Node"},
    Form{Resource::kEvent, "EventRule", "Event"},
    Form{Resource::kQuery, "PreparedQueryRule", "Prefix"},
    Form{Resource::kKeyring, "", ""},
    Form{Resource::kOperator, "", ""},
    Form{Resource::kMesh, "", ""},
    Form{Resource::kPeering, "", ""},
};

/// Words of the language are known in any case, and the last one counts.
std::string text_of(const hcl::Value& block, std::string_view word) {
  const hcl::Value* last = nullptr;
  if (const hcl::Value::Object* members = block.as_object()) {
    for (const auto& [key, value] : *members) {
      if (base::equal_ignoring_case(key, word)) last = &value;
    }
  }
  if (last == nullptr || last->is_null()) return {};
  const std::string* text = last->as_string();
  return text != nullptr ? *text : hcl::to_json(*last);
}

bool is_valid(Access access, Resource resource) {
  return access != Access::kNone && (access != Access::kList || resource == Resource::kKey);
}

/// Reads blocks of one form, and remembers the first that is wrong.
class Blocks {
 public:
  Blocks(const Form& form, bool is_prefix, bool is_json, Rules& rules)
      : form_(form), is_prefix_(is_prefix), is_json_(is_json), rules_(rules) {}

  Status read(const hcl::Value& value) {
    if (const hcl::Value::List* list = value.as_list()) {
      for (const hcl::Value& block : *list) {
        if (Status status = read(block); !status.ok()) return status;
      }
      return {};
    }
    const hcl::Value::Object* members = value.as_object();
    if (value.is_null()) return {};
    if (members == nullptr)  // whoever writes `key_prefix = "deny"` must not believe that it holds
      return {Code::kInvalidArgument, "Failed to parse ACL rules: unknown slice type: *ast.LiteralType"};
    if (!is_json_ && !has_labels(*members)) return add("", value);
    for (const auto& [name, block] : *members) {
      if (const hcl::Value::List* list = block.as_list()) {
        for (const hcl::Value& one : *list) {
          if (Status status = add(name, one); !status.ok()) return status;
        }
      } else if (Status status = add(name, block); !status.ok()) {
        return status;
      }
    }
    return {};
  }

 private:
  /// `key "a" { }` has one; `key { policy = "read" }` speaks of the empty name.
  static bool has_labels(const hcl::Value::Object& members) {
    for (const auto& [name, value] : members) {
      if (value.as_object() == nullptr && value.as_list() == nullptr) return false;
    }
    return !members.empty();
  }

  Status add(const std::string& name, const hcl::Value& block) {
    const std::string policy = text_of(block, "policy");
    Rule rule{form_.resource, is_prefix_, name, to_access(policy)};
    if (!is_valid(rule.access, form_.resource)) return refuse("", name, policy, block);
    if (form_.resource == Resource::kService) {
      const std::string intentions = text_of(block, "intentions");
      rule.intentions = to_access(intentions);
      if (!intentions.empty() && !is_valid(rule.intentions, Resource::kIntention))
        return refuse(" intentions", name, policy, block);
    }
    rules_.push_back(std::move(rule));
    return {};
  }

  Status refuse(std::string_view of, const std::string& name, const std::string& policy,
                const hcl::Value& block) const {
    std::string text = "Invalid ";
    text.append(to_string(form_.resource)).append(is_prefix_ ? "_prefix" : "").append(of);
    text.append(" policy: &acl.").append(form_.type).append("{").append(form_.name);
    text.append(":" + base::go_quote(name) + ", Policy:" + base::go_quote(policy));
    if (form_.resource == Resource::kService)
      text += ", Intentions:" + base::go_quote(text_of(block, "intentions"));
    if (form_.extended) text += ", EnterpriseRule:acl.EnterpriseRule{}";
    return {Code::kInvalidArgument, text + "}"};
  }

  const Form& form_;
  const bool is_prefix_;
  const bool is_json_;
  Rules& rules_;
};

}  // namespace

std::string_view to_string(Resource resource) { return kNames.at(static_cast<std::size_t>(resource)); }

bool has_names(Resource resource) {
  switch (resource) {
    case Resource::kAcl:
    case Resource::kKeyring:
    case Resource::kMesh:
    case Resource::kOperator:
    case Resource::kPeering:
      return false;
    default:
      return true;
  }
}

std::string_view to_string(Access access) {
  constexpr std::array<std::string_view, 5> kAccesses = {"unknown", "deny", "read", "list", "write"};
  return kAccesses.at(static_cast<std::size_t>(access));
}

Access to_access(std::string_view text) {
  for (const Access access : {Access::kDeny, Access::kRead, Access::kList, Access::kWrite}) {
    if (base::equal_ignoring_case(text, to_string(access))) return access;
  }
  return Access::kNone;
}

Result<Rules> parse_rules(std::string_view text) {
  Rules rules;
  if (text.empty()) return rules;
  Result<hcl::Value> parsed = hcl::parse_hcl(text);
  if (!parsed.ok())
    return Status(Code::kInvalidArgument,
                  "Failed to parse ACL rules: " + std::string(parsed.status().message()));
  if (parsed->as_object() == nullptr) return rules;
  const bool is_json = base::trim(text).starts_with('{');
  for (const Form& form : kForms) {
    const std::string name(to_string(form.resource));
    if (form.type.empty()) {
      const std::string level = text_of(*parsed, name);
      if (level.empty()) continue;
      const Access access = to_access(level);
      if (!is_valid(access, form.resource))
        return Status(Code::kInvalidArgument, "Invalid " + name + " policy: " + base::go_quote(level));
      rules.push_back({form.resource, false, {}, access});
      continue;
    }
    for (const bool is_prefix : {false, true}) {
      const std::string word = is_prefix ? name + "_prefix" : name;
      for (const auto& [key, blocks] : *parsed->as_object()) {
        if (!base::equal_ignoring_case(key, word)) continue;
        if (Status status = Blocks(form, is_prefix, is_json, rules).read(blocks); !status.ok()) return status;
      }
    }
  }
  return rules;
}

// --- explain -----------------------------------------------------------------------------------------------

Access access_by(const Rule& rule, Resource resource) {
  if (resource != Resource::kIntention || rule.intentions != Access::kNone)
    return resource == Resource::kIntention ? rule.intentions : rule.access;
  return rule.access == Access::kDeny ? Access::kDeny
                                      : Access::kRead;  // who sees a service sees who may call it
}

const Rule* deciding_rule(std::span<const Rule> rules, Resource resource, std::string_view name) {
  const Resource spoken_of = resource == Resource::kIntention ? Resource::kService : resource;
  // The most exact counts, and of several of those the strongest.
  const auto rank = [&](const Rule& rule) {
    const bool explicitly = resource != Resource::kIntention || rule.intentions != Access::kNone;
    return std::tuple<bool, std::size_t, bool>(!rule.is_prefix, rule.name.size(), explicitly);
  };
  const Rule* found = nullptr;
  for (const Rule& rule : rules) {
    if (rule.resource != spoken_of) continue;
    if (rule.is_prefix ? !name.starts_with(rule.name) : rule.name != name) continue;
    const bool counts =
        found == nullptr || rank(rule) > rank(*found) ||
        (rank(rule) == rank(*found) &&
         stronger(access_by(rule, resource), access_by(*found, resource)) != access_by(*found, resource));
    if (counts) found = &rule;
  }
  return found;
}

Rule smallest_rule(Resource resource, Access wanted, std::string_view name) {
  if (resource == Resource::kIntention) {
    return {Resource::kService, false, std::string(name), Access::kRead,
            wanted == Access::kRead ? Access::kNone : wanted};
  }
  return {resource, false, std::string(name), wanted};
}

std::string to_string(const Rule& rule) {
  std::string text(to_string(rule.resource));
  if (!has_names(rule.resource)) return text + " = " + base::go_quote(to_string(rule.access));
  text.append(rule.is_prefix ? "_prefix " : " ").append(base::go_quote(rule.name));
  text += " { policy = " + base::go_quote(to_string(rule.access));
  if (rule.intentions != Access::kNone) text += " intentions = " + base::go_quote(to_string(rule.intentions));
  return text + " }";
}

std::map<std::string, std::string> smallest_policies(Uses uses) {
  // In this order prefixes come before what they cover.
  using Key = std::tuple<Resource, std::string, bool>;
  std::map<std::string, std::map<Key, Rule>> tokens;
  for (Use& use : uses) {
    Rule wanted = smallest_rule(use.resource, use.access, has_names(use.resource) ? use.name : "");
    wanted.is_prefix = use.is_prefix;
    if (use.resource == Resource::kIntention && use.name == "*") {
      wanted.is_prefix = true;
      wanted.name.clear();
    }
    Rule& rule = tokens[std::move(use.accessor)]
                     .try_emplace({wanted.resource, wanted.name, !wanted.is_prefix}, wanted)
                     .first->second;
    rule.access = stronger(rule.access, wanted.access);
    rule.intentions = stronger(rule.intentions, wanted.intentions);
  }
  std::map<std::string, std::string> policies;
  for (auto& [accessor, rules] : tokens) {
    Rules prefixes;
    for (auto& [key, rule] : rules) {
      while (!prefixes.empty() &&
             (prefixes.back().resource != rule.resource || !rule.name.starts_with(prefixes.back().name)))
        prefixes.pop_back();
      if (!prefixes.empty()) {
        const Rule& wider = prefixes.back();
        if (wider.access >= rule.access && wider.intentions >= rule.intentions) continue;
        rule.intentions = stronger(rule.intentions, wider.intentions);  // this one will decide alone
      }
      if (rule.is_prefix) prefixes.push_back(rule);
      policies[accessor] += to_string(rule) + "\n";
    }
  }
  return policies;
}

std::optional<Use> read_refusal(std::string_view text) {
  const auto until = [&text](std::string_view mark) {
    const std::string_view passed = text.substr(0, text.find(mark));
    text.remove_prefix(std::min(text.size(), passed.size() + mark.size()));
    return passed;
  };
  Use use;
  until(" lacks permission '");
  const std::string_view resource = until(":");
  use.access = to_access(until("'"));
  std::size_t known = 0;
  while (known < kResources && to_string(static_cast<Resource>(known)) != resource) ++known;
  if (known == kResources || use.access <= Access::kDeny) return std::nullopt;
  use.resource = static_cast<Resource>(known);
  if (!text.starts_with(" on \"")) return use;
  until("\"");
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') return use;
    if (text[at] == '\\' && (++at == text.size() || (text[at] != '"' && text[at] != '\\'))) break;
    use.name += text[at];
  }
  return std::nullopt;
}

}  // namespace discovery::acl
