#pragma once

/// \file
/// Reads JSON, XML and YAML into one kind of tree. All functions are pure. Errors are kInvalidArgument and
/// never quote the input, which may hold credentials.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::cloud {

inline constexpr std::size_t kMaxDocumentDepth = 64;
inline constexpr std::size_t kMaxDocumentNodes = 500'000;

/// A value or an XML element.
struct Node {
  std::string name{};  ///< its key or tag; empty in a list
  std::string text{};  ///< of a scalar of any type; empty for null
  std::vector<Node> children{};

  /// The first child with that name, or an empty node.
  const Node& operator[](std::string_view key) const;
  /// The first child whose member `key` has that text, or an empty node.
  const Node& where(std::string_view key, std::string_view value) const;
  bool has(std::string_view key) const { return !(*this)[key].name.empty(); }
  bool empty() const { return text.empty() && children.empty(); }
};

/// The top-level value.
Result<Node> read_json(std::string_view text);
/// The root element, without attributes. A DOCTYPE is refused, and with it all entity definitions.
Result<Node> read_xml(std::string_view text);
/// The first document. Aliases and duplicate keys are refused.
Result<Node> read_yaml(std::string_view text);

}  // namespace discovery::cloud
