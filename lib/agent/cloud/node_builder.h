#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/agent/cloud/document.h"

namespace discovery::cloud {

inline constexpr const char* kTooComplex = "too many values, or nested too deeply";

/// Builds a tree within the limits.
class NodeBuilder {
 public:
  /// Starts a child of the current node. False beyond a limit.
  bool open(std::string_view name) {
    path_.push_back({.name = std::string(name)});
    return ++count_ <= kMaxDocumentNodes && path_.size() <= kMaxDocumentDepth + 1;
  }
  Node& current() { return path_.back(); }
  std::string& text() { return path_.back().text; }
  /// Counts a copy of `node` that is to replace the current one. False beyond a limit.
  bool count_copy(const Node& node) { return count_copy(node, path_.size()); }
  void close() {
    path_[path_.size() - 2].children.push_back(std::move(path_.back()));
    path_.pop_back();
  }
  Node finish() { return path_[0].children.empty() ? Node() : std::move(path_[0].children[0]); }

 private:
  bool count_copy(const Node& node, std::size_t depth) {
    copied_bytes_ += node.name.size() + node.text.size();
    return ++count_ <= kMaxDocumentNodes && copied_bytes_ <= kMaxAliasBytes &&
           depth <= kMaxDocumentDepth + 1 &&
           std::all_of(node.children.begin(), node.children.end(),
                       [&](const Node& child) { return count_copy(child, depth + 1); });
  }

  std::vector<Node> path_{Node()};
  std::size_t count_ = 0, copied_bytes_ = 0;
};

}  // namespace discovery::cloud
