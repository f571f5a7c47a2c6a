#include "lib/sdk/backends/driver/driver.h"

#include <algorithm>

namespace discovery::backends {
namespace {

constexpr std::string_view kLockFeatures = "sessions, locks or elections";

}  // namespace

Status Driver::unsupported(std::string_view feature) const {
  return {Code::kFailedPrecondition, "the " + name_ + " backend does not support " + std::string(feature)};
}

Result<FollowerPtr> Driver::follow_keys(const KeyQuery&, Reading,
                                        Emit<model::KvEntries>) {  // NOLINT(performance-*)
  return unsupported("keys");
}

// NOLINTNEXTLINE(performance-*)
void Driver::commit(std::vector<model::KvOperation>, const Call&, Callback<model::Outcome> done) {
  done(unsupported("writing keys"));
}

void Driver::open_session(const SessionOptions&, const Call&, Callback<std::string> done) {
  done(unsupported(kLockFeatures));
}

void Driver::renew_session(const std::string&, const Call&, Callback<Unit> done) {
  done(unsupported(kLockFeatures));
}

void Driver::close_session(const std::string&, Callback<Unit> done) { done(unsupported(kLockFeatures)); }

// NOLINTNEXTLINE(performance-*)
Result<std::unique_ptr<api::Claim>> Driver::claim(api::ClaimSpec, api::ClaimObserver&) {
  return unsupported(kLockFeatures);
}

Result<FollowerPtr> Driver::follow_leader(const std::string&,
                                          Emit<std::optional<Leader>>) {  // NOLINT(performance-*)
  return unsupported(kLockFeatures);
}

Status not_built_in(const std::string& name) {
  return {Code::kFailedPrecondition, "this discovery::client has no " + name +
                                         " backend; build it with -DDISCOVERY_CLIENT_BACKENDS=" + name +
                                         ", or link discovery::discovery"};
}

Status in_context(std::string_view context, const Status& failure) {
  constexpr std::size_t kMaxPart = 1000;
  std::string message =
      std::string(context.substr(0, kMaxPart)) + ": " + failure.message().substr(0, kMaxPart);
  std::replace_if(
      message.begin(), message.end(), [](unsigned char c) { return c < ' ' || c == 0x7F; }, ' ');
  return base::reworded(failure, std::move(message));
}

}  // namespace discovery::backends
