#pragma once

#include <memory>
#include <string>
#include <vector>

#include "lib/sdk/backends/etcd/client.h"

namespace discovery::backends::etcd {

/// Keeps one instance's record in etcd, under a lease of its own. It restores the record after an outage or a
/// deletion, but leaves alone that of a later registration with the same ID. Destroying it sends nothing.
class Publication {
 public:
  /// `ttl` 0: without a lease. `client` outlives it.
  Publication(Client& client, std::string root, Instance instance, Duration ttl);

  /// \name Each completes when etcd has the state, or with the next failure; attempts continue after that
  /// @{
  /// Replaces any record with this ID. `timeout` limits each request.
  void publish(Duration timeout, Callback<Unit> done);
  /// The name, node and ID stay the same.
  void update(Instance instance, Callback<Unit> done);
  /// Removes the lease from the record.
  void make_permanent();
  void withdraw(Callback<Unit> done);
  /// @}

  /// Compares the record with etcd's, and repairs it.
  void sync(Callback<Unit> done = nullptr);
  /// Whether it was withdrawn and has nothing more to do.
  bool is_finished() const noexcept { return withdrawn_ && settled_; }

 private:
  void begin_pass();
  void read_records();
  void write_record(const TxnResponse& records);
  void leave_traffic(Index modified, const Status& refusal);
  void end_pass(const Status& result);
  void renew();
  void on_renewed(const Status& result);
  void revoke_lease();
  void warn(const std::string& message) const;
  Purpose purpose() const;
  bool wants_traffic() const { return instance_.health <= Health::kWarning; }

  Client& client_;
  const std::string root_;
  const std::string owner_;
  Instance instance_;
  Duration ttl_;
  Duration timeout_{};
  LeaseId lease_ = 0;
  bool takes_over_ = true;  // until its first write
  bool withdrawn_ = false;
  bool in_pass_ = false;
  bool outdated_ = false;  // the state has changed during the pass
  bool settled_ = false;
  bool was_published_ = false;
  bool in_doubt_ = false;  // a write without a response may still be applied
  bool is_replaced_ = false;
  std::uint64_t failed_withdrawals_ = 0;
  base::RetryState passes_;
  base::RetryState renewals_;
  base::StateTracker tracker_ = base::StateTracker::renewal(client_.observer(), instance_.id);
  std::vector<Callback<Unit>> waiting_;   // for the next pass
  std::vector<Callback<Unit>> included_;  // in this one
  const std::unique_ptr<env::Timer> retry_;
  const std::unique_ptr<env::Timer> renewal_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
