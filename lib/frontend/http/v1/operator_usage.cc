// /v1/operator/usage: service instance counts.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"

namespace discovery::http::v1 {
namespace {

constexpr std::string_view kMeshKinds[] = {"api-gateway",     "connect-native", "connect-proxy",
                                           "ingress-gateway", "mesh-gateway",   "terminating-gateway"};

std::string render_usage(const model::Counts& counts, const std::string& datacenter, const Meta& meta,
                         std::string_view consistency, codec::JsonStyle style) {
  const auto count_of = [&](std::string_view of) {
    for (const model::Count& count : counts) {
      if (count.of == of) return std::uint64_t{count.number};
    }
    return std::uint64_t{0};
  };
  std::string json;
  codec::JsonWriter writer(json, style);
  writer.begin_object();
  writer.key("Usage");
  writer.begin_object();
  writer.key(datacenter);
  writer.begin_object();
  writer.field("Services", count_of("services"));
  writer.field("ServiceInstances", count_of("instances"));
  writer.key("ConnectServiceInstances");
  writer.begin_object();
  for (const std::string_view kind : kMeshKinds) writer.field(kind, count_of(kind));
  writer.end_object();
  writer.field("BillableServiceInstances", count_of("billable"));
  writer.field("Nodes", count_of("nodes"));
  writer.end_object();
  writer.end_object();
  write_query_meta(writer, meta, consistency);
  writer.end_object();
  return json;
}

/// GET /v1/operator/usage: how many instances there are, by kind.
/// Consul's index is that of the services. So who waits, waits for these, and then all is counted.
void operator_usage(Request& request, Reply reply) {
  ReadParams params;
  Status status = check_namespace(request);
  if (status.ok()) status = parse_read(request, params);
  if (!status.ok()) return std::move(reply).refuse(status);
  params.read.filter.clear();
  params.read.near.clear();
  params.read.call.datacenter.clear();  // whichever is named
  Context& context = request.context;
  const Consistency consistency = params.read.consistency;
  const Call call = params.read.call;
  ask(context, std::move(reply), model::ListServices{}, std::move(params.read),
      [&context, consistency, call](Reply held, const Result<model::Answer>& services) {
        if (!services.ok()) return fail_with_meta(std::move(held), services.status());
        model::Read read;
        read.consistency = consistency;
        read.call = call;
        ask(context, std::move(held), model::CountRecords{}, std::move(read),
            [&context, consistency, meta = services->meta](Reply last, const Result<model::Answer>& answer) {
              if (!answer.ok()) return fail_with_meta(std::move(last), answer.status());
              std::string json = render_usage(rows_in<model::Counts>(*answer), context.options.datacenter,
                                              meta, to_string(consistency), last.style());
              send_json(std::move(last), meta, std::move(json), to_string(consistency));
            });
      });
}

constexpr Route kOperatorUsageRoutes[] = {
    {"/v1/operator/usage", kGet, operator_usage},
};

}  // namespace

std::span<const Route> operator_usage_routes() { return kOperatorUsageRoutes; }

}  // namespace discovery::http::v1
