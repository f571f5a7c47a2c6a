#include "lib/agent/remote_mesh/default_intention.h"

#include <utility>

#include "lib/agent/remote/answers.h"
#include "lib/agent/remote_mesh/mesh_answers.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::remote {

std::unique_ptr<Link::Ticket> ask_default_intention(
    Link& link, std::string_view service, const std::string& token,
    UniqueFunction<void(const Result<std::optional<bool>>&)> done) {
  // No intention can name this source exactly. Agents compare neither its trust domain nor its datacenter.
  constexpr std::string_view kNobody = "spiffe://probe.consul/ns/default/dc/probe/svc/*";
  Request request{.message = {.method = "POST", .target = "/v1/agent/connect/authorize"},
                  .timeout = link.options().limits.pulse_timeout};
  codec::JsonWriter writer(request.message.body);
  writer.begin_object();
  writer.field("Target", service);
  writer.field("ClientCertURI", kNobody);
  writer.end_object();
  return link.send(std::move(request), token, [done = std::move(done)](const Ending& ending) mutable {
    const Status failure = read_failure(ending);
    failure.ok() ? done(decode_default_decision(ending.response->body)) : done(failure);
  });
}

}  // namespace discovery::remote
