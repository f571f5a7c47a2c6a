#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdio>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/json_size.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/rendering.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"

namespace discovery::http::v1 {
namespace {

/// Answers what is wrong with a check; returns whether something is.
bool refuse_check(Reply& reply, const model::CheckSpec& spec, const char* bad_status,
                  const std::string& what = "Invalid check: ") {
  const bool known = spec.status.empty() || model::is_check_status(spec.status);
  const Status status = model::validate(spec);
  if (status.ok() && known) return false;
  std::move(reply).text(400, status.ok() ? bad_status : what + std::string(status.message()));
  return true;
}

bool refuse_check(Reply& reply, const CheckBody& body, const char* bad_status) {
  return refuse_check(reply, to_spec(CheckBody(body)), bad_status);
}

constexpr const char* kBadServiceStatus = "Status for checks must 'passing', 'warning', 'critical'";

void report(Request& request, Reply reply, std::string_view status) {
  finish(std::move(reply),
         request.context.agent.update_check(std::string(request.tail), std::string(status),
                                            std::string(request.params.get("note")), caller(request)),
         kBadRequest);
}

/// Answers with an object of the items, each written by `write`; off the loop if that takes long, so that it
/// may use nothing but what it holds.
template <class Item, class Write>
void send_object(Context& context, Reply reply, OwnList asked, std::vector<Item> items, Write write) {
  struct List {
    OwnList asked;
    std::vector<Item> items;
    std::string json{};
  };
  const bool is_short = json_size(std::span<const Item>(items), kLongJson) <= kLongJson;
  auto list = std::make_shared<List>(List{std::move(asked), std::move(items)});
  auto render = [list, style = reply.style(), write = std::move(write)] {
    codec::JsonWriter writer(list->json, style);
    writer.begin_object();
    for (const Item& item : list->items) write(writer, item);
    writer.end_object();
    list->items = std::vector<Item>();  // freeing them is part of the work
  };
  auto send = [list, reply = std::move(reply)](const Status& done) mutable {
    if (!done.ok()) return std::move(reply).fail(done);
    list->asked.send(std::move(reply), std::move(list->json));
  };
  if (is_short || !context.env.on_loop()) {
    render();
    return send({});
  }
  context.renderings->run(std::move(render), std::move(send));
}

}  // namespace

void agent_services(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  const OwnList asked(request, model::LocalAgent::Listing::kServices);
  asked.agent.services(asked.filter, asked.call)
      .then([reply = std::move(reply), asked,
             &context = request.context](Result<std::vector<model::AgentService>> services) mutable {
        if (!services.ok()) return std::move(reply).fail(services.status());
        send_object(context, std::move(reply), asked, *std::move(services),
                    [datacenter = context.options.datacenter](codec::JsonWriter& writer,
                                                              const model::AgentService& item) {
                      writer.key(item.service->id);
                      writer.value(model::AgentServiceView{*item.service, datacenter});
                    });
      });
}

void agent_service(Request& request, Reply reply) {
  model::Read read;
  if (Status status = parse_wait(request, read); !status.ok()) return std::move(reply).refuse(status);
  if (refuse_namespace(request, reply)) return;
  Call call = caller(request);
  std::string hash(request.params.get("hash"));
  if (!hash.empty()) call.stop = stop_on_disconnect(reply);
  request.context.agent.service(std::string(request.tail), std::move(hash), read.wait, std::move(call))
      .then([reply = std::move(reply),
             &options = request.context.options](Result<model::AgentService> found) mutable {
        if (!found.ok()) return std::move(reply).fail(found.status());
        http1::Response response = reply.response();
        response.headers.add("X-Consul-Contenthash", found->content_hash);
        response.headers.add("Content-Type", kJsonType);
        std::string json;
        codec::append_json(json,
                           model::AgentServiceView{*found->service, options.datacenter, found->content_hash},
                           reply.style());
        reply.end_json(json);
        response.body = std::move(json);
        std::move(reply).send(std::move(response));
      });
}

void agent_checks(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  const OwnList asked(request, model::LocalAgent::Listing::kChecks);
  asked.agent.checks(asked.filter, asked.call)
      .then([reply = std::move(reply), asked,
             &context = request.context](Result<std::vector<model::CheckPtr>> checks) mutable {
        if (!checks.ok()) return std::move(reply).fail(checks.status());
        send_object(context, std::move(reply), asked, *std::move(checks),
                    [](codec::JsonWriter& writer, const model::CheckPtr& check) {
                      writer.key(check->check_id);
                      writer.value(check);
                    });
      });
}

void agent_service_register(Request& request, Reply reply) {
  ServiceBody body;
  if (!read_body(request, reply, body)) return;
  if (body.name.empty()) return std::move(reply).text(400, "Missing service name");
  if (Status status = check_ports(body); !status.ok()) return std::move(reply).refuse(status);
  std::vector<ServiceCheckBody> checks = take_checks(body);
  for (const ServiceCheckBody& check : checks) {
    if (refuse_check(reply, check, kBadServiceStatus)) return;
  }
  model::ServiceSpec spec;
  spec.sidecar = to_sidecar(body.connect);
  if (spec.sidecar) {
    for (const model::CheckSpec& check : spec.sidecar->checks) {
      if (refuse_check(reply, check, kBadServiceStatus, "Invalid check in sidecar_service: ")) return;
    }
  }
  spec.token = std::move(body.token);
  spec.service = to_instance(std::move(body));
  for (ServiceCheckBody& check : checks) spec.checks.push_back(to_spec(std::move(check)));
  const std::string_view replace = request.params.get("replace-existing-checks");
  spec.replace_existing_checks =
      request.params.has("replace-existing-checks") && (replace.empty() || replace == "true");
  finish(std::move(reply), request.context.agent.register_service(std::move(spec), caller(request)),
         kBadRequest);
}

void agent_service_deregister(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  finish(std::move(reply),
         request.context.agent.deregister_service(std::string(request.tail), caller(request)));
}

void agent_check_register(Request& request, Reply reply) {
  CheckDefinitionBody body;
  if (!read_body(request, reply, body)) return;
  if (body.spec.name.empty()) return std::move(reply).text(400, "Missing check name");
  constexpr const char* kBadStatus = "Bad check status";
  const std::string& status = body.spec.status;
  if (!status.empty() && !model::is_check_status(status)) return std::move(reply).text(400, kBadStatus);
  if (refuse_check(reply, body, kBadStatus)) return;
  model::CheckSpec spec = to_spec(std::move(body));
  finish(std::move(reply), request.context.agent.register_check(std::move(spec), caller(request)),
         kBadRequest);
}

void agent_check_deregister(Request& request, Reply reply) {
  if (refuse_namespace(request, reply)) return;
  finish(std::move(reply),
         request.context.agent.deregister_check(std::string(request.tail), caller(request)));
}

void agent_check_pass(Request& request, Reply reply) { report(request, std::move(reply), model::kPassing); }
void agent_check_warn(Request& request, Reply reply) { report(request, std::move(reply), model::kWarning); }
void agent_check_fail(Request& request, Reply reply) { report(request, std::move(reply), model::kCritical); }

void agent_check_update(Request& request, Reply reply) {
  CheckUpdateBody body;
  if (!read_body(request, reply, body)) return;
  if (!model::is_check_status(body.status)) {
    return std::move(reply).text(400, "Invalid check status: '" + body.status + "'");
  }
  finish(std::move(reply),
         request.context.agent.update_check(std::string(request.tail), std::move(body.status),
                                            std::move(body.output), caller(request)),
         kBadRequest);
}

// --- agent health ------------------------------------------------------------------------------------------
// The health of the agent's own services, maintenance, and what has become of a check.

std::string format_moment(std::chrono::system_clock::time_point time) {
  const auto moment = std::chrono::floor<std::chrono::milliseconds>(time);
  const auto day = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(moment - day);
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), static_cast<int>(clock.hours().count()),
                static_cast<int>(clock.minutes().count()), static_cast<int>(clock.seconds().count()),
                static_cast<int>(clock.subseconds().count()));
  return text.data();
}

void append_history(std::string& out, const model::CheckHistory& history, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  writer.field("CheckID", history.check_id);
  writer.field("ServiceID", history.service_id);
  writer.field("Status", history.status);
  writer.field("ConsecutiveSuccesses", history.consecutive_successes);
  writer.field("ConsecutiveFailures", history.consecutive_failures);
  writer.field("Forgotten", history.forgotten);
  writer.key("Transitions");
  writer.begin_array();
  for (const model::CheckTransition& transition : history.transitions) {
    writer.element();
    writer.value(TransitionView{transition});
  }
  writer.end_array();
  writer.field("Next", history.next);
  writer.end_object();
}

namespace {

using Healths = std::vector<model::ServiceHealth>;

/// 200, 429 or 503: load balancers look at nothing else.
int status_of(std::string_view health) {
  if (health == model::kPassing) return 200;
  return health == model::kWarning ? 429 : 503;
}

/// The order of the words, from best to worst.
int badness(std::string_view health) {
  if (health == model::kPassing) return 0;
  if (health == model::kWarning) return 1;
  return health == model::kCritical ? 2 : 3;
}

bool wants_text(const Request& request) {
  return request.headers.accept.starts_with("text/plain") || request.params.get("format") == "text";
}

void write_health(codec::JsonWriter& writer, const model::ServiceHealth& health,
                  std::string_view datacenter) {
  writer.begin_object();
  writer.field("AggregatedStatus", health.status);
  writer.field("Service", model::AgentServiceView{*health.service, datacenter});
  writer.key("Checks");
  writer.begin_array();
  for (const auto& check : health.checks) {
    writer.element();
    writer.value(HealthCheckView{*check});
  }
  writer.end_array();
  writer.end_object();
}

/// Sends a body with the word that says why the status is as it is.
void send(Reply reply, int status, std::string_view reason, std::string_view type, std::string body) {
  http1::Response response = reply.response(status);
  response.headers.add("X-Consul-Reason", reason);
  response.headers.add("Content-Type", type);
  if (type == kJsonType) reply.end_json(body);
  response.body = std::move(body);
  std::move(reply).send(std::move(response));
}

void send_by_id(Reply reply, const Healths& found, const std::string& id, bool text,
                std::string_view datacenter) {
  std::string json;
  if (found.empty()) {
    const std::string reason = "ServiceId " + id + " not found";
    if (text) return send(std::move(reply), 404, reason, "text/plain", reason);
    codec::JsonWriter writer(json, reply.style());
    writer.begin_object();
    writer.field("AggregatedStatus", model::kCritical);
    writer.field("Service", std::optional<bool>());
    writer.field("Checks", std::optional<bool>());
    writer.end_object();
    return send(std::move(reply), 404, reason, kJsonType, std::move(json));
  }
  const model::ServiceHealth& health = found.front();
  const int status = status_of(health.status);
  if (text) return send(std::move(reply), status, health.status, "text/plain", health.status);
  codec::JsonWriter writer(json, reply.style());
  write_health(writer, health, datacenter);
  send(std::move(reply), status, health.status, kJsonType, std::move(json));
}

void send_by_name(Reply reply, const Healths& found, const std::string& name, bool text,
                  std::string_view datacenter) {
  int status = 404;
  std::string reason = "ServiceName " + name + " Not Found";
  if (!found.empty()) {
    std::string_view worst = found.front().status;
    for (const auto& health : found) {
      if (badness(health.status) > badness(worst)) worst = health.status;
    }
    reason = worst;
    status = status_of(worst);
  }
  if (text) {
    std::string body = reason;
    return send(std::move(reply), status, reason, "text/plain", std::move(body));
  }
  std::string json;
  codec::JsonWriter writer(json, reply.style());
  writer.begin_array();
  for (const auto& health : found) {
    writer.element();
    write_health(writer, health, datacenter);
  }
  writer.end_array();
  send(std::move(reply), status, reason, kJsonType, std::move(json));
}

/// Reads `?enable`, or answers what is wrong with it.
std::optional<bool> read_enable(const Request& request, Reply& reply) {
  if (!request.params.has("enable")) {
    std::move(reply).text(400, "Missing value for enable");
    return std::nullopt;
  }
  const std::string_view text = request.params.get("enable");
  const Result<bool> enable = base::parse_go_bool(text);
  if (!enable.ok()) {
    std::move(reply).text(400, "Invalid value for enable: " + base::go_quote(text));
    return std::nullopt;
  }
  return *enable;
}

}  // namespace

void agent_health_by_id(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(500, "Missing serviceID");
  if (refuse_namespace(request, reply)) return;
  const std::string id(request.tail);
  request.context.agent.service_health_by_id(id, caller(request))
      .then([reply = std::move(reply), id, text = wants_text(request),
             &options = request.context.options](Result<Healths> found) mutable {
        if (!found.ok()) return std::move(reply).fail(found.status());
        send_by_id(std::move(reply), *found, id, text, options.datacenter);
      });
}

void agent_health_by_name(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(500, "Missing service Name");
  if (refuse_namespace(request, reply)) return;
  const std::string name(request.tail);
  request.context.agent.service_health_by_name(name, caller(request))
      .then([reply = std::move(reply), name, text = wants_text(request),
             &options = request.context.options](Result<Healths> found) mutable {
        if (!found.ok()) return std::move(reply).fail(found.status());
        send_by_name(std::move(reply), *found, name, text, options.datacenter);
      });
}

void agent_service_maintenance(Request& request, Reply reply) {
  if (request.tail.empty()) return std::move(reply).text(400, "Missing service ID");
  const auto enable = read_enable(request, reply);
  if (!enable) return;
  if (refuse_namespace(request, reply)) return;
  finish(std::move(reply),
         request.context.agent.set_service_maintenance(
             std::string(request.tail), *enable, std::string(request.params.get("reason")), caller(request)));
}

void agent_maintenance(Request& request, Reply reply) {
  const auto enable = read_enable(request, reply);
  if (!enable) return;
  finish(std::move(reply), request.context.agent.set_node_maintenance(
                               *enable, std::string(request.params.get("reason")), caller(request)));
}

void agent_check_history(Request& request, Reply reply) {
  constexpr std::string_view kEnd = "/history";
  std::string_view id = request.tail;
  const bool asked = id.size() > kEnd.size() && id.ends_with(kEnd);
  if (!asked || request.method != Method::kGet) {  // as where there is no endpoint
    http1::Response nowhere{.status = 404};
    for (const auto& [name, value] : request.context.options.response_headers)
      nowhere.headers.add(name, value);
    set_text(nowhere, kNoEndpoint);
    return std::move(reply).send(std::move(nowhere));
  }
  id.remove_suffix(kEnd.size());
  request.context.agent.check_history(std::string(id), caller(request))
      .then([reply = std::move(reply)](Result<model::CheckHistory> history) mutable {
        if (!history.ok()) return std::move(reply).fail(history.status());
        std::string json;
        append_history(json, *history, reply.style());
        std::move(reply).json(std::move(json));
      });
}

}  // namespace discovery::http::v1
