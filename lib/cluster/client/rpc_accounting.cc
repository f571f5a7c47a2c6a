#include "lib/cluster/client/rpc_accounting.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "lib/model/call_origin.h"

namespace discovery::client {

void RpcAccounting::set_limit(double rate, int burst) {
  limited_ = rate >= 0;
  limiter_.reset(rate, burst);
  // About a second's worth, since all other callers wait until the debt is repaid.
  constexpr double kMinDebt = 16;
  const double debt = std::min<double>(burst, std::max(rate, kMinDebt));
  accepted_overdraft_.reset(rate / 2, std::max(debt / 2, 1.0));
  agent_overdraft_.reset(rate / 8, std::max(debt / 4, 1.0));
  lookup_overdraft_.reset(rate / 16, 3);  // the anonymous, default and DNS tokens
  accepted_lookup_overdraft_.reset(rate / 16, 3);
  unverified_overdraft_.reset(rate / 8, std::max(debt / 4, 1.0));
}

rpc::Client::Options RpcAccounting::attach(rpc::Client::Options options) {
  options.admit = std::bind_front(&RpcAccounting::admit, this);
  options.on_verdict = std::bind_front(&RpcAccounting::remember, this);
  options.on_failure = [this] { registry_.add(failed_); };
  return options;
}

Status RpcAccounting::admit(const Call& call) {
  registry_.add(calls_);
  const Duration now = registry_.clock().monotonic();
  if (limiter_.allow(now) || (may_overdraw(call, now) && limiter_.reserve(now, Duration::max()))) return {};
  registry_.add(exceeded_);
  return {Code::kResourceExhausted, "RPC rate limit exceeded"};
}

bool RpcAccounting::may_overdraw(const Call& call, Duration now) {
  const std::string& token = call.token;
  const TokenUse use = use_of_(token);
  if (!use.acls_enabled) return false;
  const bool is_own = model::has_origin(call, model::CallOrigin::kSync) || (use.by_agent && !use.by_anybody);
  if (is_own && agent_overdraft_.allow(now)) return true;
  const bool is_lookup = model::has_origin(call, model::CallOrigin::kTokenLookup);
  if (use.by_anybody) return is_lookup && lookup_overdraft_.allow(now);
  const auto is_in = [&](const Verdicts& verdicts) {
    const auto found = verdicts.find(token);
    return found != verdicts.end() && now < found->second;
  };
  if (use.by_agent || is_in(accepted_))
    return accepted_overdraft_.allow(now) || (is_lookup && accepted_lookup_overdraft_.allow(now));
  return !is_in(rejected_) && unverified_overdraft_.allow(now);
}

void RpcAccounting::remember(const std::string& token, bool valid) {
  constexpr std::size_t kMaxTokens = 4096, kMaxTokenBytes = 256;
  // A rejected token may just not have reached that server yet.
  constexpr Duration kAcceptedFor = std::chrono::minutes(15), kRejectedFor = std::chrono::seconds(30);
  if (!limited_ || token.size() > kMaxTokenBytes) return;
  (valid ? rejected_ : accepted_).erase(token);
  Verdicts& verdicts = valid ? accepted_ : rejected_;
  if (verdicts.size() >= kMaxTokens && !verdicts.contains(token)) {
    verdicts.erase(std::min_element(verdicts.begin(), verdicts.end(),
                                    [](const auto& a, const auto& b) { return a.second < b.second; }));
  }
  verdicts[token] = registry_.clock().monotonic() + (valid ? kAcceptedFor : kRejectedFor);
}

}  // namespace discovery::client
