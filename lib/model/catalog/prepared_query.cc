#include "lib/model/catalog/prepared_query.h"

#include <algorithm>
#include <span>
#include <utility>

#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/strings.h"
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
