#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/server/log/replicated_log.h"
#include "lib/cluster/state/image.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// The log of a lone server whose data live in memory only: an entry is accepted when it is proposed. Nothing
/// is kept of it once it was applied; the state is all there is.
class MemoryLog final : public ReplicatedLog {
 public:
  /// `address` is the server's own RPC address, `last_index` the index that the first entry follows.
  explicit MemoryLog(std::string address, Index last_index = 0)
      : address_(std::move(address)), last_index_(last_index) {}

  Status start(Consumer& consumer) override {
    consumer_ = &consumer;
    consumer.lead(true);
    return {};
  }
  Async<model::Outcome> propose(std::string entry, Duration /*timeout*/) override {
    const Index index = ++last_index_;
    Result<model::CommandResult> result = consumer_->apply_entry(index, entry);
    if (!result.ok()) return result.status();
    return model::Outcome{index, result->won, std::move(result->details), std::move(result->id),
                          result->number};
  }
  Async<Unit> read_barrier() override { return Unit{}; }
  Async<state::LeftOut> replace_state(UniqueFunction<base::Blob()> image, Index from) override {
    // First, because the consumer may propose before restore() returns.
    const Index previous = std::exchange(last_index_, std::max(last_index_, from) + 1);
    Result<state::LeftOut> left_out = consumer_->restore(last_index_, image());
    if (!left_out.ok()) last_index_ = previous;
    return left_out;
  }
  std::string leader_address() const override { return address_; }
  Index last_index() const noexcept override { return last_index_; }
  std::uint64_t term() const noexcept override { return 2; }  // as Consul's, in development mode
  std::vector<std::string> peer_addresses() const override { return {address_}; }

 private:
  const std::string address_;
  Index last_index_;
  Consumer* consumer_ = nullptr;
};

}  // namespace discovery::server
