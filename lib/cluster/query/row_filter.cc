// Applies a filter expression to the rows of a result.

#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "lib/cluster/query/evaluation.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/filter/filter.h"
#include "lib/foundation/filter/schema.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/mesh/intention.h"

namespace discovery::query {
namespace {

const model::Node& filtered_record(const model::NodePtr& node) { return *node; }
const model::ServiceInstance& filtered_record(const model::ServicePtr& service) { return *service; }
const model::HealthCheck& filtered_record(const model::CheckPtr& check) { return *check; }
const model::ServiceNode& filtered_record(const model::ServiceNode& row) { return row; }
const model::CheckServiceNode& filtered_record(const model::CheckServiceNode& row) { return row; }
const model::NodeDetail& filtered_record(const model::NodeDetail& row) { return row; }
const model::Intention& filtered_record(const model::IntentionPtr& intention) { return *intention; }

/// What a filter sees of service-defaults, the only configuration entries that are filtered.
struct ServiceDefaults {
  std::string kind, name, protocol, mode, mutual_tls_mode, external_sni, balance;
  model::MeshGateway mesh_gateway;
  model::TransparentProxy transparent_proxy;
  std::int64_t max_connections = 0, connect_timeout = 0, request_timeout = 0;
  model::Labels meta;
};
template <class Archive, codec::Described<ServiceDefaults> R>
void describe(Archive& archive, R& entry) {
  archive.field("Kind", entry.kind);
  archive.field("Name", entry.name);
  archive.field("Protocol", entry.protocol);
  archive.field("Mode", entry.mode);
  archive.field("TransparentProxy", entry.transparent_proxy);
  archive.field("MutualTLSMode", entry.mutual_tls_mode);
  archive.field("MeshGateway", entry.mesh_gateway);
  archive.field("ExternalSNI", entry.external_sni);
  archive.field("MaxInboundConnections", entry.max_connections);
  archive.field("LocalConnectTimeoutMs", entry.connect_timeout);
  archive.field("LocalRequestTimeoutMs", entry.request_timeout);
  archive.field("BalanceInboundConnections", entry.balance);
  archive.field("Meta", entry.meta);
}
ServiceDefaults filtered_record(const model::ConfigEntryPtr& entry) {
  ServiceDefaults row;
  (void)codec::from_json(codec::to_json(entry->root()), row, {.ignore_unknown_fields = true});
  return row;
}

template <class List>
Status filter_list(List& rows, std::string_view expression, const std::atomic<bool>& stop) {
  using Record = std::remove_cvref_t<decltype(filtered_record(rows.front()))>;
  Result<filter::Filter> filter = filter::Filter::compile(expression, filter::schema_of<Record>());
  if (!filter.ok()) return filter.status();
  Status failure;
  using std::erase_if;
  erase_if(rows, [&](const auto& row) {
    if (stop.load(std::memory_order_relaxed)) return true;
    Result<bool> match = filter->matches(filtered_record(row));
    if (!match.ok()) failure = match.status();
    return match.ok() && !*match;
  });
  if (stop.load(std::memory_order_relaxed)) return {Code::kCancelled, "the query was cancelled"};
  return failure;
}

}  // namespace

Status filter_rows(model::Value& value, std::string_view expression, const std::atomic<bool>& stop) {
  if (expression.empty()) return {};
  return std::visit(
      [&](auto& rows) -> Status {
        if constexpr (std::is_same_v<std::decay_t<decltype(rows)>, model::NodeServices>) {
          return filter_list(rows.services, expression, stop);
        } else if constexpr (requires { filtered_record(rows.front()); }) {
          return filter_list(rows, expression, stop);
        } else {
          return {};
        }
      },
      value);
}

}  // namespace discovery::query
