#include "lib/sdk/backends/etcd/registrations.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "lib/agent/health/passive_checks.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/filter/pattern.h"
#include "lib/model/catalog/validation.h"
#include "lib/sdk/api/checks.h"
#include "lib/sdk/api/instances.h"
#include "lib/sdk/api/registered_service.h"
#include "lib/sdk/backends/etcd/service_records.h"

namespace discovery::backends::etcd {
namespace {

constexpr Duration kRegistrationRetry = std::chrono::milliseconds(200);
constexpr Duration kShortestCriticalTime = std::chrono::minutes(1);
constexpr Duration kFirstCheckWithin = std::chrono::seconds(1);

Status not_on_etcd(const std::string& feature) {
  return {Code::kFailedPrecondition, "the etcd backend does not support " + feature};
}

Status validate_definition(model::ServiceInstance& service) {
  if (service.name.empty()) return invalid_argument("ServiceSpec::name is required");
  if (service.connect.native) return not_on_etcd("ServiceSpec::connect_native");
  if (service.enable_tag_override) return not_on_etcd("ServiceSpec::enable_tag_override");
  if (model::is_any_address(service.address))
    return invalid_argument("ServiceSpec::address cannot be a wildcard");
  for (const Status& status : {check_service_name(service.name), model::validate_weights(service.weights),
                               model::validate_meta(service.meta), model::complete_service(service)}) {
    if (!status.ok()) return status;
  }
  return {};
}

}  // namespace

Instance Registrations::Service::instance() const {
  model::CheckServiceNode row{node, definition, {}};
  for (const auto& [id, check] : checks) {
    auto state = std::make_shared<model::HealthCheck>();
    state->status = check.spec.status;
    row.checks.push_back(std::move(state));
  }
  Instance result = api::to_instance(row);
  if (!in_maintenance) return result;
  result.health = Health::kMaintenance;
  result.weight = 0;
  return result;
}

Registrations::Registrations(const Host& host, Client& client, std::string root)
    : host_(host),
      client_(client),
      root_(std::move(root)),
      checker_(host.env, {.min_interval = api::kMinCheckInterval}, [this](const health::Report& result) {
        if (result.health) report(std::string(result.check_id), health::to_string(*result.health));
      }) {}

Result<Registrations::Service> Registrations::prepare(model::ServiceSpec spec) const {
  if (Status status = validate_definition(spec.service); !status.ok()) return status;
  Service service{std::make_shared<const model::ServiceInstance>(std::move(spec.service))};
  const std::string id = service.definition->id.str();
  for (model::CheckSpec& check : spec.checks) {
    if (check.id == api::lease_check(id, {}).id) {
      service.lease = check.ttl;
      continue;
    }
    if (!check.expected_body.empty()) {
      const Result<filter::Pattern> pattern = filter::Pattern::compile(check.expected_body);
      if (!pattern.ok()) return in_context("HttpCheck::expected_body on etcd", pattern.status());
    }
    const std::string check_id = check.id;
    const auto other = service_of_.find(check_id);
    check.service_id = id;
    if ((other != service_of_.end() && other->second != id) ||
        !service.checks.emplace(check_id, Check{std::move(check)}).second)
      return invalid_argument("the check ID " + base::go_quote(check_id) + " is used twice");
  }
  return service;
}

void Registrations::add(std::vector<model::ServiceSpec> specs, const Call& call, Callback<Unit> done) {
  const Duration patience = std::min<Duration>(call.timeout, model::kMaxSessionTtl);
  Batch batch{{}, 0, host_.env.clock().monotonic() + patience, call.stop, nullptr, host_.env.make_timer()};
  std::set<std::string> check_ids;
  for (model::ServiceSpec& spec : specs) {
    Result<Service> service = prepare(std::move(spec));
    if (!service.ok()) return done(service.status());
    for (const auto& [id, check] : service->checks) {
      if (!check_ids.insert(id).second)
        return done(invalid_argument("the check ID " + base::go_quote(id) + " is used twice"));
    }
    batch.services.push_back(*std::move(service));
  }
  batch.done = std::move(done);
  batches_.emplace(++last_batch_, std::move(batch));
  publish_next(last_batch_);
}

/// A connected datagram socket shows the route's source address, and sends nothing.
Result<std::string> Registrations::own_address() const {
  if (host_.options.advertise != AgentOptions().advertise) return host_.options.advertise;
  const env::Endpoint member{client_.member_address(), 1};
  const auto socket =
      host_.env.bind({member.address.find(':') == std::string::npos ? "0.0.0.0" : "::", 0}, {.peer = member});
  if (socket.ok() && !model::is_any_address((*socket)->local().address)) return (*socket)->local().address;
  return invalid_argument(
      "this host's address is unknown; set ServiceSpec::address or AgentOptions::advertise");
}

void Registrations::publish_next(std::uint64_t number) {
  Batch& batch = batches_.at(number);
  if (batch.stop.stop_requested()) return finish(number, base::call_cancelled());
  if (batch.published == batch.services.size()) return finish(number, {});
  const Duration left = std::max(batch.deadline - host_.env.clock().monotonic(), Duration::zero());
  if (client_.member_address().empty()) {
    return client_.confirm_quorum(
        {"registering", left}, lifetime_.guard([this, number](const Result<Unit>& reached) {
          reached.ok() ? publish_next(number) : on_published(number, reached.status());
        }));
  }
  Service& service = batch.services[batch.published];
  if (!service.publication) {
    const Result<std::string> address =
        service.definition->address.empty() ? own_address() : service.definition->address.str();
    if (!address.ok()) return finish(number, address.status());
    if (service.definition->address.empty() && (address->starts_with("127.") || *address == "::1") &&
        !std::exchange(warned_of_loopback_, true)) {
      host_.env.log().write(Level::kWarn, "etcd",
                            "registering the loopback address " + *address +
                                ", which other hosts can neither reach nor tell apart; set "
                                "ServiceSpec::address or AgentOptions::advertise");
    }
    auto node = std::make_shared<model::Node>();
    node->name = host_.options.node.empty() ? *address : host_.options.node;
    node->address = *address;
    service.node = std::move(node);
    service.publication = std::make_unique<Publication>(client_, root_, service.instance(), service.lease);
  }
  service.publication->publish(
      left, [this, number](const Result<Unit>& result) { on_published(number, result.status()); });
}

void Registrations::on_published(std::uint64_t number, const Status& result) {
  Batch& batch = batches_.at(number);
  const bool may_retry =
      base::is_outage(result) && host_.env.clock().monotonic() + kRegistrationRetry < batch.deadline;
  if (!result.ok() && !may_retry)
    return finish(number, base::is_outage(result) ? with_code(Code::kUnavailable, result) : result);
  batch.published += result.ok() ? 1U : 0U;
  if (result.ok()) return publish_next(number);
  batch.pause->start(kRegistrationRetry, [this, number] { publish_next(number); });
}

void Registrations::finish(std::uint64_t number, const Status& result) {
  Batch batch = std::move(batches_.extract(number).mapped());
  for (Service& service : batch.services) {
    if (result.ok()) {
      activate(std::move(service));
    } else if (service.publication) {
      retire(std::move(service.publication), [this, id = service.definition->id.str()](const Result<Unit>&) {
        if (const auto earlier = services_.find(id); earlier != services_.end())
          earlier->second.publication->sync();
      });
    }
  }
  result.ok() ? batch.done(Unit{}) : batch.done(result);
}

void Registrations::activate(Service service) {
  const std::string id = service.definition->id.str();
  remove(id, [](const Result<Unit>&) {});
  for (auto& [check_id, check] : services_.emplace(id, std::move(service)).first->second.checks) {
    service_of_[check_id] = id;
    check.expiry = host_.env.make_timer();
    check.removal = host_.env.make_timer();
    arm(check, check.spec.status == model::kCritical);
    if (!check.spec.runs()) continue;
    if (!std::exchange(has_tls_, true)) {
      const auto verified = tls::Context::create({}), unverified = tls::Context::create({.verify = false});
      if (verified.ok() && unverified.ok()) checker_.set_tls(*verified, *unverified);
    }
    checker_.add(check.spec, health::kDefaultMaxOutput, kFirstCheckWithin);
  }
}

void Registrations::remove(const std::string& id, Callback<Unit> done) {
  auto found = services_.extract(id);
  if (found.empty()) return done(Unit{});
  for (const auto& [check_id, check] : found.mapped().checks) {
    service_of_.erase(check_id);
    checker_.remove(check_id);
  }
  retire(std::move(found.mapped().publication), std::move(done));
}

void Registrations::retire(std::unique_ptr<Publication> publication, Callback<Unit> done) {
  retired_.push_back(std::move(publication));
  retired_.back()->withdraw([this, done = std::move(done)](Result<Unit> result) mutable {
    host_.env.post(
        lifetime_.guard([this] { std::erase_if(retired_, std::mem_fn(&Publication::is_finished)); }));
    done(std::move(result));
  });
}

void Registrations::set_maintenance(const std::string& id, bool enable, Callback<Unit> done) {
  const auto found = services_.find(id);
  if (found == services_.end())
    return done(Status(Code::kNotFound, base::go_quote(id) + " is not registered"));
  found->second.in_maintenance = enable;
  found->second.publication->update(found->second.instance(), std::move(done));
}

void Registrations::keep(const std::string& id) {
  if (const auto found = services_.find(id); found != services_.end())
    found->second.publication->make_permanent();
}

void Registrations::report(const std::string& check_id, std::string_view status) {
  const auto owner = service_of_.find(check_id);
  if (owner == service_of_.end()) return;
  Service& service = services_.at(owner->second);
  Check& check = service.checks.at(check_id);
  const bool changed = check.spec.status != status;
  check.spec.status = status;
  arm(check, changed && status == model::kCritical);
  if (changed) service.publication->update(service.instance(), nullptr);
}

void Registrations::arm(Check& check, bool became_critical) {
  const model::CheckSpec& spec = check.spec;
  if (spec.status == model::kCritical) {
    check.expiry->cancel();
  } else {
    check.removal->cancel();
    if (spec.ttl > Duration::zero())
      check.expiry->start(spec.ttl, [this, id = spec.id] { report(id, model::kCritical); });
  }
  if (!became_critical || spec.deregister_critical_service_after <= Duration::zero()) return;
  check.removal->start(
      std::max(spec.deregister_critical_service_after, kShortestCriticalTime), [this, id = spec.service_id] {
        host_.env.log().write(Level::kWarn, "etcd",
                              "deregistering " + base::go_quote(id) + ", which was critical for too long");
        remove(id, [](const Result<Unit>&) {});
      });
}

}  // namespace discovery::backends::etcd
