// The metrics of a resolver.

#include <algorithm>
#include <map>
#include <tuple>

#include "lib/sdk/resolver/resolver_state.h"

namespace discovery::resolver {

void AttemptTotals::close(const CallOutcome& outcome) noexcept {
  --open;
  if (!outcome.known) return;
  const double ms = std::chrono::duration<double, std::milli>(outcome.latency).count();
  min_ms = ended == 0 ? ms : std::min(min_ms, ms);
  max_ms = std::max(max_ms, ms);
  sum_ms += ms;
  ++ended;
  if (!outcome.ok) ++failed;
}

}  // namespace discovery::resolver

namespace discovery::inline v0::detail {
namespace {

constexpr std::size_t kMaxReportedInstances = 100;

/// Appends metrics with a common prefix and labels.
struct MetricWriter {
  std::vector<Metric>& metrics;
  std::string prefix;
  Labels labels;

  void gauge(const char* name, std::uint64_t value) const {
    metrics.push_back({prefix + name, labels, MetricKind::kGauge, static_cast<double>(value)});
  }
  void counter(const char* name, std::uint64_t value) const {
    metrics.push_back({prefix + name, labels, MetricKind::kCounter, static_cast<double>(value), value});
  }
  void attempts(const resolver::AttemptTotals& totals) const {
    gauge("open_attempts", totals.open);
    counter("failed_attempts", totals.failed);
    metrics.push_back({prefix + "attempt_ms", labels, MetricKind::kSample, totals.sum_ms, totals.ended,
                       totals.min_ms, totals.max_ms});
  }
  void calls(const ResolverStats& stats) const {
    counter("calls", stats.calls);
    counter("picks", stats.picks);
    counter("failures", stats.failures);
    counter("retries", stats.retries);
    counter("refused_retries", stats.refused_retries);
    counter("hedges", stats.hedges);
    counter("refused_hedges", stats.refused_hedges);
    counter("unobserved_attempts", stats.unobserved_attempts);
    counter("failovers", stats.failovers);
    counter("ejections", stats.ejections);
  }
};

/// The current instances, by tier and ticket.
auto list_instances(const std::vector<Resolver::Source>& sources) {
  std::map<std::pair<std::size_t, std::uint64_t>, std::shared_ptr<const Instance>> listed;
  for (std::size_t tier = 0; tier < sources.size(); ++tier) {
    try {
      const auto view = sources[tier]().value;
      if (!view) continue;
      for (const auto& instance : *view)
        if (instance) listed.try_emplace({tier, ticket_of(*instance)}, instance);
    } catch (...) {  // The calls that need the source report this.
    }
  }
  return listed;
}

}  // namespace

std::vector<Metric> ResolverState::metrics() {
  struct Row {
    std::size_t tier;
    const Instance* instance;
    resolver::AttemptTotals totals;
    bool ejected;
  };
  const auto listed = list_instances(sources);
  std::vector<Row> rows;
  for (const auto& [key, instance] : listed) {
    const std::lock_guard lock(mutex_);  // per instance, so that a large service does not hold up calls
    const auto& records = tiers_[key.first].records;
    if (const auto found = records.find(key.second); found != records.end())
      rows.push_back({key.first, instance.get(), found->second.totals, found->second.ejected});
  }
  std::vector<Metric> all;
  std::unique_lock lock(mutex_);
  if (name_.empty() && !listed.empty()) name_ = listed.begin()->second->name;
  const MetricWriter whole{all, "resolver.", {{"resolver", name_}}};
  const resolver::AttemptTotals totals = totals_;
  lock.unlock();
  whole.calls(stats());
  whole.attempts(totals);
  whole.gauge("instances", listed.size());
  whole.gauge("ejected", static_cast<std::uint64_t>(std::ranges::count_if(rows, &Row::ejected)));

  std::ranges::stable_sort(rows, std::greater(),
                           [](const Row& row) { return std::pair(row.ejected, row.totals.failed); });
  rows.resize(std::min(rows.size(), kMaxReportedInstances));
  for (const Row& row : rows) {
    MetricWriter one{all, "resolver.instance.", whole.labels};
    one.labels.insert(
        {{"source", std::to_string(row.tier)}, {"node", row.instance->node}, {"id", row.instance->id}});
    if (!row.instance->peer.empty()) one.labels["peer"] = row.instance->peer;
    one.attempts(row.totals);
    one.gauge("ejected", row.ejected ? 1 : 0);
  }
  return all;
}

}  // namespace discovery::inline v0::detail
