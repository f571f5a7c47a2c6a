// /v1/operator/raft: Raft membership and leadership transfer.

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/model/cluster/cluster.h"
#include "lib/model/errors.h"

namespace discovery::http::v1 {
namespace {

/// Lets the agent do something about the cluster, and answers when it is done. `invalid_status` is the HTTP
/// status for kInvalidArgument.
template <class Do>
void with_control(const Request& request, Reply reply, Do&& act, std::string_view answer = {},
                  int invalid_status = 500) {
  model::AgentControl* const control = request.context.around.control;
  if (control == nullptr)
    return std::move(reply).text(
        501, std::string(request.path) + " is not available: the agent has no control interface");
  act(*control).then([reply = std::move(reply), answer, invalid_status](const Result<Unit>& done) mutable {
    if (done.status().code() == Code::kUnknownOutcome) return std::move(reply).fail(done.status());
    const int status = done.status().code() == Code::kInvalidArgument ? invalid_status : 500;
    if (!done.ok()) return std::move(reply).text(status, done.status().message());
    answer.empty() ? std::move(reply).text(200, {}) : std::move(reply).json(std::string(answer));
  });
}

void send_raft_servers(Reply answer, const model::ClusterState& cluster) {
  std::string json;
  codec::JsonWriter writer(json, answer.style());
  writer.begin_object();
  writer.key("Servers");
  writer.begin_array();
  for (const model::ClusterServer& server : cluster.servers) {
    writer.element();
    writer.begin_object();
    writer.field("ID", server.id);
    writer.field("Node", server.name.empty() ? std::string_view("(unknown)") : server.name);
    writer.field("Address", server.address);
    writer.field("Leader", server.leads);
    writer.field("ProtocolVersion",
                 server.raft_version.empty() ? std::string_view("unknown") : server.raft_version);
    writer.field("Voter", server.votes);
    writer.field("LastIndex", server.log.index);
    writer.end_object();
  }
  writer.end_array();
  writer.field("Index", 0);
  writer.end_object();
  std::move(answer).json(std::move(json));
}

constexpr Duration kLeaderWait = std::chrono::seconds(1), kLeaderPoll = std::chrono::milliseconds(25);

/// Waits up to `patience` for a leader: after a transfer, the previous one learns of it a little later.
void send_with_leader(Context& context, const Call& call, Reply reply, const model::ClusterState& cluster,
                      Duration patience) {
  if (cluster.leader() != nullptr || patience <= Duration::zero())
    return send_raft_servers(std::move(reply), cluster);
  context.later.run_after(kLeaderPoll, [&context, call, patience, held = std::move(reply)]() mutable {
    context.around.control->cluster(call, Consistency::kStale)
        .then([&context, call, patience,
               answer = std::move(held)](const Result<model::ClusterState>& again) mutable {
          if (!again.ok()) return std::move(answer).fail(again.status());
          send_with_leader(context, call, std::move(answer), *again, patience - kLeaderPoll);
        });
  });
}

/// A consistent read goes first: it waits for a leader, and makes the request fail without a quorum even at
/// servers of 0.3, which always return their own view.
void send_confirmed(Context& context, const Call& call, Reply reply) {
  model::Read read;
  read.call = call;
  read.consistency = Consistency::kConsistent;
  context.backend.query(model::GetAutopilotConfig{}, std::move(read))
      .then([&context, call, held = std::move(reply)](const Result<model::Answer>& confirmed) mutable {
        if (!confirmed.ok()) return std::move(held).fail(confirmed.status());
        context.around.control->cluster(call, Consistency::kConsistent)
            .then([answer = std::move(held)](const Result<model::ClusterState>& cluster) mutable {
              if (!cluster.ok()) return std::move(answer).fail(cluster.status());
              if (cluster->leader() == nullptr) return std::move(answer).fail(model::no_leader());
              send_raft_servers(std::move(answer), *cluster);
            });
      });
}

/// GET /v1/operator/raft/configuration: the servers that agree with each other.
void raft_configuration(Request& request, Reply reply) {
  if (request.params.has("consistent") && request.context.around.control != nullptr)
    return send_confirmed(request.context, request.call(), std::move(reply));
  const Duration patience = request.params.has("stale") ? Duration::zero() : kLeaderWait;
  with_cluster(request, std::move(reply),
               [&context = request.context, call = request.call(), patience](
                   Reply answer, const model::ClusterState& cluster) {
                 send_with_leader(context, call, std::move(answer), cluster, patience);
               });
}

/// DELETE /v1/operator/raft/peer: removes one of them by its `id` or `address`.
void raft_remove_peer(Request& request, Reply reply) {
  std::string id(request.params.get("id"));
  std::string address(request.params.get("address"));
  if (id.empty() && address.empty()) {
    return std::move(reply).text(
        400, "Must specify either ?id with the server's ID or ?address with IP:port of peer to remove");
  }
  if (!id.empty() && !address.empty()) {
    return std::move(reply).text(400, "Must specify only one of ?id or ?address");
  }
  with_control(request, std::move(reply), [&](model::AgentControl& control) {
    return control.remove_server(std::move(id), std::move(address), request.call());
  });
}

/// POST /v1/operator/raft/transfer-leader: lets another server lead, that of `id` if there is one.
void raft_transfer_leader(Request& request, Reply reply) {
  with_control(
      request, std::move(reply),
      [&](model::AgentControl& control) {
        return control.transfer_leadership(std::string(request.params.get("id")), request.call());
      },
      "{\"Success\":true}", 400);
}

constexpr Route kOperatorRaftRoutes[] = {
    {"/v1/operator/raft/configuration", kGet, raft_configuration, kOperator},
    {"/v1/operator/raft/peer", kDelete, raft_remove_peer, kOperator},
    {"/v1/operator/raft/transfer-leader", kPost, raft_transfer_leader, kOperator},
};

}  // namespace

std::span<const Route> operator_raft_routes() { return kOperatorRaftRoutes; }

}  // namespace discovery::http::v1
