#include "lib/agent/remote/prepared_queries.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/lean_json.h"
#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/encoding.h"
#include "lib/model/catalog/prepared_query.h"

namespace discovery::remote {

void apply_prepared_query(Link& link, const model::PreparedQueryCommand& command, const Call& call,
                          std::string_view datacenter, Async<model::Outcome>::Callback done) {
  const std::string& id = command.query->id;
  const bool creates = !command.deletes && id.empty();
  Target target(creates ? "/v1/query" : "/v1/query/" + base::percent_encode(id));
  Request request{.repeatable = false};
  request.message.method = creates ? "POST" : command.deletes ? "DELETE" : "PUT";
  request.message.target = std::move(target.add_if("dc", datacenter)).take();
  if (!command.deletes) request.message.body = to_lean_json(*command.query);
  link.call(std::move(request), call, [id, creates, done = std::move(done)](const Ending& ending) mutable {
    if (!ending.response.ok()) return done(failure_of(ending.response.status(), ending.sent, true));
    if (Status failure = failure_of(*ending.response, true); !failure.ok()) return done(std::move(failure));
    model::PreparedQuery stored{.id = id};
    if (creates && (!read(ending.response->body, stored).ok() || stored.id.empty()))
      return done(failure_of(makes_no_sense("the query has no ID"), true, true));
    done(model::Outcome{.id = stored.id});
  });
}

void list_prepared_queries(Link& link, const model::Read& read, std::string_view datacenter,
                           Async<model::Answer>::Callback done) {
  if (read.min_index != 0)
    return done(invalid_argument("the list of prepared queries does not support blocking"));
  Target target("/v1/query");
  if (read.consistency == Consistency::kConsistent) target.add("consistent");
  if (read.consistency == Consistency::kStale) target.add("stale");
  Request request;
  request.message.target = std::move(target.add_if("dc", datacenter)).take();
  link.call(std::move(request), read.call, [done = std::move(done)](const Ending& ending) mutable {
    if (!ending.response.ok()) return done(ending.response.status());
    if (Status failure = failure_of(*ending.response, false); !failure.ok()) return done(std::move(failure));
    model::PreparedQueries queries;
    if (Status status = remote::read(ending.response->body, queries); !status.ok())
      return done(std::move(status));
    if (std::find(queries.begin(), queries.end(), nullptr) != queries.end())
      return done(makes_no_sense("a query is null"));
    Meta meta = read_head(*ending.response).meta;
    meta.epoch = 1;
    done(model::Answer{meta, std::make_shared<const model::SharedAnswer>(std::move(queries))});
  });
}

}  // namespace discovery::remote
