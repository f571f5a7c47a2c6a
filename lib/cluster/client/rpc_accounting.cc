#include "lib/cluster/client/rpc_accounting.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <variant>

#include "lib/model/call_origin.h"

namespace discovery::client {
namespace {

constexpr std::size_t kMaxTokenBytes = 256;
constexpr std::size_t kMinVerifications = 16, kMaxVerifications = 1024;
constexpr Duration kVerificationTimeout = std::chrono::seconds(2);
constexpr std::size_t kMaxWaitingCalls = 16'384;
/// Only larger calls count toward the limit of bytes, so that they cannot keep small ones out.
constexpr std::size_t kSmallCallBytes = 1024, kMaxLargeBytes = std::size_t{16} << 20;

}  // namespace

void RpcAccounting::set_limit(double rate, int burst) {
  limited_ = rate >= 0;
  limiter_.reset(rate, burst);
  // About a second's worth, since all other callers wait until the debt is repaid.
  constexpr double kMinDebt = 16;
  const double debt = std::min<double>(burst, std::max(rate, kMinDebt));
  accepted_overdraft_.reset(rate / 2, std::max(debt / 2, 1.0));
  agent_overdraft_.reset(rate / 8, std::max(debt / 4, 1.0));
  constexpr double kLookupBurst = 6;  // the anonymous, default and DNS tokens, and as many others
  lookup_overdraft_.reset(rate / 8, kLookupBurst);
}

rpc::Client::Options RpcAccounting::attach(rpc::Client::Options options) {
  options.admit = std::bind_front(&RpcAccounting::admit, this);
  options.on_verdict = std::bind_front(&RpcAccounting::remember, this);
  options.on_failure = [this] { registry_.add(failed_); };
  return options;
}

Async<Unit> RpcAccounting::admit(const Call& call, std::size_t bytes) {
  registry_.add(calls_);
  if (model::has_origin(call, model::CallOrigin::kAdmission) ||
      model::has_origin(call, model::CallOrigin::kRecheck) || try_admit(call))
    return Unit{};
  if (servers_ == nullptr || !is_unknown(call.token) ||
      std::max(waiting_calls_, waiters_.size()) >= kMaxWaitingCalls)
    return refuse();
  return Async<Unit>::pending([this, call, bytes](Async<Unit>::Callback done) {
    enqueue({call, bytes > kSmallCallBytes ? bytes : 0, std::move(done)});
    start_verifications();
  });
}

bool RpcAccounting::try_admit(const Call& call) {
  const Duration now = registry_.clock().monotonic();
  return limiter_.allow(now) || (may_overdraw(call, now) && limiter_.reserve(now, Duration::max()));
}

Status RpcAccounting::refuse() {
  registry_.add(exceeded_);
  return {Code::kResourceExhausted, "RPC rate limit exceeded"};
}

bool RpcAccounting::may_overdraw(const Call& call, Duration now) {
  const std::string& token = call.token;
  const TokenUse use = use_of_(token);
  if (!use.acls_enabled) return false;
  const bool is_own = model::has_origin(call, model::CallOrigin::kSync) || (use.by_agent && !use.by_anybody);
  if (is_own && agent_overdraft_.allow(now)) return true;
  if (!use.by_anybody) {
    if (!use.by_agent && !is_in(accepted_, token)) return false;
    if (accepted_overdraft_.allow(now)) return true;
  }
  return model::has_origin(call, model::CallOrigin::kTokenLookup) && lookup_overdraft_.allow(now);
}

bool RpcAccounting::is_in(const Verdicts& verdicts, const std::string& token) const {
  const auto found = verdicts.find(token);
  return found != verdicts.end() && registry_.clock().monotonic() < found->second;
}

bool RpcAccounting::is_unknown(const std::string& token) const {
  const TokenUse use = use_of_(token);
  return use.acls_enabled && !use.by_agent && !use.by_anybody && token.size() <= kMaxTokenBytes &&
         !is_in(accepted_, token) && !is_in(rejected_, token);
}

void RpcAccounting::enqueue(Waiter waiter) {
  const auto [entry, added] = waiters_.try_emplace(waiter.call.token);
  if (added) queue_.push_back(entry->first);
  // Its token is still verified, so that a retry need not wait.
  if (large_bytes_ + waiter.large_bytes > kMaxLargeBytes) return waiter.done(refuse());
  ++waiting_calls_;
  large_bytes_ += waiter.large_bytes;
  entry->second.push_back(std::move(waiter));
}

void RpcAccounting::start_verifications() {
  // Callers who hang up are not slowed by the wait, and would fill the queue of a small fixed window.
  const std::size_t window = std::clamp(waiters_.size() / 8, kMinVerifications, kMaxVerifications);
  while (!queue_.empty() && waiters_.size() - queue_.size() < window) {
    const std::string token = std::move(queue_.front());
    queue_.pop_front();
    model::Read read;
    read.consistency = Consistency::kStale;  // spares the leader; the verdict grants no permission
    read.call.token = token;
    read.call.timeout = kVerificationTimeout;
    read.call.stop = model::origin_mark(model::CallOrigin::kAdmission);
    servers_->query(model::GetAclRecord{.kind = model::AclKind::kToken, .secret = token}, std::move(read))
        .then([this, token](const Result<model::Answer>& answer) { finish_verification(token, answer); });
  }
}

void RpcAccounting::finish_verification(const std::string& token, const Result<model::Answer>& answer) {
  if (answer.status().code() == Code::kCancelled) return;  // the client is ending, and ends its calls
  if (answer.ok()) remember(token, !std::get<model::AclRecords>(answer->value()).empty());
  auto ended = waiters_.extract(token);
  for (Waiter& waiter : ended.mapped()) {
    --waiting_calls_;
    large_bytes_ -= waiter.large_bytes;
    // Any other error would let `acl.down_policy` decide about an invented token.
    waiter.done(try_admit(waiter.call) ? Result<Unit>(Unit{}) : refuse());
  }
  start_verifications();
}

void RpcAccounting::remember(const std::string& token, bool valid) {
  constexpr std::size_t kMaxTokens = 4096;
  // A rejected token may just not have reached that server yet.
  constexpr Duration kAcceptedFor = std::chrono::minutes(15), kRejectedFor = std::chrono::seconds(2);
  if (!limited_ || token.size() > kMaxTokenBytes) return;
  (valid ? rejected_ : accepted_).erase(token);
  Verdicts& verdicts = valid ? accepted_ : rejected_;
  // A flood adds rejections too fast to search for the oldest.
  if (!valid && verdicts.size() >= kMaxTokens) verdicts.clear();
  if (verdicts.size() >= kMaxTokens && !verdicts.contains(token)) {
    verdicts.erase(std::min_element(verdicts.begin(), verdicts.end(),
                                    [](const auto& a, const auto& b) { return a.second < b.second; }));
  }
  verdicts[token] = registry_.clock().monotonic() + (valid ? kAcceptedFor : kRejectedFor);
}

}  // namespace discovery::client
