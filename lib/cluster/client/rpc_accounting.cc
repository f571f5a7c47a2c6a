#include "lib/cluster/client/rpc_accounting.h"

#include <algorithm>
#include <chrono>

namespace discovery::client {

void RpcAccounting::set_limit(double rate, int burst) {
  constexpr double kMaxDebtSeconds = 1e9;
  const int reserved = rate > 0 ? burst / 2 : 0;
  limiter_.reset(rate, burst - reserved);
  max_debt_ = std::chrono::ceil<Duration>(
      std::chrono::duration<double>(reserved > 0 ? std::min(reserved / rate, kMaxDebtSeconds) : 0));
}

rpc::Client::Options RpcAccounting::attach(rpc::Client::Options options) {
  options.admit = [this](rpc::TokenStanding standing) { return admit(standing); };
  options.on_failure = [this] { registry_.add(failed_); };
  return options;
}

Status RpcAccounting::admit(rpc::TokenStanding standing) {
  registry_.add(calls_);
  Duration debt{};
  if (standing == rpc::TokenStanding::kUnverified) debt = max_debt_ / 2;
  if (standing == rpc::TokenStanding::kAccepted) debt = max_debt_;
  if (limiter_.reserve(registry_.clock().monotonic(), debt)) return {};
  registry_.add(exceeded_);
  return {Code::kResourceExhausted, "RPC rate limit exceeded"};
}

}  // namespace discovery::client
