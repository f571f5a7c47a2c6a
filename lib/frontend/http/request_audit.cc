#include "lib/frontend/http/request_audit.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/audit/entry.h"
#include "lib/foundation/base/go_number.h"
#include "lib/frontend/http/redaction.h"
#include "lib/frontend/http/relayed_exchange.h"

namespace discovery::http {
namespace {

struct NamedRoute {
  std::string_view pattern;
  Method method;
  std::string_view operation;  ///< empty: it is an ordinary read, whatever its method
};

/// The exceptions to two rules: GET is an ordinary read, and another method is a write named after its route.
constexpr std::array<NamedRoute, 16> kNamedRoutes{{
    {"/v1/acl/templated-policy/preview/", Method::kPost, ""},
    {"/v1/agent/connect/authorize", Method::kPost, ""},
    {"/v1/agent/connect/ca/leaf/", Method::kGet, "ca.leaf.read"},
    {"/v1/discovery-chain/", Method::kPost, ""},
    {"/v1/internal/acl/authorize", Method::kPost, ""},
    {"/v1/kv/", Method::kPut, "kv.set"},
    {"/v1/operator/keyring", Method::kGet, "keyring.list"},
    {"/v1/operator/keyring", Method::kPost, "keyring.install"},
    {"/v1/operator/keyring", Method::kPut, "keyring.use"},
    {"/v1/operator/keyring", Method::kDelete, "keyring.remove"},
    {"/v1/operator/raft/peer", Method::kDelete, "raft.remove-peer"},
    {"/v1/operator/raft/transfer-leader", Method::kPost, "raft.transfer-leader"},
    {"/v1/session/renew/", Method::kPut, ""},
    {"/v1/snapshot", Method::kGet, "snapshot.save"},
    {"/v1/snapshot", Method::kPut, "snapshot.restore"},
    {"/v1/watch/", Method::kPost, ""},
}};

/// "/v1/agent/force-leave/" becomes "agent.force-leave". Empty for an ordinary read.
std::string route_operation(const Request& request, const Route& route) {
  for (const NamedRoute& named : kNamedRoutes) {
    if (named.method == request.method && named.pattern == route.pattern) return std::string(named.operation);
  }
  const bool may_write =
      request.method == Method::kPut || request.method == Method::kPost || request.method == Method::kDelete;
  if (!may_write) return {};
  std::string name(route.pattern.substr(route.pattern.find('/', 1) + 1));
  if (name.ends_with('/')) name.pop_back();
  std::replace(name.begin(), name.end(), '/', '.');
  if (request.method == Method::kDelete) name += ".delete";
  if (name.ends_with(".maintenance")) {
    const Result<bool> enable = base::parse_go_bool(request.params.get("enable"));
    if (enable.ok()) name += *enable ? ".enable" : ".disable";
  }
  return name;
}

std::string_view route_target(const Request& request, const Route& route) {
  if (!route.pattern.starts_with("/v1/operator/raft/")) return request.tail;
  return request.params.get(request.params.has("id") ? "id" : "address");
}

class AuditedExchange final : public RelayedExchange {
 public:
  AuditedExchange(std::shared_ptr<audit::Entry> entry, http1::Responder responder)
      : RelayedExchange(std::move(responder)), entry_(std::move(entry)) {}

  void send(http1::Response&& response) override {
    record(response);
    RelayedExchange::send(std::move(response));
  }
  void start_stream(http1::Response&& head) override {
    record(head);
    RelayedExchange::start_stream(std::move(head));
  }

 private:
  void record(const http1::Response& response) {
    if (entry_->finished()) return;
    if (response.status < 400) return entry_->finish(Status());
    std::string error = "HTTP " + std::to_string(response.status);
    if (response.status == 403) return entry_->refuse(response.body.view(), std::move(error));
    // A restore may have committed before its leader was lost.
    const bool unknown = response.status >= 500 && entry_->activity().operation == "snapshot.restore";
    entry_->finish_as(unknown ? "unknown" : "failed", std::move(error));
  }

  const std::shared_ptr<audit::Entry> entry_;
};

}  // namespace

http1::Responder audit_request(Request& request, const Route& route, http1::Responder responder) {
  const http1::Request& message = request.message;
  // The C++ API makes some of its calls through this API, without a socket.
  const bool in_process = message.remote_port == 0 && !message.remote_address.empty();
  const std::string_view address = message.remote_address.empty() ? "unix" : message.remote_address;
  std::string label(request.method == Method::kOther ? "OTHER" : message.method);
  label.append(" ").append(route.pattern);
  Call call = request.call();
  request.audit =
      std::make_shared<audit::Entry>(audit::Origin{request.context.around.audit, in_process ? "cpp" : "http",
                                                   in_process ? "" : address, label},
                                     std::move(call.token), std::move(call.datacenter));
  request.audit->describe({.operation = route_operation(request, route),
                           .target = std::string(route_target(request, route)),
                           .may_name_secret = has_sensitive_tail(route.pattern)});
  return http1::Responder(*new AuditedExchange(request.audit, std::move(responder)));
}

}  // namespace discovery::http
