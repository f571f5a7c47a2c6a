#include "lib/agent/remote_mesh/remote_leaves.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/spelling.h"
#include "lib/agent/remote_mesh/mesh_answers.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"

namespace discovery::remote {
namespace {

void request_leaf(Link& link, const model::LeafQuery& query, Async<model::LeafAnswer>::Callback done) {
  Target target("/v1/agent/connect/ca/leaf/" + base::percent_encode(query.service));
  target.add_if("dc", query.datacenter.empty() ? link.options().datacenter : query.datacenter);
  // An index means nothing to a restarted agent, so a blocking query is not repeated.
  Request request{.repeatable = query.min_index == 0, .waits = query.min_index > 0};
  if (request.waits) {
    Duration wait = query.wait == Duration::zero() ? kDefaultWait : std::min(query.wait, kMaxWait);
    if (link.connections().crowded()) wait = std::min(wait, Limits::kTurn);
    target.add("index", std::to_string(query.min_index)).add("wait", base::format_go_duration(wait));
    if (query.call.timeout == Duration::zero()) request.timeout = patience(wait);
  }
  request.message.target = std::move(target).take();
  link.call(std::move(request), query.call,
            [&link, query, done = std::move(done)](const Ending& ending) mutable {
              if (ending.interrupted) return request_leaf(link, query, std::move(done));
              if (Status failure = read_failure(ending); !failure.ok()) return done(std::move(failure));
              const Result<model::LeafPtr> leaf = decode_leaf(ending.response->body);
              if (!leaf.ok()) return done(leaf.status());
              done(model::LeafAnswer{*leaf, ending.response->header("X-Cache") == "HIT"});
            });
}

}  // namespace

Async<model::LeafAnswer> RemoteLeaves::leaf(model::LeafQuery query) {
  if (!query.dns_names.empty())
    return invalid_argument("a certificate with DNS names cannot be requested over HTTP");
  return Async<model::LeafAnswer>::pending(
      [this, query = std::move(query)](Async<model::LeafAnswer>::Callback done) {
        request_leaf(link_, query, std::move(done));
      });
}

}  // namespace discovery::remote
