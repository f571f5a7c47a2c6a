#include "lib/sdk/embedded/check_runner.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include "lib/agent/health/passive_checks.h"
#include "lib/net/dial/url.h"
#include "lib/net/tls/connection.h"
#include "lib/sdk/api/service_conversion.h"

namespace discovery::api {
namespace {

std::uint64_t number(const std::string& key) {
  std::uint64_t id = 0;
  std::from_chars(key.data(), key.data() + key.size(), id);
  return id;
}

}  // namespace

CheckRunner::CheckRunner(env::Env& env, Told told)
    : env_(env),
      told_(std::move(told)),
      timer_(env.make_timer()),
      checker_(env, {.min_interval = kMinCheckInterval}, [this](const health::Report& report) {
        Seen seen{number(report.check_id), std::nullopt, std::move(report.seen.output), report.latency};
        if (report.health) seen.health = public_health(*report.health);
        told_(std::move(seen));
      }) {}

void CheckRunner::add(std::uint64_t id, const CheckSpec& check) {
  const std::string key = std::to_string(id);
  if (const auto* ttl = std::get_if<TtlCheck>(&check.probe)) {
    ttls_[key] = {ttl->ttl, {}};
    deadlines_.set(key, now() + ttl->ttl);
    return arm();
  }
  if (std::holds_alternative<CallCheck>(check.probe))
    return checker_.add(to_call_spec(key, check), health::kDefaultMaxOutput);
  Result<model::CheckSpec> spec = to_model(check);
  if (!spec.ok()) return;
  spec->id = key;
  const auto url = health::parse_url(spec->http);
  const bool speaks_tls = (url.ok() && url->tls) || spec->tcp_use_tls || spec->grpc_use_tls ||
                          (!spec->h2ping.empty() && spec->h2ping_use_tls);
  if (speaks_tls) make_tls();
  checker_.add(*spec, health::kDefaultMaxOutput);
}

/// Only those whose checks speak TLS pay for reading the system's certificates.
void CheckRunner::make_tls() {
  if (std::exchange(has_tls_, true)) return;
  std::shared_ptr<const tls::Context> verified;
  std::shared_ptr<const tls::Context> unverified;
  if (auto made = tls::Context::create({}); made.ok()) verified = *std::move(made);
  if (auto made = tls::Context::create({.verify = false}); made.ok()) unverified = *std::move(made);
  checker_.set_tls(std::move(verified), std::move(unverified));
}

void CheckRunner::remove(std::uint64_t id) {
  const std::string key = std::to_string(id);
  ttls_.erase(key);
  deadlines_.clear(key);
  checker_.remove(key);
}

void CheckRunner::report(std::uint64_t id, Health health, const std::string& output) {
  const std::string key = std::to_string(id);
  const auto found = ttls_.find(key);
  if (found == ttls_.end()) return;
  found->second.output = health::cut_output(output, health::kDefaultMaxOutput);
  deadlines_.set(key, now() + found->second.ttl);
  arm();
  told_({id, health, found->second.output, {}});
}

void CheckRunner::arm() {
  const auto next = deadlines_.next();
  if (!next) return timer_->cancel();
  timer_->start(std::max(*next - now(), Duration::zero()), [this] { expire(); });
}

void CheckRunner::expire() {
  const Duration until = now();
  while (const auto key = deadlines_.take_due(until)) {
    std::string output = health::expired_output(ttls_[*key].output);
    told_({number(*key), Health::kCritical, std::move(output), {}});
  }
  arm();
}

}  // namespace discovery::api
