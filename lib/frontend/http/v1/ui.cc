#include <algorithm>
#include <atomic>
#include <charconv>
#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/live/streams.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/model/catalog/overview.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::http::v1 {

// --- UI bodies ---------------------------------------------------------------------------------------------
// What Consul's web interface is told of services: sums over their instances.

/// A service, summed up over its instances.
struct ServiceSummary {
  std::string kind{};
  std::string datacenter{};
  std::set<std::string> nodes{};
  std::set<std::string> tags{};
  std::set<std::string> external_sources{};
  std::size_t instances = 0;
  std::map<std::pair<std::string, std::string>, std::string> checks{};  ///< by node and id: their states
  std::size_t proxies = 0;                                              ///< that speak for it
  std::size_t transparent_proxies = 0;
  bool connect_native = false;
  std::vector<std::string> addresses{};  ///< where an ingress gateway offers it
  std::size_t services_behind = 0;       ///< of a gateway: each once for each port
  bool behind_gateway = false;           ///< one that has instances

  model::HealthCounts count_checks() const;
};

/// By name. A service that only proxies speak for is there as well.
using ServiceSummaries = std::map<std::string, ServiceSummary>;
ServiceSummaries summarize(const model::CheckServiceNodes& instances);

/// Writes the members that all lists of services have; the object is begun and ended by the caller.
void write_summary(codec::JsonWriter& writer, const std::string& name, const ServiceSummary& summary);

/// Writes whom a service speaks to, and who speaks to it.
void write_topology(codec::JsonWriter& writer, const model::Topology& topology,
                    const std::string& datacenter);

/// Writes the services behind a gateway. `zones`: where DNS names end, as in "dc1.consul"; an ingress gateway
/// offers those of services that have no hosts of their own.
void write_gateway(codec::JsonWriter& writer, const model::GatewayInstances& services,
                   const std::vector<std::string>& zones);

/// Appends how many nodes, instances of each service, and checks of each name are in which state.
void render_overview(std::string& out, const model::Value& value, codec::JsonStyle style);

namespace {

constexpr std::string_view kTransparent = "transparent";

template <class Texts>
void write_list(codec::JsonWriter& writer, std::string_view name, const Texts& texts) {
  writer.key(name);
  if (texts.empty()) return writer.null();
  writer.begin_array();
  for (const std::string& text : texts) {
    writer.element();
    writer.string(text);
  }
  writer.end_array();
}

bool is_proxy(const model::ServiceInstance& service) {
  return service.kind == model::kConnectProxy && service.proxy;
}

void write_neighbour(codec::JsonWriter& writer, const std::string& name, const ServiceSummary& summary,
                     const model::Neighbour& neighbour) {
  writer.element();
  writer.begin_object();
  write_summary(writer, name, summary);
  writer.field("Source", neighbour.source);
  writer.field("Intention", neighbour.intention);
  writer.end_object();
}

void write_neighbours(codec::JsonWriter& writer, std::string_view name, const model::Neighbours& neighbours,
                      const std::string& datacenter) {
  writer.key(name);
  writer.begin_array();
  for (const auto& [service, summary] : summarize(neighbours.instances)) {
    if (!summary.kind.empty() && summary.kind != model::kIngressGateway && summary.kind != model::kApiGateway)
      continue;
    const auto found = neighbours.by_name.find(service);
    write_neighbour(writer, service, summary,
                    found == neighbours.by_name.end() ? model::Neighbour() : found->second);
  }
  for (const auto& [service, neighbour] : neighbours.by_name) {
    if (neighbour.source == model::kRoutingSource)
      write_neighbour(writer, service, {.datacenter = datacenter}, neighbour);
  }
  writer.end_array();
}

void write_counts(codec::JsonWriter& writer, std::string_view name, const model::HealthCounts& counts) {
  writer.element();
  writer.begin_object();
  writer.field("Name", name, {.omit_empty = true});
  writer.field("Total", std::uint64_t{counts.total()});
  writer.field("Passing", std::uint64_t{counts.passing});
  writer.field("Warning", std::uint64_t{counts.warning});
  writer.field("Critical", std::uint64_t{counts.critical});
  writer.end_object();
}

void write_all_counts(codec::JsonWriter& writer, std::string_view name,
                      const std::map<std::string, model::HealthCounts>& all) {
  writer.key(name);
  writer.begin_array();
  for (const auto& [of, counts] : all) write_counts(writer, of, counts);
  writer.end_array();
}

}  // namespace

model::HealthCounts ServiceSummary::count_checks() const {
  model::HealthCounts counts;
  for (const auto& [check, status] : checks) counts.add(status);
  return counts;
}

ServiceSummaries summarize(const model::CheckServiceNodes& instances) {
  ServiceSummaries summaries;
  for (const model::CheckServiceNode& row : instances) {
    const model::ServiceInstance& service = *row.service;
    ServiceSummary& summary = summaries[std::string(service.name)];
    summary.kind = service.kind;
    summary.datacenter = row.node->datacenter;
    summary.nodes.insert(std::string(row.node->name));
    ++summary.instances;
    summary.connect_native |= service.connect.native;
    for (const model::Text& tag : service.tags) summary.tags.insert(std::string(tag));
    if (const model::Text* source = service.meta.find("external-source");
        source != nullptr && !source->empty())
      summary.external_sources.insert(std::string(*source));
    ServiceSummary* destination = nullptr;
    if (is_proxy(service)) {
      destination = &summaries[service.proxy->destination_service_name];
      ++destination->proxies;
      if (service.proxy->mode == kTransparent) ++destination->transparent_proxies;
    }
    for (const model::CheckPtr& check : row.checks) {
      const std::pair id(std::string(row.node->name), std::string(check->check_id));
      summary.checks[id] = check->status.str();
      if (destination != nullptr) destination->checks[id] = check->status.str();
    }
  }
  return summaries;
}

void write_summary(codec::JsonWriter& writer, const std::string& name, const ServiceSummary& summary) {
  const model::HealthCounts checks = summary.count_checks();
  writer.field("Kind", summary.kind, {.omit_empty = true});
  writer.field("Name", name);
  writer.field("Datacenter", summary.datacenter);
  write_list(writer, "Tags", summary.tags);
  write_list(writer, "Nodes", summary.nodes);
  write_list(writer, "ExternalSources", summary.external_sources);
  writer.field("InstanceCount", std::uint64_t{summary.instances});
  writer.field("ChecksPassing", std::uint64_t{checks.passing});
  writer.field("ChecksWarning", std::uint64_t{checks.warning});
  writer.field("ChecksCritical", std::uint64_t{checks.critical});
  writer.key("GatewayConfig");
  writer.begin_object();
  writer.field("AssociatedServiceCount", std::uint64_t{summary.services_behind}, {.omit_empty = true});
  writer.field("Addresses", summary.addresses, {.omit_empty = true});
  writer.end_object();
  writer.field("TransparentProxy", summary.proxies > 0 && summary.proxies == summary.transparent_proxies);
  writer.field("ConnectNative", summary.connect_native);
}

void write_topology(codec::JsonWriter& writer, const model::Topology& topology,
                    const std::string& datacenter) {
  writer.begin_object();
  writer.field("Protocol", topology.protocol);
  writer.field("TransparentProxy", topology.is_transparent);
  write_neighbours(writer, "Upstreams", topology.upstreams, datacenter);
  write_neighbours(writer, "Downstreams", topology.downstreams, datacenter);
  writer.field("FilteredByACLs", topology.filtered);
  writer.end_object();
}

void write_gateway(codec::JsonWriter& writer, const model::GatewayInstances& services,
                   const std::vector<std::string>& zones) {
  model::CheckServiceNodes instances;
  for (const model::ServedService& service : services)
    instances.insert(instances.end(), service.instances.begin(), service.instances.end());
  ServiceSummaries summaries = summarize(instances);
  for (const model::ServedService& service : services) {
    const model::GatewayService& row = *service.row;
    ServiceSummary& summary = summaries[row.service];
    if (row.port == 0) continue;
    std::vector<std::string> hosts = row.hosts;
    if (hosts.empty()) {
      for (const std::string& zone : zones) hosts.push_back(row.service + ".ingress." + zone);
    }
    for (std::string& host : hosts) {
      host.erase(host.find_last_not_of('.') + 1);
      host += ":" + std::to_string(row.port);
      if (std::find(summary.addresses.begin(), summary.addresses.end(), host) == summary.addresses.end())
        summary.addresses.push_back(std::move(host));
    }
  }
  writer.begin_array();
  for (const auto& [name, summary] : summaries) {
    writer.element();
    writer.begin_object();
    write_summary(writer, name, summary);
    writer.end_object();
  }
  writer.end_array();
}

void render_overview(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto* rows = std::get_if<model::NodeDetails>(&value);
  const model::Overview overview = rows == nullptr ? model::Overview() : model::summarize(*rows);
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  writer.key("Nodes");
  writer.begin_array();
  write_counts(writer, {}, overview.nodes);
  writer.end_array();
  write_all_counts(writer, "Services", overview.services);
  write_all_counts(writer, "Checks", overview.checks);
  writer.end_object();
}

// --- UI ----------------------------------------------------------------------------------------------------
// What web interfaces ask: catalog and health, summed up; and the live connection of our own.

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

void write_listed(codec::JsonWriter& writer, const std::string& name, const ServiceSummary& summary) {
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
    ++summaries[link->gateway].services_behind;
    if (const auto found = summaries.find(link->service); found != summaries.end())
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

void render_none(std::string& out, const model::Value&, codec::JsonStyle) { out += "[]"; }

constexpr View kNodeDetails{.render = render_nodes, .shows_consistency = false};
constexpr View kOneNodeDetails{.render = render_ui_node,
                               .is_missing = has_no_node,
                               .meta_when_missing = false,
                               .shows_consistency = false};
constexpr SupplementedView kServiceSummaries{{.render = render_ui_services, .shows_consistency = false},
                                             add_gateways};
constexpr View kNothing{.render = render_none, .shows_consistency = false, .shares_bytes = false};
constexpr View kOverview{.render = render_overview,
                         .shows_meta = false,
                         .shows_consistency = false,
                         .meta_with_errors = false,
                         .shares_bytes = false};

model::ListServiceHealth all_instances() {
  model::ListServiceHealth query;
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

}  // namespace

void ui_nodes(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  show(request, std::move(reply), model::ListNodeDetails{}, std::move(params), kNodeDetails);
}

void ui_node(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing node name")) return;
  params.read.filter.clear();               // not known here
  if (!request.params.get("peer").empty())  // nothing is imported from peers
    params.rewrite = [](model::Value& value) { value = model::NodeDetails(); };
  show(request, std::move(reply), model::ListNodeDetails{std::string(request.tail)}, std::move(params),
       kOneNodeDetails);
}

void ui_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  // Nothing is imported from peers yet.
  if (!request.params.get("peer").empty())
    return show(request, std::move(reply), all_instances(), std::move(params), kNothing);
  show(request, std::move(reply), all_instances(), std::move(params), kServiceSummaries);
}

void ui_catalog_overview(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_common_read(request, reply, params)) return;
  params.read.filter.clear();
  show(request, std::move(reply), model::ListNodeDetails{}, std::move(params), kOverview);
}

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

void ui_gateway_services(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing gateway name")) return;
  const Options& options = request.context.options;
  show_with(request, std::move(reply), model::ListGatewayInstances{std::string(request.tail)},
            std::move(params), [&options](codec::JsonWriter& writer, const model::Value& value) {
              write_gateway(writer, std::get<model::GatewayInstances>(value), options.dns_zones);
            });
}

void ui_gateway_intentions(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing gateway name")) return;
  params.read.filter.clear();
  show(request, std::move(reply), model::ListIntentions{.gateway = std::string(request.tail)},
       std::move(params), kGatewayIntentions);
}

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
                write_listed(writer, name, {.datacenter = options.datacenter});
              }
              writer.end_array();
            });
}

void ui_metrics_proxy(Request& request, Reply reply) {
  std::move(reply).text(
      404, request.context.options.ui.enabled ? "Metrics proxy is not enabled" : "UI is not enabled");
}

namespace {

template <class Number>
bool read_number(std::string_view text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return !text.empty() && error == std::errc() && end == text.data() + text.size();
}

/// Takes the text up to the next space, or all that is left.
std::string_view take_word(std::string_view& text) {
  const std::size_t end = std::min(text.find(' '), text.size());
  const std::string_view word = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return word;
}

/// What a page wants to see. kInvalidArgument.
Result<live::Streams::Wishes> read_wishes(const Request& request) {
  live::Streams::Wishes wishes;
  for (const Params::Param& param : request.params) {
    if (param.name != "watch") continue;
    std::string_view text = param.value;
    live::Streams::Wish wish;
    if (!read_number(take_word(text), wish.number)) return invalid_argument("a watch begins with its number");
    const std::string_view topic = take_word(text);
    wish.topic = live::find_topic(topic);
    if (wish.topic == nullptr) return invalid_argument("nothing is called " + std::string(topic));
    wish.version = take_word(text);
    wish.argument = text;
    wishes.push_back(std::move(wish));
  }
  if (wishes.size() > live::Streams::kMaxWatches)
    return invalid_argument("a page may watch " + std::to_string(live::Streams::kMaxWatches) +
                            " things at a time");
  return wishes;
}

/// Answers, if there is no interface or the request makes no sense.
bool refuse_live(const Request& request, Reply& reply, const Result<live::Streams::Wishes>& wishes) {
  if (!request.context.options.ui.enabled) {
    std::move(reply).text(404, "UI is not enabled");
  } else if (!wishes.ok()) {
    std::move(reply).refuse(wishes.status());
  } else {
    return false;
  }
  return true;
}

}  // namespace

void ui_live(Request& request, Reply reply) {
  const auto wishes = read_wishes(request);
  if (refuse_live(request, reply, wishes)) return;
  live::Streams& streams = request.context.live;
  if (const Status status = streams.admit(); !status.ok())
    return std::move(reply).over_limit(429, "live_streams", std::string(status.message()));
  streams.open(std::move(reply), *wishes, request.call());
}

void ui_live_change(Request& request, Reply reply) {
  const auto wishes = read_wishes(request);
  if (refuse_live(request, reply, wishes)) return;
  std::uint64_t turn = 0;
  if (!read_number(request.params.get("turn"), turn))
    return std::move(reply).text(400, "turn must be a number");
  const Status status = request.context.live.change(request.tail, turn, *wishes, request.call());
  if (!status.ok()) return std::move(reply).fail(status);
  std::move(reply).empty(204);
}

}  // namespace discovery::http::v1
