// The FederationState RPC service.

#include <string>
#include <variant>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"
#include "lib/model/cluster/federation.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::ListFederationStates> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("TargetDatacenter", query.datacenter, {.omit_empty = true});
  }
};

namespace {

using FederationRows = Rows<"States", model::FederationStates, model::FederationStatePtr>;

/// {State}, nil if there is none.
struct OneFederationState {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& states = std::get<model::FederationStates>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.field("State", states.empty() ? model::FederationStatePtr() : states.front());
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
};
/// {DatacenterNodes: gateways by datacenter}
struct MeshGateways {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& states = std::get<model::FederationStates>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("DatacenterNodes");
    writer.map(states.size());
    for (const model::FederationStatePtr& state : states)
      writer.field(state->datacenter, state->mesh_gateways);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
};

constexpr QueryMethod kFederationStateQueries[] = {
    question<model::ListFederationStates, ShownOnly<OneFederationState>>("FederationState.Get", never),
    question<model::ListFederationStates, FederationRows>("FederationState.List"),
    question<model::ListFederationStates, ShownOnly<MeshGateways>>("FederationState.ListMeshGateways", never),
};

constexpr ChangeMethod kFederationStateCommands[] = {
    change<model::FederationStateCommand, kFederationState, Won>("FederationState.Apply"),
};

}  // namespace

constinit const MethodTable kFederationStateMethods{.queries = kFederationStateQueries,
                                                    .commands = kFederationStateCommands};

}  // namespace discovery::rpc
