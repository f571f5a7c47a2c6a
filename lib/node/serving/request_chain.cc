#include "lib/node/serving/request_chain.h"

#include <string>
#include <string_view>

#include "lib/node/settings.h"

namespace discovery::node {
namespace {

std::unique_ptr<server::RequestLimiter> make_limiter(const agent::Config& config,
                                                     metrics::Registry& registry) {
  const auto limits = request_limits(config);
  if (!limits) return nullptr;
  return std::make_unique<server::RequestLimiter>(
      registry.clock(), *limits, [&registry](std::string_view limit) {
        registry.add(registry.series(metrics::Kind::kCounter, "rpc.rate_limit.exceeded",
                                     {{"limit_type", std::string(limit)}}));
      });
}

}  // namespace

RequestChain::RequestChain(const agent::Config& config, metrics::Registry& registry, model::Backend& state,
                           server::Admission* admission)
    : state_(state),
      admission_(admission),
      limiter_(make_limiter(config, registry)),
      http_(state, http_limits()),
      rate_limited_(state, {.limiter = limiter_.get()}) {}

}  // namespace discovery::node
