#include "lib/cluster/client/rpc_accounting.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace discovery::client {

void RpcAccounting::set_limit(double rate, int burst) {
  rate_ = rate;
  tokens_ = burst_ = burst;
  filled_at_ = registry_.clock().monotonic();
}

rpc::Client::Options RpcAccounting::attach(rpc::Client::Options options) {
  options.admit = [this] { return admit(); };
  options.on_failure = [this] { registry_.add(failed_); };
  return options;
}

Status RpcAccounting::admit() {
  registry_.add(calls_);
  if (rate_ < 0) return {};
  const Duration now = registry_.clock().monotonic();
  const std::chrono::duration<double> elapsed = now - std::exchange(filled_at_, now);
  tokens_ = std::min(burst_, tokens_ + rate_ * elapsed.count());
  if (tokens_ < 1) {
    registry_.add(exceeded_);
    return {Code::kResourceExhausted, "RPC rate limit exceeded"};
  }
  tokens_ -= 1;
  return {};
}

}  // namespace discovery::client
