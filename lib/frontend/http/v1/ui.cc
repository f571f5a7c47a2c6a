// /v1/internal/ui: catalog and health summaries for web interfaces.

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/v1/ui_summaries.h"
#include "lib/model/acl/acl.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/intention.h"

namespace discovery::http::v1 {
namespace {

/// Elsewhere than on the loop nobody is kept waiting, and the work is done at once.
void off_the_loop(Context& context, UniqueFunction<void()> work, UniqueFunction<void(Status)> done) {
  if (context.env.on_loop()) return context.renderings->run(std::move(work), std::move(done));
  work();
  done({});
}

void write_node(codec::JsonWriter& writer, const model::NodeDetail& row) {
  writer.begin_object();
  writer.field("ID", row.node->id);
  writer.field("Node", row.node->name);
  writer.field("PeerName", row.node->peer, {.omit_empty = true});
  writer.field("Address", row.node->address);
  writer.field("TaggedAddresses", row.node->tagged_addresses, {.null_if_empty = true});
  writer.field("Meta", row.node->meta, {.null_if_empty = true});
  writer.key("Services");
  writer.begin_array();
  for (const model::ServicePtr& service : row.services) {
    writer.element();
    writer.value(ServiceRow{*service});
  }
  writer.end_array();
  writer.key("Checks");
  writer.begin_array();
  for (const model::CheckPtr& check : row.checks) {
    writer.element();
    writer.value(CheckRow{*check});
  }
  writer.end_array();
  writer.end_object();
}

void render_nodes(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_array();
  if (const auto* rows = std::get_if<model::NodeDetails>(&value)) {
    for (const model::NodeDetail& row : *rows) {
      writer.element();
      write_node(writer, row);
    }
  }
  writer.end_array();
}

bool has_no_node(const model::Value& value) {
  const auto* rows = std::get_if<model::NodeDetails>(&value);
  return rows == nullptr || rows->empty();
}

void render_ui_node(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  write_node(writer, std::get<model::NodeDetails>(value).front());
}

void write_listed(codec::JsonWriter& writer, const SummaryKey& name, const ServiceSummary& summary) {
  writer.begin_object();
  write_summary(writer, name, summary);
  writer.field("ConnectedWithProxy", summary.proxies > 0);
  writer.field("ConnectedWithGateway", summary.behind_gateway);
  writer.end_object();
}

void write_services(codec::JsonWriter& writer, const model::Value& value,
                    const model::GatewayServices& links) {
  const auto* instances = std::get_if<model::CheckServiceNodes>(&value);
  ServiceSummaries summaries = instances == nullptr ? ServiceSummaries() : summarize(*instances);
  for (const model::GatewayServicePtr& link : links) {
    ++summaries[{link->gateway}].services_behind;
    if (const auto found = summaries.find({link->service}); found != summaries.end())
      found->second.behind_gateway = found->second.instances > 0;
  }
  writer.begin_array();
  for (const auto& [name, summary] : summaries) {
    writer.element();
    write_listed(writer, name, summary);
  }
  writer.end_array();
}

void render_ui_services(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  write_services(writer, value, {});
}

/// A list of services whose gateways are being asked what they lead to.
struct GatewayListing {
  using Form = model::SharedAnswer::Form;

  Context& context;
  model::Answer answer;
  Form form;
  UniqueFunction<void(Result<model::Answer>)> done;
  std::map<std::string, Result<model::Answer>> gateways{};
  std::atomic<std::size_t> awaited{0};

  /// Puts an answer that has nothing but its bytes in the place of the first. Any thread.
  void render() {
    model::GatewayServices links;
    bool filtered = answer.shared->filtered();
    for (const auto& [name, said] : gateways) {
      filtered |= said->shared->filtered();
      for (const model::GatewayServicePtr& link : std::get<model::GatewayServices>(said->value())) {
        if (link->gateway == name) links.push_back(link);
      }
    }
    auto whole = std::make_shared<const model::SharedAnswer>(model::CheckServiceNodes(), nullptr, filtered);
    whole->bytes(form, [&](const model::Value&) {
      const bool pretty = form == Form::kJsonPretty;
      std::string json;
      codec::JsonWriter writer(json, pretty ? codec::JsonStyle::kPretty : codec::JsonStyle::kCompact);
      write_services(writer, answer.value(), links);
      if (pretty) json += '\n';
      return json;
    });
    answer.shared = std::move(whole);
  }
};

void finish_listing(const std::shared_ptr<GatewayListing>& listing) {
  for (const auto& [name, said] : listing->gateways) {
    if (!said.ok()) return listing->done(said.status());
  }
  off_the_loop(
      listing->context, [listing] { listing->render(); },
      [listing](const Status& status) {
        listing->done(status.ok() ? Result<model::Answer>(listing->answer) : status);
      });
}

/// Asks nothing where no gateway is listed.
void add_gateways(Context& context, const model::Read& read, Format format, model::Answer answer,
                  UniqueFunction<void(Result<model::Answer>)> done) {
  const auto form = format.pretty ? GatewayListing::Form::kJsonPretty : GatewayListing::Form::kJson;
  const auto* instances = std::get_if<model::CheckServiceNodes>(&answer.value());
  // Only an answer without gateways is ever rendered by itself.
  if (instances == nullptr || answer.shared->find(form)) return done(std::move(answer));
  std::map<std::string, Result<model::Answer>> gateways;
  for (const model::CheckServiceNode& row : *instances) {
    if (!row.service->peer.empty()) continue;
    if (row.service->kind == model::kIngressGateway || row.service->kind == model::kTerminatingGateway)
      gateways.try_emplace(row.service->name.str(), model::Answer());
  }
  if (gateways.empty()) return done(std::move(answer));
  const std::size_t count = gateways.size();
  const std::shared_ptr<GatewayListing> listing(
      new GatewayListing{context, std::move(answer), form, std::move(done), std::move(gateways), count});
  for (auto& gateway : listing->gateways) {
    context.backend.query(model::ListGatewayServices{gateway.first}, read)
        .then([listing, &said = gateway.second](Result<model::Answer> result) {
          said = std::move(result);
          if (--listing->awaited == 0) finish_listing(listing);
        });
  }
}

constexpr View kNodeDetails{.render = render_nodes, .shows_consistency = false};
constexpr View kOneNodeDetails{.render = render_ui_node,
                               .is_missing = has_no_node,
                               .meta_when_missing = false,
                               .shows_consistency = false};
constexpr SupplementedView kServiceSummaries{{.render = render_ui_services, .shows_consistency = false},
                                             add_gateways};
constexpr View kOverview{.render = render_overview,
                         .shows_meta = false,
                         .shows_consistency = false,
                         .meta_with_errors = false,
                         .shares_bytes = false};

model::ListServiceHealth all_instances(std::string_view peer) {
  model::ListServiceHealth query;
  query.peer = peer.empty() ? model::kAllClusters : peer;
  query.role = model::ServiceRole::kAny;
  return query;
}

constexpr View kGatewayIntentions{.render = render_as<model::Intentions>, .shows_consistency = false};

/// As show(), for what shows more than its answer says: `write(writer, value)`.
template <class Write>
void show_with(Request& request, Reply reply, model::Query query, ReadParams params, Write write) {
  params.read.filter.clear();
  Context& context = request.context;
  ask(context, std::move(reply), std::move(query), std::move(params.read),
      [&context, write = std::move(write)](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        struct Job {
          Reply reply;
          model::Answer answer;
          std::string json{};
        };
        auto job = std::make_shared<Job>(Job{std::move(held), *answer});
        auto work = [job, write] {
          codec::JsonWriter writer(job->json, job->reply.style());
          write(writer, job->answer.value());
        };
        auto done = [job](const Status& status) {
          if (!status.ok()) return std::move(job->reply).fail(status);
          send_json(std::move(job->reply), job->answer.meta, std::move(job->json));
        };
        off_the_loop(context, std::move(work), std::move(done));
      });
}

/// GET /v1/internal/ui/nodes: all nodes, each with its services and checks.
void ui_nodes(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListNodeDetails{.peer = std::string(model::kAllClusters)},
       std::move(params), kNodeDetails);
}

/// GET /v1/internal/ui/node/:node: one of them.
void ui_node(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  params.read.filter.clear();  // not known here
  show(request, std::move(reply),
       model::ListNodeDetails{std::string(request.tail), std::string(request.params.get("peer"))},
       std::move(params), kOneNodeDetails);
}

/// GET /v1/internal/ui/services: all services, summed up over their instances.
void ui_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  show(request, std::move(reply), all_instances(request.params.get("peer")), std::move(params),
       kServiceSummaries);
}

/// GET /v1/internal/ui/catalog-overview: how many nodes, instances and checks are in which state.
void ui_catalog_overview(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  params.read.filter.clear();
  show(request, std::move(reply), model::ListNodeDetails{}, std::move(params), kOverview);
}

/// GET /v1/internal/ui/service-topology/:service: whom it speaks to through its proxies, and who to it.
void ui_service_topology(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_service_read(request, reply, params)) return;
  if (!request.params.has("kind")) return std::move(reply).text(400, "Missing service kind");
  const std::string kind(request.params.get("kind"));
  if (!kind.empty() && kind != model::kIngressGateway && kind != model::kApiGateway)
    return std::move(reply).text(400, "Unsupported service kind \"" + kind + "\"");
  const Options& options = request.context.options;
  show_with(request, std::move(reply),
            model::GetTopology{std::string(request.tail), kind, options.datacenter,
                               options.intentions_default_allow()},
            std::move(params), [&options](codec::JsonWriter& writer, const model::Value& value) {
              write_topology(writer, *std::get<model::Topologies>(value).front(), options.datacenter);
            });
}

/// GET /v1/internal/ui/gateway-services-nodes/:gateway: the services bound to it.
void ui_gateway_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing gateway name")) return;
  const Options& options = request.context.options;
  show_with(request, std::move(reply), model::ListGatewayInstances{std::string(request.tail)},
            std::move(params), [&options](codec::JsonWriter& writer, const model::Value& value) {
              write_gateway(writer, std::get<model::GatewayInstances>(value), options.dns_zones);
            });
}

/// GET /v1/internal/ui/gateway-intentions/:gateway: the intentions about these.
void ui_gateway_intentions(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing gateway name")) return;
  params.read.filter.clear();
  show(request, std::move(reply), model::ListIntentions{.gateway = std::string(request.tail)},
       std::move(params), kGatewayIntentions);
}

/// GET /v1/internal/ui/exported-services: what a peer is shown.
void ui_exported_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  if (request.params.get("peer").empty())
    return fail_with_meta(std::move(reply), {Code::kInternal, "must provide PeerName"});
  const Options& options = request.context.options;
  show_with(request, std::move(reply), model::ListExportedServices{std::string(request.params.get("peer"))},
            std::move(params), [&options](codec::JsonWriter& writer, const model::Value& value) {
              writer.begin_array();
              for (const std::string& name : std::get<model::Names>(value)) {
                writer.element();
                write_listed(writer, {name}, {.datacenter = options.datacenter});
              }
              writer.end_array();
            });
}

void render_login_methods(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_array();
  for (const model::AclRecord& record : std::get<model::AclRecords>(value)) {
    const model::AuthMethod& method = *std::get<model::AuthMethodPtr>(record);
    writer.element();
    writer.begin_object();
    writer.field("Name", method.name);
    writer.field("DisplayName", method.display_name);
    writer.field("Kind", method.type);
    writer.end_object();
  }
  writer.end_array();
}

constexpr View kLoginMethods{.render = render_login_methods, .shows_consistency = false};

/// GET /v1/internal/ui/oidc-auth-methods: what the login dialog offers. It needs no token.
void ui_oidc_auth_methods(Request& request, Reply reply) {
  if (!request.context.options.acl_enabled) return std::move(reply).text(401, "ACL support disabled");
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  params.read.filter.clear();
  params.read.min_index = 0;  // a made-up token would escape the limit on anonymous blocking queries
  show(request, std::move(reply), model::ListLoginMethods{}, std::move(params), kLoginMethods);
}

/// GET /v1/internal/ui/metrics-proxy/: there is none.
void ui_metrics_proxy(Request& request, Reply reply) {
  std::move(reply).text(
      404, request.context.options.ui.enabled ? "Metrics proxy is not enabled" : "UI is not enabled");
}

constexpr Route kUiRoutes[] = {
    {"/v1/internal/ui/catalog-overview", kGet, ui_catalog_overview, kOperator},
    {"/v1/internal/ui/exported-services", kGet, ui_exported_services},
    {"/v1/internal/ui/gateway-intentions/", kGet, ui_gateway_intentions},
    {"/v1/internal/ui/gateway-services-nodes/", kGet, ui_gateway_services},
    {"/v1/internal/ui/metrics-proxy/", kGet, ui_metrics_proxy},
    {"/v1/internal/ui/node/", kGet, ui_node},
    {"/v1/internal/ui/nodes", kGet, ui_nodes},
    {"/v1/internal/ui/oidc-auth-methods", kGet, ui_oidc_auth_methods},
    {"/v1/internal/ui/service-topology/", kGet, ui_service_topology},
    {"/v1/internal/ui/services", kGet, ui_services},
};

}  // namespace

std::span<const Route> ui_routes() { return kUiRoutes; }

}  // namespace discovery::http::v1
