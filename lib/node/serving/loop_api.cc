#include "lib/node/serving/loop_api.h"

#include <utility>

namespace discovery::node {

LoopApi::LoopApi(env::Loop& loop, const Parts& parts)
    : timings_(loop.env(), *parts.main.context().around.metrics),
      backend_(loop, parts.backend, parts.server),
      limited_(backend_, parts.limits),
      api_(limited_, parts.main.context().agent, loop.env(), parts.main.context().options,
           {.metrics = parts.main.context().around.metrics,
            .shared = parts.main.context().around.shared,
            .timings = &timings_,
            .default_token = &default_token_,
            .admit_write = parts.main.context().around.admit_write,
            .audit = parts.main.context().around.audit}),
      relay_(loop, parts.main) {}

void LoopApi::handle(http1::Request& request, http1::Responder responder) {
  if (http::needs_only_backend(request.target)) return api_.handle(request, std::move(responder));
  relay_.forward(request, std::move(responder));
}

}  // namespace discovery::node
