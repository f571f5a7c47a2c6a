// Finding, watching and picking the instances of a service, and the metrics that cover those picks.

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <discovery/balance.h>
#include <discovery/resolver.h>

#include "lib/sdk/c_api/agent.h"
#include "lib/sdk/c_api/options.h"
#include "lib/sdk/c_api/view.h"

// NOLINTBEGIN(readability-identifier-naming): C types
struct discovery_resolver {
  discovery::Watch<discovery::Instances>::Source source;
  discovery::Resolver resolver;
};

struct discovery_pick {
  discovery::Resolver::Lease lease;
  discovery::c_api::InstanceRecord record{*lease};
  bool reported = false;
  bool retried = false;
};
// NOLINTEND(readability-identifier-naming)

namespace discovery::c_api {
namespace {

bool read_retry_option(const Option& option, ResolverOptions& retries) {
  RetryPolicy& policy = retries.retry;
  if (option.name == "attempts") return option.read_number(option.name, policy.attempts.emplace());
  if (option.name == "backoff_ms") return option.read(option.name, policy.backoff.emplace());
  if (option.name == "idempotent") return option.read(option.name, policy.idempotent.emplace());
  return option.read("timeout_ms", retries.timeout);
}

void await_pause(Duration pause, const Call& limits) {
  if (pause <= Duration::zero()) return;
  if (limits.timeout > Duration::zero() && pause >= limits.timeout)
    fail(Code::kDeadlineExceeded, "the pause before the retry exceeds the call's timeout");
  const Status ended = Signal().wait({.timeout = pause, .stop = limits.stop});
  if (ended.code() == Code::kCancelled) check(ended);
}

BalancerPtr make_policy(const Option& policy) {
  switch (policy.choice({"least_loaded", "round_robin", "random_choice", "smooth_weighted", "weighted_random",
                         "consistent_hash"})) {
    case 0:
      return least_loaded();
    case 1:
      return round_robin();
    case 2:
      return random_choice();
    case 3:
      return smooth_weighted();
    case 4:
      return weighted_random();
    default:
      return consistent_hash();
  }
}

}  // namespace

}  // namespace discovery::c_api

// Inside a namespace, the C functions would lose the visibility that c.h gives them.
// NOLINTNEXTLINE(google-build-using-namespace,google-global-names-in-headers)
using namespace discovery::c_api;

discovery_code discovery_service_find(discovery_agent* agent, const char* name, const char* const* options,
                                      const discovery_call* call, discovery_view** out) {
  return create(out, [&] {
    const discovery::Lookup lookup =
        with_options(discovery::Lookup{.read = {.call = begin_call(call)}}, options);
    return new discovery_view(
        to_view(await(agent_of(agent).registry().find(required(name, "name"), lookup))));
  });
}

discovery_code discovery_service_watch(discovery_agent* agent, const char* name, const char* const* options,
                                       discovery_watch** out) {
  return create(out, [&] {
    const discovery::Lookup lookup = with_options(discovery::Lookup{}, options);
    return new_watch(agent_of(agent).registry().watch(required(name, "name"), lookup));
  });
}

discovery_code discovery_resolver_new(discovery_agent* agent, const char* name, const char* const* options,
                                      discovery_resolver** out) {
  return create(out, [&] {
    discovery::Lookup lookup;
    std::string policy = "least_loaded";
    bool eject = true;
    discovery::ResolverOptions retries;
    retries.name = required(name, "name");
    read_options(options, [&](const Option& option) {
      return option.read(lookup) || option.read("policy", policy) || option.read("eject_outliers", eject) ||
             read_retry_option(option, retries);
    });
    discovery::BalancerPtr balancer = make_policy({"policy", policy});
    if (eject) balancer = discovery::eject_outliers(std::move(balancer));
    discovery::Watch<discovery::Instances> watch =
        agent_of(agent).registry().watch(required(name, "name"), lookup);
    const discovery::Watch<discovery::Instances>::Source source = watch.source();
    discovery::Resolver resolver(std::move(watch), std::move(balancer), std::move(retries));
    if (resolver.status().code() == discovery::Code::kInvalidArgument) check(resolver.status());
    return new discovery_resolver{source, std::move(resolver)};
  });
}

discovery_code discovery_resolver_pick(discovery_resolver* resolver, const void* key, size_t key_size,
                                       const discovery_call* call, discovery_pick** out) {
  return create(out, [&] {
    const discovery::Routing routing{.hash = discovery::hash_of(bytes(key, key_size, "key"))};
    std::optional<discovery::Resolver::Lease> lease = required(resolver, "resolver")->resolver.pick(routing);
    if (!lease) {
      const discovery::Call limits = begin_call(call);
      await_read(resolver->source.first(), limits);
      lease = resolver->resolver.pick(routing);
    }
    if (!lease) fail(discovery::Code::kUnavailable, "the service has no usable instance");
    return new discovery_pick{*std::move(lease)};
  });
}

void discovery_resolver_free(discovery_resolver* resolver) { delete resolver; }

const discovery_instance* discovery_pick_instance(const discovery_pick* pick) {
  return pick == nullptr ? nullptr : pick->record.get();
}

discovery_code discovery_pick_report(discovery_pick* pick, int32_t ok) {
  return discovery_pick_report_code(pick, ok != 0 ? DISCOVERY_OK : DISCOVERY_UNAVAILABLE);
}

discovery_code discovery_pick_report_code(discovery_pick* pick, discovery_code code) {
  return guarded([&] {
    if (code < DISCOVERY_OK || code > DISCOVERY_INTERNAL)
      fail(discovery::Code::kInvalidArgument, "code must be a discovery_code");
    if (std::exchange(required(pick, "pick")->reported, true))
      fail(discovery::Code::kFailedPrecondition, "the outcome of this pick was already reported");
    pick->lease.done(code == DISCOVERY_OK
                         ? discovery::Status()
                         : discovery::Status(static_cast<discovery::Code>(code), "the call failed"));
  });
}

discovery_code discovery_pick_retry(discovery_pick* pick, const discovery_call* call, discovery_pick** out) {
  return create(out, [&] {
    const discovery::Call limits = begin_call(call);
    if (std::exchange(required(pick, "pick")->retried, true))
      fail(discovery::Code::kFailedPrecondition, "this pick was already retried");
    pick->reported = true;
    std::optional<discovery::Resolver::Lease> next = pick->lease.retry();
    if (!next) fail(discovery::Code::kUnavailable, "no attempt, time, retry budget or instance remains");
    await_pause(next->pause(), limits);
    return new discovery_pick{*std::move(next)};
  });
}

void discovery_pick_free(discovery_pick* pick) { delete pick; }

discovery_code discovery_agent_metrics(discovery_agent* agent, discovery_resolver* const* resolvers,
                                       const discovery_call* call, char** out) {
  return create(out, [&] {
    const discovery::Call limits = begin_call(call);
    std::vector<discovery::Metric> metrics = await_read(agent_of(agent).metrics(), limits);
    for (; resolvers != nullptr && *resolvers != nullptr; ++resolvers)
      std::ranges::move((*resolvers)->resolver.metrics(), std::back_inserter(metrics));
    const std::string text = discovery::prometheus_text(metrics);
    char* const copy = new char[text.size() + 1]();
    text.copy(copy, text.size());
    return copy;
  });
}

void discovery_text_free(char* text) { delete[] text; }
