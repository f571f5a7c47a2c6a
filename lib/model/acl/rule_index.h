#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "lib/model/acl/rules.h"

namespace discovery::acl {

/// Keeps policies parsed and indexed by rule name, so that explaining a refusal does not parse them again.
/// Threads: not shared.
class RuleIndex {
 public:
  /// Beyond this many bytes of policy text, trim() evicts.
  static constexpr std::size_t kMaxBytes = std::size_t{2} << 20;

  /// The rules of a policy whose names are `name` or a prefix of it; none if `text` is invalid. `version` is
  /// a key that changes whenever the text does: `text` is read only if the key is new.
  Rules candidates(const std::string& version, std::string_view text, std::string_view name);
  /// If the index is too large, evicts the policies that were not used since the last call.
  void trim();

 private:
  struct Policy {
    std::multimap<std::string, Rule, std::less<>> rules;
    std::size_t bytes = 0;
    bool used = false;
  };

  std::map<std::string, Policy> policies_;
  std::size_t bytes_ = 0;
};

}  // namespace discovery::acl
