#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/recycler.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {

using InstancePtr = std::shared_ptr<const Instance>;

/// Turns records into snapshots of the instances that match a query. A record has any number of instances,
/// and several records may have the same one. Unchanged instances keep their objects.
///
/// The next list is copied ahead of time, so a change costs only its own edits before it is emitted.
class InstanceTable {
 public:
  /// Makes one instance of several with the same name, ID and node.
  using Merge = InstancePtr (*)(std::span<const InstancePtr> duplicates);
  /// The default: the healthiest.
  static InstancePtr healthiest(std::span<const InstancePtr> duplicates);

  /// `host` outlives it.
  InstanceTable(const Host& host, ServiceQuery query, Emit<Instances> emit, Merge merge = healthiest);

  /// Records that are not set again before the next commit() are removed.
  void begin_listing();
  /// Replaces a record's instances. `problem` names what is wrong with the rest of it. Returns them as
  /// stored, in the same order.
  const Instances& set(std::string_view record, Instances instances, const Status& problem = {});
  void erase(std::string_view record);

  /// Emits the state, at most once a millisecond.
  void commit(Index index, const Status& stale = {});
  void fail(const Status& cause);

 private:
  struct Record {
    Instances instances;
    std::uint64_t listing = 0;  // the latest that has had it
  };

  void note_problem(std::string_view record, const Status& problem);
  /// One of them may be null; otherwise they have the same identity.
  void edit(const InstancePtr& removed, const InstancePtr& added);
  void rebuild();
  /// Null if the query does not match.
  InstancePtr visible(std::span<const InstancePtr> duplicates) const;
  void prepare_draft();
  void flush();

  const Host& host_;
  const ServiceQuery query_;
  const Emit<Instances> emit_;
  const Merge merge_;
  std::map<std::string, Record, std::less<>> records_;
  std::map<std::string, Status, std::less<>> problems_;
  std::uint64_t listing_ = 0;
  bool in_listing_ = false;
  std::size_t edits_ = 0;             // since the last snapshot
  Instances all_;                     // of all records, sorted by identity
  std::shared_ptr<Instances> draft_;  // the next snapshot's list; null until it is copied
  bool draft_changed_ = false;
  base::Recycler<Instances> lists_;
  Snapshot<Instances> latest_;
  bool due_ = false;  // a commit waits for the timer
  Duration next_emit_{};
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends
