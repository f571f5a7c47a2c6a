#pragma once

/// \file
/// Texts with expressions in them, such as `${name.suffix}-v${match(1)}`, in HashiCorp's interpolation
/// language (https://github.com/hashicorp/hil): variables, the function `match`, arithmetic, comparisons,
/// conditions and quoted texts, which may have expressions themselves. `$${` is a plain `${`.

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/status.h>

namespace discovery::hcl {

/// What expressions may name.
struct Scope {
  std::span<const std::pair<std::string_view, std::string_view>> variables{};
  std::span<const std::string> matches{};  ///< what `match(N)` is; beyond them it is empty
};

/// A text that has been taken apart. A value; pure; safe to use from any thread.
class Interpolation {
 public:
  /// Expressions may nest so deep, and a chain of operators counts as nested.
  static constexpr int kMaxDepth = 64;

  /// kInvalidArgument: `parse error at 1:5: expected "}" but found end of string`.
  static Result<Interpolation> parse(std::string_view text);

  /// The text with its expressions' values. kInvalidArgument: it names something that is not there, or that
  /// is of another type than is needed.
  Result<std::string> evaluate(const Scope& scope) const;

  struct Node;

 private:
  explicit Interpolation(std::shared_ptr<const Node> root) : root_(std::move(root)) {}
  std::shared_ptr<const Node> root_;
};

}  // namespace discovery::hcl
