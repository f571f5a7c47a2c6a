// Turns the syntax tree of a policy into rules. Servers of both programs evaluate the same stored text, so
// unusual shapes must mean what they mean to Consul's HCL decoder.

#include <algorithm>
#include <array>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/acl/rules.h"
#include "lib/model/acl/syntax.h"

namespace discovery::acl {
namespace {

/// A kind of rule, with the Go names that Consul's errors show. Listed in the order of validation.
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

constexpr std::size_t kMaxWarnings = 20;
constexpr std::size_t kMaxShownKey = 100;

/// Compares under Unicode case folding, which also maps the Kelvin sign and the long s to ASCII.
bool is_keyword(std::string_view key, std::string_view word) {
  for (const char letter : word) {
    const char lower = base::to_lower(letter);
    const std::string_view folded = lower == 'k' ? "\u212A" : lower == 's' ? "\u017F" : "";
    if (!folded.empty() && key.starts_with(folded)) {
      key.remove_prefix(folded.size());
    } else if (!key.empty() && base::to_lower(key.front()) == lower) {
      key.remove_prefix(1);
    } else {
      return false;
    }
  }
  return key.empty();
}

bool is_valid(Access access, Resource resource) {
  return access != Access::kNone && (access != Access::kList || resource == Resource::kKey);
}

Status parse_error(const std::string& cause) {
  return invalid_argument("Failed to parse ACL rules: " + cause);
}

Status shape_error(const SyntaxNode& node, const std::string& cause) {
  return parse_error("At " + (node.position.line == 0 ? "-" : to_string(node.position)) + ": " + cause);
}

/// The last value of a field; empty if it is absent.
Result<std::string_view> text_field(std::span<const SyntaxNode> members, const std::string& path,
                                    std::string_view field) {
  using Kind = SyntaxNode::Kind;
  std::string_view text;
  for (const SyntaxNode& member : members) {
    if (!is_keyword(member.keys.front(), field)) continue;
    text = member.text;
    if (member.keys.size() == 1 && (member.kind == Kind::kText || member.kind == Kind::kNull)) continue;
    const char* const type = member.kind == Kind::kOther  ? "LiteralType"
                             : member.kind == Kind::kList ? "ListType"
                                                          : "ObjectList";
    return shape_error(member, path + "." + std::string(field) + ": unknown type for string *ast." + type);
  }
  return text;
}

class PolicyReader {
 public:
  Status read(std::string_view text) {
    if (Status status = parse_policy_syntax(text, syntax_); !status.ok())
      return parse_error(status.message());
    if (!syntax_.tolerated.ok()) tolerated = parse_error(syntax_.tolerated.message());
    for (const SyntaxNode& member : syntax_.root.children) {
      if (!is_rule_kind(member.keys.front()))
        warn(member, "unknown rule kind ", member.keys.front(), " has no effect");
    }
    for (const Form& form : kForms) {
      Status status = form.type.empty() ? read_level(form) : read_blocks(form, false);
      if (status.ok() && !form.type.empty()) status = read_blocks(form, true);
      if (!status.ok()) return status;
    }
    return {};
  }

  Rules rules;
  std::vector<std::string> warnings;
  Status tolerated;  ///< an error in a new policy, which a stored one may have

 private:
  /// The rules of one keyword.
  struct Section {
    const Form& form;
    bool is_prefix;
    std::string keyword;
    std::size_t count = 0;

    std::string path() const { return "root." + keyword + "[" + std::to_string(count) + "]"; }
  };

  static bool is_rule_kind(std::string_view key) {
    return std::any_of(kForms.begin(), kForms.end(), [key](const Form& form) {
      const std::string name(to_string(form.resource));
      return is_keyword(key, name) || (!form.type.empty() && is_keyword(key, name + "_prefix"));
    });
  }

  void warn(const SyntaxNode& node, std::string_view head, std::string_view key, std::string_view tail) {
    if (warnings.size() == kMaxWarnings) warnings.emplace_back("further warnings are not shown");
    if (warnings.size() > kMaxWarnings) return;
    std::string text = node.position.line == 0 ? "" : "line " + std::to_string(node.position.line) + ": ";
    warnings.push_back(text.append(head).append(base::go_quote(key.substr(0, kMaxShownKey))).append(tail));
  }

  void refuse_if_overridden(std::span<const SyntaxNode> members, std::string_view field,
                            std::string_view last) {
    for (const SyntaxNode& member : members) {
      if (is_keyword(member.keys.front(), field) && member.text != last && tolerated.ok())
        tolerated = shape_error(member, base::go_quote(field) + " is set twice, with different values");
    }
  }

  Status read_level(const Form& form) {
    const std::string name(to_string(form.resource));
    const Result<std::string_view> level = text_field(syntax_.root.children, "root", name);
    if (!level.ok()) return level.status();
    refuse_if_overridden(syntax_.root.children, name, *level);
    if (level->empty()) return {};
    const Access access = to_access(*level);
    if (!is_valid(access, form.resource))
      return invalid_argument("Invalid " + name + " policy: " + base::go_quote(*level));
    rules.push_back({form.resource, false, {}, access});
    return {};
  }

  Status read_blocks(const Form& form, bool is_prefix) {
    Section section{form, is_prefix, std::string(to_string(form.resource)) + (is_prefix ? "_prefix" : "")};
    for (const SyntaxNode& member : syntax_.root.children) {
      if (!is_keyword(member.keys.front(), section.keyword)) continue;
      Status status = member.keys.size() > 1 ? read_rule(section, std::span(member.keys).subspan(1), member)
                                             : read_group(section, member);
      if (!status.ok()) return status;
    }
    return {};
  }

  /// Without a label, each member is a rule that is named by its key. Consul rejects null and lists here, but
  /// earlier releases of this program stored them.
  Status read_group(Section& section, const SyntaxNode& group) {
    const bool is_list = group.kind == SyntaxNode::Kind::kList;
    if (!is_list && group.kind != SyntaxNode::Kind::kObject) {
      tolerated = shape_error(group, "unknown slice type: *ast.LiteralType");
      return group.kind == SyntaxNode::Kind::kNull ? Status() : tolerated;
    }
    for (const SyntaxNode& child : group.children) {
      if (is_list && tolerated.ok())
        tolerated = shape_error(child, section.path() + ": expected a block with a label, not a list");
      Status status = is_list ? read_group(section, child) : read_rule(section, child.keys, child);
      if (!status.ok()) return status;
    }
    return {};
  }

  Status read_rule(Section& section, std::span<const std::string_view> labels, const SyntaxNode& node) {
    if (node.kind == SyntaxNode::Kind::kList)
      return shape_error(node, section.path() + ": not an object type for struct (*ast.ListType)");
    const bool is_block = node.kind == SyntaxNode::Kind::kObject;
    if (is_block && labels.size() != 2) {
      if (labels.size() > 2) warn(node, "the labels after ", labels.front(), " have no effect");
      return add(section, labels.front(), node.children);
    }
    // A second label names a field. A plain value is both the rule and its only field.
    if (!is_block)
      warn(node, section.keyword + " has no label, so it applies to the name ", labels.front(),
           "; write " + section.keyword + " \"NAME\" { ... }");
    const SyntaxNode field{
        .kind = node.kind, .keys = {labels.back()}, .text = node.text, .position = node.position};
    return add(section, labels.front(), std::span(&field, 1));
  }

  Status add(Section& section, std::string_view name, std::span<const SyntaxNode> fields) {
    const Form& form = section.form;
    const bool is_service = form.resource == Resource::kService;
    const std::string path = section.path();
    ++section.count;
    const Result<std::string_view> policy = text_field(fields, path, "Policy");
    if (!policy.ok()) return policy.status();
    const Result<std::string_view> intentions =
        is_service ? text_field(fields, path, "Intentions") : std::string_view();
    if (!intentions.ok()) return intentions.status();
    for (const SyntaxNode& field : fields) {
      const std::string_view key = field.keys.front();
      if (!is_keyword(key, "policy") && !(is_service && is_keyword(key, "intentions")))
        warn(field, "unknown field ", key, " has no effect");
    }
    refuse_if_overridden(fields, "policy", *policy);
    if (is_service) refuse_if_overridden(fields, "intentions", *intentions);

    Rule rule{form.resource, section.is_prefix, std::string(name), to_access(*policy),
              to_access(*intentions)};
    const bool valid_policy = is_valid(rule.access, form.resource);
    if (valid_policy && (intentions->empty() || is_valid(rule.intentions, Resource::kIntention))) {
      rules.push_back(std::move(rule));
      return {};
    }
    std::string text = "Invalid " + section.keyword + (valid_policy ? " intentions" : "");
    text.append(" policy: &acl.").append(form.type).append("{").append(form.name);
    text += ":" + base::go_quote(name) + ", Policy:" + base::go_quote(*policy);
    if (is_service) text += ", Intentions:" + base::go_quote(*intentions);
    if (form.extended) text += ", EnterpriseRule:acl.EnterpriseRule{}";
    return invalid_argument(text + "}");
  }

  PolicySyntax syntax_;
};

}  // namespace

Result<Rules> parse_rules(std::string_view text) {
  PolicyReader reader;
  if (Status status = reader.read(text); !status.ok()) return status;
  return std::move(reader.rules);
}

Result<std::vector<std::string>> check_rules(std::string_view text) {
  PolicyReader reader;
  Status status = reader.read(text);
  if (!reader.tolerated.ok()) return reader.tolerated;
  if (!status.ok()) return status;
  return std::move(reader.warnings);
}

}  // namespace discovery::acl
