#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/endpoints.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/write.h"
#include "lib/model/agent/event.h"

namespace discovery::http::v1 {
namespace {

/// Consul knows no other failure of these.
constexpr FailureStatus kServerError{.not_found = 500};

/// What controls the agent; or answers that there is nothing and returns null.
model::AgentControl* control_of(const Request& request, Reply& reply) {
  model::AgentControl* control = request.context.around.control;
  if (control == nullptr) {
    std::move(reply).text(501, std::string(request.path) + " is not available: nothing controls this agent");
  }
  return control;
}

}  // namespace

void agent_self(Request& request, Reply reply) {
  model::AgentSelf self = request.context.agent.self();
  if (model::AgentControl* control = request.context.around.control; control != nullptr) {
    self.stats = control->stats();
    self.runtime_config = control->runtime_config();
    self.coordinate = control->coordinate();
  }
  std::string json;
  append_self(json, self, request.context.options.coordinates, reply.style());
  std::move(reply).json(std::move(json));
}

void agent_members(Request& request, Reply reply) {
  const bool wan = !request.params.get("wan").empty();
  const std::string_view segment = request.params.get("segment");
  const bool one_segment = !segment.empty() && segment != "_all";
  if (wan && one_segment) return std::move(reply).text(400, "Cannot provide a segment with wan=true");
  if (one_segment) {
    return std::move(reply).text(500, "Network segments are not supported in this version of Consul");
  }
  using Listing = model::LocalAgent::Listing;
  const OwnList asked(request, wan ? Listing::kWanMembers : Listing::kMembers);
  asked.agent.members(wan, asked.filter, asked.call)
      .then([reply = std::move(reply), asked](Result<std::vector<model::Member>> members) mutable {
        if (!members.ok()) return std::move(reply).fail(members.status());
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.begin_array();
        for (const model::Member& member : *members) {
          writer.element();
          writer.value(member);
        }
        writer.end_array();
        asked.send(std::move(reply), std::move(json));
      });
}

void agent_reload(Request& request, Reply reply) {
  if (model::AgentControl* control = control_of(request, reply)) {
    finish(std::move(reply), control->reload(caller(request)), kServerError);
  }
}

void agent_leave(Request& request, Reply reply) {
  if (model::AgentControl* control = control_of(request, reply)) {
    finish(std::move(reply), control->leave(caller(request)), kServerError);
  }
}

void agent_join(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  const bool wan = !request.params.get("wan").empty();
  finish(std::move(reply), control->join(std::string(request.tail), wan, caller(request)), kServerError);
}

void agent_force_leave(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  finish(std::move(reply),
         control->force_leave(std::string(request.tail), request.params.has("prune"),
                              request.params.has("wan"), caller(request)),
         kServerError);
}

void agent_host(Request& request, Reply reply) {
  model::AgentControl* control = control_of(request, reply);
  if (control == nullptr) return;
  std::string facts = control->host();
  if (reply.pretty()) {
    std::string indented;
    codec::JsonWriter(indented, reply.style()).raw(facts);
    facts = std::move(indented);
  }
  std::move(reply).json(std::move(facts));
}

void agent_version(Request& request, Reply reply) {
  std::string json;
  codec::JsonWriter writer(json, reply.style());
  writer.begin_object();
  writer.field("SHA", std::string_view());
  writer.field("BuildDate", std::string_view("1970-01-01T00:00:00Z"));
  writer.field("HumanVersion", request.context.agent.self().version);
  writer.field("FIPS", std::string_view());
  writer.end_object();
  std::move(reply).json(std::move(json));
}

// --- agent feeds -------------------------------------------------------------------------------------------

namespace {

/// How soon a line of the log is sent.
constexpr Duration kLogInterval = std::chrono::milliseconds(200);
/// What of the log waits for a client that is slow to take it; what does not fit is left out.
constexpr std::size_t kMaxWaitingLog = 512U << 10;

/// Lines of the log that wait to be sent. Threads: safe.
class LogBuffer {
 public:
  LogBuffer(bool json, Clock& clock) : json_(json), clock_(clock) {}

  void add(const env::LogLine& line) {
    const std::string text =
        json_ ? env::format_log_json(line, clock_.wall()) : env::format_log_text(line, clock_.wall());
    const std::lock_guard lock(mutex_);
    if (text_.size() + text.size() <= kMaxWaitingLog) {
      text_ += text;
    } else {
      ++left_out_;
    }
  }

  /// Takes all that waits, with a word on what is missing.
  void take(std::string& out) {
    std::uint64_t left_out = 0;
    {
      const std::lock_guard lock(mutex_);
      out.swap(text_);
      left_out = std::exchange(left_out_, 0);
    }
    if (left_out == 0) return;
    const std::string message = std::to_string(left_out) + " lines left out: the client is too slow";
    const env::LogLine line{Level::kWarn, "monitor", message};
    out += json_ ? env::format_log_json(line, clock_.wall()) : env::format_log_text(line, clock_.wall());
  }

 private:
  const bool json_;
  Clock& clock_;
  std::mutex mutex_;  // guards what follows
  std::string text_;
  std::uint64_t left_out_ = 0;
};

bool wants_prometheus(const Request& request) {
  if (request.params.get("format") == "prometheus") return true;
  const std::string_view accept = request.message.header("Accept");
  return accept.find("application/openmetrics-text") != std::string_view::npos ||
         (accept.find("text/plain") != std::string_view::npos &&
          accept.find("version=0.4.0") != std::string_view::npos);
}

/// The registry; or answers that there is none and returns null.
metrics::Registry* registry_of(const Request& request, Reply& reply) {
  metrics::Registry* registry = request.context.around.metrics;
  if (registry == nullptr) std::move(reply).text(501, "nothing is measured by this agent");
  return registry;
}

bool refuse_if_full(const Request& request, Reply& reply) {
  if (!request.context.feeds.full()) return false;
  std::move(reply).over_limit(429, "streams", "too many streams are open already");
  return true;
}

}  // namespace

void agent_metrics(Request& request, Reply reply) {
  metrics::Registry* registry = registry_of(request, reply);
  if (registry == nullptr) return;
  if (!wants_prometheus(request)) {
    std::string facts = registry->to_json(reply.pretty());
    return std::move(reply).json(std::move(facts));
  }
  http1::Response response = reply.response();
  if (!registry->has_prometheus()) {  // an empty 200, as Consul has it
    response.headers.add("X-Consul-Reason",
                         "Prometheus is not enabled since its retention time is not positive");
    return std::move(reply).send(std::move(response));
  }
  response.headers.add("Content-Type", "text/plain; version=0.0.4; charset=utf-8");
  response.body = registry->to_prometheus();
  std::move(reply).send(std::move(response));
}

void agent_metrics_stream(Request& request, Reply reply) {
  metrics::Registry* registry = registry_of(request, reply);
  if (registry == nullptr || refuse_if_full(request, reply)) return;
  http1::Response head = reply.response();
  head.headers.add("Content-Type", kJsonType);
  request.context.feeds.add(std::move(reply).stream(std::move(head)), metrics::Registry::kInterval,
                            [registry](std::string& out) { out = registry->to_json(true) + "\n"; });
}

void agent_monitor(Request& request, Reply reply) {
  const std::string_view name = request.params.get("loglevel");
  const Result<Level> level = env::parse_level(name.empty() ? "INFO" : name);
  if (!level.ok()) return std::move(reply).text(400, "Unknown log level: " + std::string(name));
  if (request.context.around.log == nullptr) {
    return std::move(reply).text(501, "the log of this agent cannot be followed");
  }
  if (refuse_if_full(request, reply)) return;
  auto buffer = std::make_shared<LogBuffer>(request.params.has("logjson"), request.context.env.clock());
  auto subscription = env::LogTap::follow(request.context.around.log, *level,
                                          [buffer](const env::LogLine& line) { buffer->add(line); });
  if (!subscription.ok()) return std::move(reply).fail(subscription.status());
  http1::Response head = reply.response();
  head.headers.add("Content-Type", "text/plain; charset=utf-8");
  auto kept = std::make_shared<env::LogTap::Subscription>(*std::move(subscription));
  request.context.feeds.add(std::move(reply).stream(std::move(head)), kLogInterval,
                            [buffer, kept](std::string& out) { buffer->take(out); });
}

// --- event -------------------------------------------------------------------------------------------------

namespace {

/// The bus; or answers that there is none and returns null.
model::EventBus* bus_of(const Request& request, Reply& reply) {
  model::EventBus* bus = request.context.around.events;
  if (bus == nullptr) std::move(reply).text(501, "no events reach this agent");
  return bus;
}

}  // namespace

void event_fire(Request& request, Reply reply) {
  model::EventBus* bus = bus_of(request, reply);
  if (bus == nullptr) return;
  if (request.tail.empty()) return std::move(reply).text(400, "Missing name");
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
  model::UserEvent event;
  event.name = request.tail;
  event.payload = std::move(request.message.body);
  event.node_filter = request.params.get("node");
  event.service_filter = request.params.get("service");
  event.tag_filter = request.params.get("tag");
  bus->fire(std::move(event), request.call())
      .then([reply = std::move(reply)](const Result<model::UserEvent>& fired) mutable {
        if (fired.status().code() == Code::kPermissionDenied) return std::move(reply).fail(fired.status());
        if (!fired.ok()) return std::move(reply).text(500, std::string(fired.status().message()));
        std::string json;
        codec::append_json(json, *fired, reply.style());
        std::move(reply).json(std::move(json));
      });
}

void event_list(Request& request, Reply reply) {
  model::EventBus* bus = bus_of(request, reply);
  if (bus == nullptr) return;
  model::Read read;
  if (Status status = parse_wait(request, read); !status.ok()) return std::move(reply).refuse(status);
  Call call = request.call();
  if (read.min_index > 0) call.stop = stop_on_disconnect(reply);
  const bool has_token = !call.token.empty();
  bus->list({.name = std::string(request.params.get("name")), .index = read.min_index, .wait = read.wait},
            std::move(call))
      .then([reply = std::move(reply), has_token](const Result<model::UserEvents>& list) mutable {
        if (!list.ok()) return std::move(reply).fail(list.status());
        http1::Response response = reply.response();
        response.headers.add("X-Consul-Index", list->index);
        if (has_token && list->filtered) response.headers.add(kFilteredHeader, "true");
        response.headers.add("Content-Type", kJsonType);
        std::string json;
        codec::JsonWriter writer(json, reply.style());
        writer.begin_array();
        for (const model::UserEventPtr& event : list->events) {
          writer.element();
          writer.value(*event);
        }
        writer.end_array();
        reply.end_json(json);
        response.body = std::move(json);
        std::move(reply).send(std::move(response));
      });
}

}  // namespace discovery::http::v1
