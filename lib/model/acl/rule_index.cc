#include "lib/model/acl/rule_index.h"

#include <utility>

namespace discovery::acl {

Rules RuleIndex::candidates(const std::string& version, std::string_view text, std::string_view name) {
  constexpr std::size_t kOverheadBytes = 1024;  // also bounds the number of policies
  const auto [entry, is_new] = policies_.try_emplace(version);
  Policy& policy = entry->second;
  policy.used = true;
  if (is_new) {
    policy.bytes = text.size() + kOverheadBytes;
    bytes_ += policy.bytes;
    if (const Result<Rules> rules = parse_rules(text); rules.ok()) {
      for (const Rule& rule : *rules) policy.rules.emplace(rule.name, rule);
    }
  }
  Rules found;
  for (std::size_t size = 0; size <= name.size(); ++size) {
    for (auto [at, end] = policy.rules.equal_range(name.substr(0, size)); at != end; ++at)
      found.push_back(at->second);
  }
  return found;
}

void RuleIndex::trim() {
  for (auto at = policies_.begin(); at != policies_.end();) {
    if (std::exchange(at->second.used, false) || bytes_ <= kMaxBytes) {
      ++at;
    } else {
      bytes_ -= at->second.bytes;
      at = policies_.erase(at);
    }
  }
}

}  // namespace discovery::acl
