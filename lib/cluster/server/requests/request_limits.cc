#include "lib/cluster/server/requests/request_limits.h"

#include <chrono>
#include <cmath>
#include <string>
#include <utility>

namespace discovery::server {
namespace {

constexpr double kBurstSeconds = 10;

double half_burst(double rate) { return std::floor(rate) * kBurstSeconds / 2; }

}  // namespace

RequestLimiter::Bucket::Bucket(double rate)
    : open_half(rate, half_burst(rate)),
      max_debt(std::chrono::ceil<Duration>(std::chrono::duration<double>(
          rate > 0 && std::isfinite(half_burst(rate)) ? half_burst(rate) / rate : 0))) {}

RequestLimiter::RequestLimiter(Clock& clock, const RequestLimits& limits, OnExceeded on_exceeded)
    : clock_(clock),
      enforces_(limits.enforce),
      on_exceeded_(std::move(on_exceeded)),
      reads_(limits.read_rate),
      writes_(limits.write_rate) {}

Status RequestLimiter::admit(Bucket& bucket, acl::Share share, std::string_view limit,
                             std::string_view refusal) {
  const Duration debt = share == acl::Share::kWhole ? bucket.max_debt : Duration::zero();
  if (bucket.open_half.reserve(clock_.monotonic(), debt)) return {};
  on_exceeded_(limit);
  return enforces_ ? Status(Code::kResourceExhausted, std::string(refusal)) : Status();
}

Status RequestLimiter::admit_read(acl::Share share) {
  return admit(reads_, share, "global/read", kReadRefused);
}
Status RequestLimiter::admit_write(acl::Share share) {
  return admit(writes_, share, "global/write", model::kTooManyWrites);
}

}  // namespace discovery::server
