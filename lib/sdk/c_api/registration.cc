// Service registration.

#include <chrono>
#include <mutex>
#include <utility>
#include <variant>

#include <discovery/registry.h>

#include "lib/sdk/c_api/agent.h"
#include "lib/sdk/c_api/call.h"
#include "lib/sdk/c_api/options.h"

struct discovery_registration {  // NOLINT(readability-identifier-naming): a C type
  discovery::Registration service;
  std::mutex mutex{};  ///< guards service; not held while waiting
};

namespace discovery::c_api {
namespace {

bool read_new_check(const Option& option, std::vector<CheckSpec>& checks) {
  if (TtlCheck ttl; option.read("check.ttl_ms", ttl.ttl)) {
    checks.emplace_back().probe = ttl;
  } else if (HttpCheck http; option.read("check.http", http.url)) {
    checks.emplace_back().probe = std::move(http);
  } else if (TcpCheck tcp; option.read("check.tcp", tcp.address)) {
    checks.emplace_back().probe = std::move(tcp);
  } else {
    return false;
  }
  return true;
}

bool read_check_option(const Option& option, std::vector<CheckSpec>& checks) {
  if (!option.name.starts_with("check.")) return false;
  if (read_new_check(option, checks)) return true;
  if (checks.empty()) option.refuse("must follow check.ttl_ms, check.http or check.tcp");
  CheckSpec& last = checks.back();
  const auto read_timing = [&](auto* probe) {
    return probe != nullptr && (option.read("check.interval_ms", probe->interval) ||
                                option.read("check.timeout_ms", probe->timeout));
  };
  if (option.read("check.id", last.id) || option.read("check.deregister_after_ms", last.deregister_after) ||
      read_timing(std::get_if<HttpCheck>(&last.probe)) || read_timing(std::get_if<TcpCheck>(&last.probe)))
    return true;
  option.refuse("is not known for this kind of check");
}

bool read_service_option(const Option& option, ServiceSpec& service) {
  return option.read("id", service.id) || option.read("address", service.address) ||
         option.read_number("port", service.port) || option.read("tag", service.tags) ||
         option.read("meta", service.meta) || option.read_number("weight", service.weight) ||
         option.read("lease_ms", service.lease) || read_check_option(option, service.checks);
}

/// Creates a write with `make` and waits for it.
template <class Make>
discovery_code change_registration(discovery_registration* registration, const discovery_call* call,
                                   Make make) {
  return guarded([&] {
    const Call limits = begin_call(call);
    std::unique_lock lock(required(registration, "registration")->mutex);
    Async<Unit> operation = make(registration->service);
    lock.unlock();
    await_write(std::move(operation), limits);
  });
}

}  // namespace

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_register(discovery_agent* agent, const char* name, const char* const* options,
                                  const discovery_call* call, discovery_registration** out) {
  return create(out, [&] {
    discovery::Call limits = begin_call(call);
    discovery::ServiceSpec service{.name = required(name, "name")};
    read_options(options, [&](const Option& option) {
      return read_service_option(option, service) || option.read("token", limits.token);
    });
    return new discovery_registration{await(agent_of(agent).registry().add(service, limits))};
  });
}

discovery_code discovery_registration_report(discovery_registration* registration, const char* check_id,
                                             int32_t health, const char* output) {
  return guarded([&] {
    if (health < DISCOVERY_PASSING || health > DISCOVERY_MAINTENANCE)
      fail(discovery::Code::kInvalidArgument, "health must be from 0 to 3, not " + std::to_string(health));
    const std::lock_guard lock(required(registration, "registration")->mutex);
    check(registration->service.report(static_cast<discovery::Health>(health), optional_text(output),
                                       optional_text(check_id)));
  });
}

discovery_code discovery_registration_maintenance(discovery_registration* registration, int32_t enable,
                                                  const char* reason, const discovery_call* call) {
  return change_registration(registration, call, [&](discovery::Registration& service) {
    return service.set_maintenance(enable != 0, optional_text(reason));
  });
}

discovery_code discovery_registration_drain(discovery_registration* registration, uint32_t grace_ms,
                                            const discovery_call* call) {
  return change_registration(registration, call, [&](discovery::Registration& service) {
    return service.drain(std::chrono::milliseconds(grace_ms));
  });
}

discovery_code discovery_registration_deregister(discovery_registration* registration,
                                                 const discovery_call* call) {
  return change_registration(registration, call,
                             [](discovery::Registration& service) { return service.deregister(); });
}

void discovery_registration_free(discovery_registration* registration) { delete registration; }
