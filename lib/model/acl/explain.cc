#include "lib/model/acl/explain.h"

#include <cstddef>
#include <tuple>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/acl/rules.h"

namespace discovery::acl {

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
