#include "lib/model/catalog/prepared_query.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/filter/pattern.h"
#include "lib/foundation/hcl/interpolation.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"

namespace discovery::model {
namespace {

/// What Consul shows instead of a token that one may not see.
constexpr std::string_view kHiddenToken = "<hidden>";

constexpr std::string_view kConsulKeys = "consul-";

/// How far back from the front the near node may be to be taken there.
constexpr std::size_t kNearRange = 10;

Status check_service(const ServiceQuery& service) {
  if (service.service.empty()) return invalid_argument("Must provide a Service name to query");
  const QueryFailoverOptions& failover = service.failover;
  if (failover.nearest_n < 0)
    return invalid_argument("Bad NearestN '" + std::to_string(failover.nearest_n) + "', must be >= 0");
  const bool names_datacenters =
      failover.nearest_n != 0 || (failover.datacenters && !failover.datacenters->empty());
  if (names_datacenters && failover.targets && !failover.targets->empty())
    return invalid_argument("Targets cannot be populated with NearestN or Datacenters");
  if (service.node_meta) {
    Labels own;  // those that Consul sets itself may be asked for
    for (const auto& [key, value] : *service.node_meta) {
      if (!key.str().starts_with(kConsulKeys)) own.set(key.str(), value.str());
    }
    if (Status status = validate_meta(own); !status.ok()) return status;
  }
  if (!service.sameness_group.empty())
    return invalid_argument("sameness-groups are an enterprise-only feature");
  return {};
}

Status check_dns(const QueryDNSOptions& dns) {
  if (dns.ttl.empty()) return {};
  const auto ttl = base::parse_go_duration(dns.ttl);
  if (!ttl.ok())
    return invalid_argument("Bad DNS TTL '" + dns.ttl + "': " + std::string(ttl.status().message()));
  if (*ttl < Duration::zero())
    return invalid_argument("DNS TTL '" + std::to_string(ttl->count()) + "', must be >=0");
  return {};
}

/// Calls `visit(path, text)` for each text that says which instances are wanted, until one fails.
template <class Visit>
class Walk {
 public:
  explicit Walk(Visit visit) : visit_(std::move(visit)) {}

  Status over(ServiceQuery& query) {
    one(".Service", query.service);
    one(".SamenessGroup", query.sameness_group);
    list(".Failover.Datacenters", query.failover.datacenters);
    if (query.failover.targets) {
      for (std::size_t at = 0; at < query.failover.targets->size(); ++at) {
        const std::string path = ".Failover.Targets[" + std::to_string(at) + "]";
        one(path + ".Peer", (*query.failover.targets)[at].peer);
        one(path + ".Datacenter", (*query.failover.targets)[at].datacenter);
      }
    }
    list(".IgnoreCheckIDs", query.ignore_check_ids);
    one(".Near", query.near);
    list(".Tags", query.tags);
    map(".NodeMeta", query.node_meta);
    map(".ServiceMeta", query.service_meta);
    one(".Peer", query.peer);
    return std::move(status_);
  }

 private:
  void one(const std::string& path, std::string& text) {
    if (status_.ok()) status_ = visit_(path, text);
  }
  void list(const std::string& path, std::optional<std::vector<std::string>>& texts) {
    if (!texts) return;
    for (std::size_t at = 0; at < texts->size(); ++at)
      one(path + "[" + std::to_string(at) + "]", (*texts)[at]);
  }
  void map(const std::string& path, std::optional<Labels>& labels) {
    if (!labels) return;
    Labels changed;
    for (const auto& [key, value] : *labels) {
      std::string text = value.str();
      one(path + "[" + key.str() + "]", text);
      changed.set(key.str(), text);
    }
    *labels = std::move(changed);
  }

  Visit visit_;
  Status status_;
};

Result<std::vector<std::string>> find_groups(const std::string& regexp, std::string_view name) {
  if (regexp.empty()) return std::vector<std::string>();
  const Result<filter::Pattern> pattern = filter::Pattern::compile(regexp);
  if (!pattern.ok()) return invalid_argument("Bad Regexp: " + std::string(pattern.status().message()));
  return pattern->find_groups(name);
}

}  // namespace

Status validate(const PreparedQuery& query) {
  const auto invalid = [](const std::string& what) {
    return invalid_argument("Invalid prepared query: " + what);
  };
  if (query.name.empty() && !query.is_template() && query.session.empty())
    return invalid("Must be bound to a session");
  if (query.token == kHiddenToken) {
    return invalid("Bad Token '" + query.token +
                   "', it looks like a query definition with a redacted token was submitted");
  }
  if (Status status = check_service(query.service); !status.ok())
    return invalid(std::string(status.message()));
  if (Status status = check_dns(query.dns); !status.ok()) return invalid(std::string(status.message()));
  return {};
}

Status check_template(const PreparedQuery& query) {
  const QueryTemplateOptions& options = query.template_options;
  Status wrong;
  if (options.type != kNamePrefixMatch) {
    wrong = invalid_argument("Bad Template.Type '" + options.type + "'");
  } else {
    // All texts are read before the first is filled in, as their errors come in that order.
    ServiceQuery copy = query.service;
    wrong = Walk([](const std::string& path, const std::string& text) -> Status {
              const Result<hcl::Interpolation> parsed = hcl::Interpolation::parse(text);
              if (parsed.ok()) return {};
              return invalid_argument("Bad format '" + text + "' in Service" + path + ": " +
                                      std::string(parsed.status().message()));
            }).over(copy);
  }
  if (wrong.ok()) wrong = fill_in(query, query.name, {}).status();
  if (wrong.ok()) return {};
  return {Code::kFailedPrecondition, "failed compiling template: " + std::string(wrong.message())};
}

Result<PreparedQuery> fill_in(const PreparedQuery& query, std::string_view name, std::string_view segment) {
  const Result<std::vector<std::string>> groups = find_groups(query.template_options.regexp, name);
  if (!groups.ok()) return groups.status();
  const std::string_view suffix = name.starts_with(query.name) ? name.substr(query.name.size()) : name;
  const std::array<std::pair<std::string_view, std::string_view>, 4> variables{{{"name.full", name},
                                                                                {"name.prefix", query.name},
                                                                                {"name.suffix", suffix},
                                                                                {"agent.segment", segment}}};
  const hcl::Scope scope{variables, *groups};
  PreparedQuery filled = query;
  Status status = Walk([&scope](const std::string& path, std::string& text) -> Status {
                    if (text.find('$') == std::string::npos) return {};
                    const Result<hcl::Interpolation> parsed = hcl::Interpolation::parse(text);
                    Result<std::string> value =
                        parsed.ok() ? parsed->evaluate(scope) : Result<std::string>(parsed.status());
                    if (!value.ok()) {
                      return invalid_argument("Bad evaluation for '" + text + "' in Service" + path + ": " +
                                              std::string(value.status().message()));
                    }
                    text = *std::move(value);
                    return {};
                  }).over(filled.service);
  if (!status.ok()) return status;
  if (query.template_options.remove_empty_tags) {
    if (!filled.service.tags) filled.service.tags.emplace();
    std::erase(*filled.service.tags, std::string());
  }
  return filled;
}

bool matches_tags(const ServiceQuery& query, const ServiceInstance& instance) {
  if (!query.tags) return true;
  return std::all_of(query.tags->begin(), query.tags->end(), [&](std::string_view tag) {
    const bool wanted = !tag.starts_with('!');
    if (!wanted) tag.remove_prefix(1);
    const bool has = std::any_of(instance.tags.begin(), instance.tags.end(),
                                 [tag](const Text& own) { return base::equal_ignoring_case(own, tag); });
    return has == wanted;
  });
}

bool is_healthy(const ServiceQuery& query, const std::vector<CheckPtr>& checks) {
  return std::all_of(checks.begin(), checks.end(), [&query](const CheckPtr& check) {
    const bool passes = query.only_passing ? check->status == kPassing : !is_failing(check->status);
    if (passes || !query.ignore_check_ids) return passes;
    const std::vector<std::string>& ignored = *query.ignore_check_ids;
    return std::find(ignored.begin(), ignored.end(), check->check_id.str()) != ignored.end();
  });
}

std::vector<const CheckServiceNode*> in_turn(const QueryExecution& found, std::uint64_t draw,
                                             std::size_t limit) {
  std::vector<const CheckServiceNode*> order;
  order.reserve(found.nodes.size());
  for (const CheckServiceNode& node : found.nodes) order.push_back(&node);
  base::Draw random(draw);
  std::span<const CheckServiceNode*> rest(order);
  for (const std::size_t equal : found.ties) {
    const auto tied = rest.first(std::min(equal, rest.size()));
    for (std::size_t left = tied.size(); left > 1; --left)
      std::swap(tied[left - 1], tied[random.below(left)]);
    rest = rest.subspan(tied.size());
  }
  if (!found.near.empty()) {
    const auto range = std::span(order).first(std::min(kNearRange, order.size()));
    const auto own = std::find_if(range.begin(), range.end(), [&found](const CheckServiceNode* node) {
      return base::equal_ignoring_case(node->node->name, found.near);
    });
    if (own != range.end()) std::swap(*range.begin(), *own);
  }
  if (limit != 0 && order.size() > limit) order.resize(limit);
  return order;
}

}  // namespace discovery::model
