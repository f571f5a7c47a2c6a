#include "lib/foundation/balance/refused.h"

#include <utility>

namespace discovery::balance {
namespace {

class Refused final : public Balancer {
 public:
  explicit Refused(Status status) : status_(std::move(status)) {}

  std::optional<Pick> pick(const std::shared_ptr<const Instances>& /*view*/,
                           const PickOptions& /*options*/) noexcept override {
    return std::nullopt;
  }
  void done(std::uint64_t /*ticket*/, const CallOutcome& /*outcome*/) noexcept override {}
  BalancerPtr fresh(std::uint64_t /*seed*/) const override { return std::make_unique<Refused>(status_); }
  Status options_status() const override { return status_; }

 private:
  Status status_;
};

}  // namespace

BalancerPtr refused(std::string message) {
  return std::make_unique<Refused>(invalid_argument(std::move(message)));
}

}  // namespace discovery::balance
