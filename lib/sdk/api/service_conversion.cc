#include "lib/sdk/api/service_conversion.h"

#include <string>
#include <utility>

#include "lib/sdk/api/checks.h"

namespace discovery::api {
namespace {

/// How long the reports of a check that is a function may stay away, in intervals.
constexpr int kMissedRuns = 3;

void set_probe(const TtlCheck& probe, model::CheckSpec& spec) { spec.ttl = probe.ttl; }

/// What those have in common that may speak TLS.
void set_common(const auto& probe, model::CheckSpec& spec) {
  spec.interval = probe.interval;
  spec.timeout = probe.timeout;
  spec.tls_server_name = probe.tls_server_name;
  spec.tls_skip_verify = probe.tls_skip_verify;
}

void set_probe(const TcpCheck& probe, model::CheckSpec& spec) {
  spec.tcp = probe.address;
  spec.tcp_use_tls = probe.tls;
  set_common(probe, spec);
}

void set_probe(const UdpCheck& probe, model::CheckSpec& spec) {
  spec.udp = probe.address;
  spec.interval = probe.interval;
  spec.timeout = probe.timeout;
}

void set_probe(const GrpcCheck& probe, model::CheckSpec& spec) {
  spec.grpc = probe.service.empty() ? probe.address : probe.address + "/" + probe.service;
  spec.grpc_use_tls = probe.tls;
  set_common(probe, spec);
}

void set_probe(const Http2PingCheck& probe, model::CheckSpec& spec) {
  spec.h2ping = probe.address;
  spec.h2ping_use_tls = probe.tls;
  set_common(probe, spec);
}

void set_probe(const HttpCheck& probe, model::CheckSpec& spec) {
  spec.http = probe.url;
  spec.method = probe.method;
  spec.header = probe.headers;
  spec.body = probe.body;
  spec.expected_status.assign(probe.expected_status.begin(), probe.expected_status.end());
  spec.expected_body = probe.expected_body;
  set_common(probe, spec);
}

void set_probe(const CallCheck& probe, model::CheckSpec& spec) {
  spec.ttl = probe.interval * kMissedRuns + probe.timeout;
}

}  // namespace

model::Labels to_model_labels(const Labels& labels) {
  model::Labels result;
  for (const auto& [name, value] : labels) result.set(name, value);
  return result;
}

std::string_view status_word(Health health) noexcept {
  return to_string(health == Health::kMaintenance ? Health::kCritical : health);
}

Result<model::CheckSpec> to_model(const CheckSpec& check) {
  if (Status status = validate(check); !status.ok()) return status;
  model::CheckSpec spec;
  spec.id = check.id;
  spec.name = check.name;
  spec.notes = check.notes;
  spec.status = status_word(check.initial);
  std::visit([&](const auto& probe) { set_probe(probe, spec); }, check.probe);
  // Functions have their thresholds where they are called.
  if (!std::holds_alternative<CallCheck>(check.probe)) {
    spec.success_before_passing = check.passes_to_recover;
    spec.failures_before_critical = check.failures_to_trip;
  }
  spec.deregister_critical_service_after = check.deregister_after;
  return spec;
}

Result<model::ServiceSpec> to_model(const ServiceSpec& service) {
  model::ServiceSpec spec;
  model::ServiceInstance& instance = spec.service;
  instance.name = service.name;
  instance.id = service.id.empty() ? service.name : service.id;
  instance.address = service.address;
  instance.port = service.port;
  for (const std::string& tag : service.tags) instance.tags.emplace_back(tag);
  instance.meta = to_model_labels(service.meta);
  for (const auto& [name, tagged] : service.tagged_addresses)
    instance.tagged_addresses[name] = {tagged.address, tagged.port};
  instance.weights = {service.weight, service.warning_weight};
  instance.enable_tag_override = service.enable_tag_override;
  instance.connect.native = service.connect_native;
  spec.replace_existing_checks = true;
  for (const CheckSpec& check : service.checks) {
    Result<model::CheckSpec> made = to_model(check);
    if (!made.ok()) return made.status();
    if (made->id.empty()) {
      made->id = "service:" + instance.id.str();
      if (service.checks.size() > 1) made->id += ":" + std::to_string(spec.checks.size() + 1);
    }
    spec.checks.push_back(*std::move(made));
  }
  return spec;
}

}  // namespace discovery::api
