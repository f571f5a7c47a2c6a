#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "lib/cluster/peering/exported_rows.h"
#include "lib/cluster/peering/messages.h"
#include "lib/cluster/state/exports.h"

namespace discovery::peering {

/// Decides what to send on one stream. A commit only queues the names that it touched. A resource is read
/// when its turn comes, so a slow peer gets the latest value and costs no backlog. Deterministic; threads:
/// one.
class Exporter {
 public:
  Exporter(std::string peer, std::string datacenter) : mesh_{std::move(peer), std::move(datacenter)} {}

  void subscribe(ResourceType type);
  void on_commit(const state::Touched& touched);

  bool has_work() const { return !queue_.empty(); }
  /// Does the oldest piece of work, and returns its resource if that has changed. REQUIRES: has_work().
  std::optional<Resource> step(const state::Snapshot& snapshot);

  model::Names services() const;

 private:
  enum class Task : std::uint8_t { kGateways, kAllProxies, kList, kInstances, kProxies, kBundle, kAddresses };
  /// With the lower-case name of a service, where the task needs one.
  using Work = std::pair<Task, std::string>;

  void enqueue(Task task, const std::string& key = {});
  void on_config(std::string_view subject);
  void update_rules(const state::Snapshot& snapshot);
  void update_gateways(const state::Snapshot& snapshot);
  void set_exported(const std::string& key, const std::optional<std::string>& name);
  std::optional<Resource> read_instances(const state::Snapshot& snapshot, const Work& work);
  std::optional<Resource> if_changed(const Work& work, Resource resource, Index version = 0);

  MeshExport mesh_;
  std::set<ResourceType> subscriptions_;
  state::ExportRules rules_;
  bool rules_stale_ = false;
  state::ServiceNames exported_;
  std::deque<Work> queue_;
  std::set<Work> queued_;
  std::map<Work, std::pair<std::size_t, Index>> sent_;  ///< hash and version
};

}  // namespace discovery::peering
