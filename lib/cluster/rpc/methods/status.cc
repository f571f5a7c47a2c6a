// The Status RPC service.

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"

namespace discovery::rpc {
namespace {

constexpr QueryMethod kStatusQueries[] = {
    question<model::GetLeader, BareName>("Status.Leader"),
    question<model::ListPeers, BareNames>("Status.Peers"),
};

}  // namespace

constinit const MethodTable kStatusMethods{.queries = kStatusQueries};

}  // namespace discovery::rpc
