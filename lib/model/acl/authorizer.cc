#include "lib/model/acl/authorizer.h"

#include <algorithm>
#include <map>

#include "lib/foundation/base/strings.h"

namespace discovery::acl {
namespace {

bool grants(Access rule, Access wanted) { return rule != Access::kDeny && rule >= wanted; }

/// What a rule for a service says of intentions that lead there, if it says nothing of them.
Access implied_intentions(Access service) {
  return service == Access::kRead || service == Access::kWrite ? Access::kRead : Access::kDeny;
}

bool has_capitals(std::string_view name) {
  return std::any_of(name.begin(), name.end(), [](char c) { return c >= 'A' && c <= 'Z'; });
}

struct Said {
  Access exact = Access::kNone;
  Access prefix = Access::kNone;
  Access exact_intentions = Access::kNone;
  Access prefix_intentions = Access::kNone;
};

}  // namespace

Authorizer::Authorizer(std::span<const Rule> rules, Default otherwise) : otherwise_(otherwise) {
  std::array<std::map<std::string_view, Said>, kResources> said;
  for (const Rule& rule : rules) {
    Said& name = said.at(static_cast<std::size_t>(rule.resource))[rule.name];
    Access& access = rule.is_prefix ? name.prefix : name.exact;
    Access& intentions = rule.is_prefix ? name.prefix_intentions : name.exact_intentions;
    access = stronger(access, rule.access);
    names_capitals_ = names_capitals_ || (rule.resource == Resource::kService && has_capitals(rule.name));
    intentions = stronger(intentions, rule.intentions);
  }
  auto& intentions = said[static_cast<std::size_t>(Resource::kIntention)];
  for (const auto& [name, service] : said[static_cast<std::size_t>(Resource::kService)]) {
    const auto implied = [](Access access, Access explicitly) {
      if (access == Access::kNone || explicitly != Access::kNone) return explicitly;
      return implied_intentions(access);
    };
    intentions[name] = {implied(service.exact, service.exact_intentions),
                        implied(service.prefix, service.prefix_intentions)};
  }
  signature_ += otherwise == Default::kAllow ? '+' : '-';
  for (std::size_t resource = 0; resource < kResources; ++resource) {
    Table& table = tables_.at(resource);
    table.reserve(said.at(resource).size());
    for (const auto& [name, access] : said.at(resource)) {
      std::uint32_t parent = table.empty() ? kNoParent : static_cast<std::uint32_t>(table.size() - 1);
      while (parent != kNoParent && !name.starts_with(table[parent].name)) parent = table[parent].parent;
      table.push_back({std::string(name), access.exact, access.prefix, parent});
      // Lengths, not separators: names may have any byte in them.
      signature_ += std::to_string(resource) + ':' + std::to_string(name.size()) + ':';
      signature_ += name;
      signature_ += static_cast<char>('0' + static_cast<int>(access.exact));
      signature_ += static_cast<char>('0' + static_cast<int>(access.prefix));
    }
  }
}

/// The rule that counts for a name; with `exact` also one for just this name. All entries that the name
/// begins with are ancestors of the last one that is not behind it.
Access Authorizer::find(const Table& table, std::string_view name, bool exact) const {
  auto at = std::upper_bound(table.begin(), table.end(), name,
                             [](std::string_view wanted, const Entry& entry) { return wanted < entry.name; });
  if (at == table.begin()) return Access::kNone;
  auto index = static_cast<std::uint32_t>(at - table.begin() - 1);
  for (; index != kNoParent; index = table[index].parent) {
    const Entry& entry = table[index];
    if (!name.starts_with(entry.name)) continue;
    if (exact && entry.exact != Access::kNone && entry.name.size() == name.size()) return entry.exact;
    if (entry.prefix != Access::kNone) return entry.prefix;
  }
  return Access::kNone;
}

bool Authorizer::decide(Access rule, Access wanted) const {
  return rule == Access::kNone ? otherwise_ == Default::kAllow : grants(rule, wanted);
}

bool Authorizer::allows(Resource resource, Access wanted, std::string_view name) const {
  if (resource == Resource::kIntention && name == "*")
    return wanted == Access::kRead ? allows_any(resource, wanted) : allows_all(resource, wanted);
  if (withholds_other_spelling(resource, wanted, name)) return false;
  const Access rule = find(table(resource), has_names(resource) ? name : std::string_view(), true);
  if (rule != Access::kNone) return grants(rule, wanted);
  if (resource == Resource::kMesh || resource == Resource::kPeering)
    return allows(Resource::kOperator, wanted);
  return resource != Resource::kAcl && otherwise_ == Default::kAllow;
}

bool Authorizer::allows_keys_below(Access wanted, std::string_view prefix) const {
  const Table& keys = table(Resource::kKey);
  if (!decide(find(keys, prefix, false), wanted)) return false;
  const auto refuses = [wanted](Access rule) { return rule != Access::kNone && !grants(rule, wanted); };
  auto at = std::lower_bound(keys.begin(), keys.end(), prefix,
                             [](const Entry& entry, std::string_view name) { return entry.name < name; });
  for (; at != keys.end() && at->name.starts_with(prefix); ++at) {
    if (refuses(at->exact) || refuses(at->prefix)) return false;
  }
  return true;
}

bool Authorizer::reads_some_key_below(std::string_view prefix) const {
  const Table& keys = table(Resource::kKey);
  const auto shows = [prefix](const Entry& entry) {
    return entry.name.starts_with(prefix) &&
           (grants(entry.exact, Access::kRead) || grants(entry.prefix, Access::kRead));
  };
  return decide(find(keys, prefix, false), Access::kRead) || std::any_of(keys.begin(), keys.end(), shows);
}

bool Authorizer::reads_some_spelling(Resource resource, std::string_view name) const {
  const auto shows = [&](const Entry& entry) {
    return base::equal_ignoring_case(entry.name, name.substr(0, entry.name.size())) &&
           allows(resource, Access::kRead, entry.name + std::string(name.substr(entry.name.size())));
  };
  const Table& rules = table(resource);
  return allows(resource, Access::kRead, name) || std::any_of(rules.begin(), rules.end(), shows);
}

/// Service names ignore letter case and rules do not, so a rule for any spelling protects the service.
bool Authorizer::withholds_other_spelling(Resource resource, Access wanted, std::string_view name) const {
  if ((resource != Resource::kService && resource != Resource::kIntention) ||
      (!names_capitals_ && !has_capitals(name)))
    return false;
  const Table& rules = table(resource);
  return std::any_of(rules.begin(), rules.end(), [&](const Entry& entry) {
    if (!base::equal_ignoring_case(entry.name, name.substr(0, entry.name.size()))) return false;
    const Access rule = find(rules, entry.name + std::string(name.substr(entry.name.size())), true);
    return rule != Access::kNone && !grants(rule, wanted);
  });
}

bool Authorizer::allows_any(Resource resource, Access wanted) const {
  const Table& rules = table(resource);
  const auto allows = [wanted](const Entry& entry) {
    return (entry.exact != Access::kNone && grants(entry.exact, wanted)) ||
           (entry.prefix != Access::kNone && grants(entry.prefix, wanted));
  };
  if (std::any_of(rules.begin(), rules.end(), allows)) return true;
  return decide(find(rules, "", false), wanted);
}

bool Authorizer::allows_all(Resource resource, Access wanted) const {
  const Table& rules = table(resource);
  const auto refuses = [wanted](const Entry& entry) {
    return (entry.exact != Access::kNone && !grants(entry.exact, wanted)) ||
           (entry.prefix != Access::kNone && !grants(entry.prefix, wanted));
  };
  if (std::any_of(rules.begin(), rules.end(), refuses)) return false;
  return decide(find(rules, "", false), wanted);
}

bool Authorizer::sees_imported(Resource resource) const {
  return allows_any(Resource::kService, Access::kWrite) || allows_all(resource, Access::kRead);
}

}  // namespace discovery::acl
