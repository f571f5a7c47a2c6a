#pragma once

/// \file
/// The syntax tree of a policy. What a policy grants depends on details that hcl::Value drops: repeated keys,
/// and whether a name is a label or a nested block. Pure.

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/hcl/lexer.h"

namespace discovery::acl {

/// A value with the keys in front of it. `key "a" { }` has two keys, an element of a list has none.
struct SyntaxNode {
  /// kText includes integers; kOther is a boolean or a fraction.
  enum class Kind : std::uint8_t { kText, kNull, kOther, kList, kObject };

  Kind kind = Kind::kObject;
  std::vector<std::string_view> keys{};
  std::string_view text{};
  std::vector<SyntaxNode> children{};
  hcl::Position position{};  ///< of the value; line 0 in JSON
};

/// A parsed policy. Its nodes refer to `strings`, so it is filled in place.
struct PolicySyntax {
  std::deque<std::string> strings{};
  SyntaxNode root{};
  /// A syntax error that Consul passes over, usually by dropping a part of the text. `root` has what it
  /// keeps.
  Status tolerated{};
};

/// Reads HCL or JSON within the limits of lib/foundation/hcl/hcl.h. Nested JSON objects become labels as in
/// HCL 1. Errors: those of hcl::parse_hcl().
Status parse_policy_syntax(std::string_view text, PolicySyntax& out);

}  // namespace discovery::acl
