#include "lib/sdk/api/reads.h"

#include "lib/model/staleness.h"

namespace discovery::api {

void set_liveness(Meta& meta, Clock& clock) {
  if (!model::is_outdated(meta) || !std::exchange(meta.live, false)) return;
  meta.as_of = model::confirmed_at(meta, clock.wall());
}

void start_read(AgentCore& core, model::Query query, model::Read read, Async<model::Answer>::Callback done) {
  if (Views* const views = read.accept_last_known ? core.cluster_views() : nullptr)
    return views->query(std::move(query), std::move(read), std::move(done));
  core.parts().backend->query(std::move(query), std::move(read)).then(std::move(done));
}

}  // namespace discovery::api
