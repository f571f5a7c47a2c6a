#include "lib/node/telemetry/gauges.h"

#include <cstdint>
#include <cstdlib>
#include <utility>

#include <discovery/version.h>

#include "lib/model/agent/consul_version.h"
#include "lib/node/telemetry/host_facts.h"
#include "lib/node/telemetry/server_metrics.h"

namespace discovery::node {
namespace {

void set(metrics::Registry& registry, const char* name, std::uint64_t value, metrics::Labels labels = {}) {
  registry.set(registry.series(metrics::Kind::kGauge, name, std::move(labels)), static_cast<double>(value));
}

void show(metrics::Registry& registry, const dns::Responder::Counters& counters, const char* transport) {
  const metrics::Labels labels = {{"transport", transport}};
  set(registry, "dns.queries", counters.queries, labels);
  set(registry, "dns.malformed", counters.malformed, labels);
  set(registry, "dns.overloaded", counters.overloaded, labels);
  set(registry, "dns.waiting", counters.waiting, labels);
}

}  // namespace

void show_dns(metrics::Registry& registry, const dns::UdpServer::Counters& udp) {
  show(registry, udp.responder, "udp");
  set(registry, "dns.udp.send_failures", udp.send_failures);
}

void show_dns(metrics::Registry& registry, const dns::TcpServer::Counters& tcp) {
  show(registry, tcp.responder, "tcp");
  set(registry, "dns.tcp.connections", tcp.open);
  set(registry, "dns.tcp.pushed_out", tcp.pushed_out);
  set(registry, "dns.tcp.timed_out", tcp.timed_out);
  set(registry, "dns.tcp.too_long", tcp.too_long);
}

void show_dns(metrics::Registry& registry, const dns::Forwarder::Counters& recursors) {
  set(registry, "dns.recursor.failed", recursors.failed);
  set(registry, "dns.recursor.refused", recursors.refused);
}

namespace {

/// Sets a gauge to how many rows a list has. The answer may come later, and from another thread.
template <class List>
void count(metrics::Registry& registry, server::Server& server, const char* name, model::Query query) {
  metrics::Series* const series = registry.series(metrics::Kind::kGauge, name);
  server.ask_itself(std::move(query)).then([&registry, series](const Result<model::Answer>& answer) {
    if (!answer.ok()) return;
    if (const auto* list = std::get_if<List>(&answer->value())) {
      registry.set(series, static_cast<double>(list->size()));
    }
  });
}

}  // namespace

Gauges::Gauges(env::Env& env, metrics::Registry& registry, server::Server* server,
               std::function<http1::ServerCounters()> connections)
    : env_(env),
      registry_(registry),
      server_(server),
      connections_(std::move(connections)),
      timer_(env.make_timer()) {
  registry_.on_collect([this] { collect(); });
}

void Gauges::start() { arm(); }

void Gauges::arm() {
  timer_->start(metrics::Registry::kInterval, [this] {
    registry_.collect();
    arm();
  });
}

void Gauges::set(const char* name, double value) {
  registry_.set(registry_.series(metrics::Kind::kGauge, name), value);
}

void Gauges::collect() {
  const ProcessFacts process = process_facts();
  heap_.refresh(env_.clock().monotonic());
  set("runtime.alloc_bytes", static_cast<double>(heap_.used()));
  set("runtime.sys_bytes", static_cast<double>(process.resident_bytes));
  set("runtime.num_goroutines", static_cast<double>(process.threads));
  set("runtime.open_files", static_cast<double>(process.open_files));
  set("runtime.max_files", static_cast<double>(process.max_files));
  if (server_ != nullptr) collect_server();
  const http1::ServerCounters http = connections_();
  set("rpc.queries_blocking", static_cast<double>(http.waiting));
  set("api.http.connections", static_cast<double>(http.open));
  set("api.http.incoming_bytes", static_cast<double>(http.incoming_bytes));
  set("api.http.outgoing_bytes", static_cast<double>(http.outgoing_bytes));
  // What was done to clients because of a limit, since the start.
  set("api.http.refused", static_cast<double>(http.refused_total + http.refused_per_address));
  set("api.http.pushed_out", static_cast<double>(http.pushed_out));
  set("api.http.timed_out", static_cast<double>(http.timed_out));
  set("api.http.bad_requests", static_cast<double>(http.bad_requests));
  set("api.http.bodies_too_large", static_cast<double>(http.bodies_too_large));
  set("api.http.cut_incoming", static_cast<double>(http.cut_incoming));
  set("api.http.cut_outgoing", static_cast<double>(http.cut_outgoing));
  set("api.http.refused_answers", static_cast<double>(http.refused_answers));
  set("api.http.out_of_memory",
      static_cast<double>(http.out_of_memory + (server_ != nullptr ? server_->refused_for_memory() : 0)));
  const metrics::Labels versions = {{"version", std::string(model::kConsulVersion)},
                                    {"pre_release", ""},
                                    {"discoveryd", std::string(version())}};
  registry_.set(registry_.series(metrics::Kind::kGauge, "version", versions), 1);
}

void Gauges::collect_server() {
  count<model::Nodes>(registry_, *server_, "state.nodes", model::ListNodes{});
  count<model::ServiceTags>(registry_, *server_, "state.services", model::ListServices{});
  set("session_ttl.active",
      static_cast<double>(server_->leader() != nullptr ? server_->leader()->sessions_with_ttl() : 0));
  const model::ClusterState* const cluster = server_->cluster();  // null: this server is alone
  set("members.servers", cluster == nullptr ? 1.0 : static_cast<double>(cluster->servers.size()));
  set("autopilot.healthy", (cluster == nullptr ? !has_full_disk(*server_) : cluster->healthy()) ? 1 : 0);
  set("autopilot.failure_tolerance",
      cluster == nullptr ? 0.0 : static_cast<double>(cluster->failure_tolerance()));
  set("raft.applied_index", static_cast<double>(server_->log().last_index()));
  set("raft.last_index", static_cast<double>(server_->log().last_index()));
  const query::Statistics queries = server_->query_statistics();
  set("rpc.queries_waiting", static_cast<double>(queries.waiting));
  set("rpc.answer_bytes", static_cast<double>(queries.answer_bytes));
  set("rpc.queries_refused", static_cast<double>(queries.refused));
  set("rpc.queries_ended", static_cast<double>(queries.ended));
}

}  // namespace discovery::node
