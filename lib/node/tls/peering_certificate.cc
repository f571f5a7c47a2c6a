#include "lib/node/tls/peering_certificate.h"

#include <algorithm>
#include <utility>

#include "lib/model/mesh/spiffe.h"

namespace discovery::node {
namespace {

constexpr Duration kSigningRetryStep = std::chrono::milliseconds(100);
constexpr Duration kMaxSigningRetry = std::chrono::seconds(5);
/// A few failures are normal while a cluster forms.
constexpr int kSigningFailuresPerWarning = 10;

}  // namespace

PeeringCertificate::PeeringCertificate(Parts parts)
    : parts_(std::move(parts)),
      leaves_(parts_.env, parts_.backend, parts_.config.datacenter, mesh::Leaves::Subject::kServer),
      timer_(parts_.env.make_timer()) {
  request_in(Duration::zero());
}

void PeeringCertificate::request_in(Duration delay) {
  timer_->start(delay, [this] { request(); });
}

void PeeringCertificate::request() {
  model::LeafQuery query{.service = "server"};
  if (installed_) query.min_index = std::max<Index>(installed_->index.modify, 1);
  if (parts_.config.acl.enabled) {
    query.call.token = parts_.server_token();
    if (query.call.token.empty()) return request_in(kSigningRetryStep);
  }
  leaves_.leaf(std::move(query)).then(lifetime_.guard([this](const Result<model::LeafAnswer>& answer) {
    on_leaf(answer);
  }));
}

void PeeringCertificate::on_leaf(const Result<model::LeafAnswer>& answer) {
  const Status status = answer.ok() ? install(answer->leaf) : answer.status();
  task_.report(status);
  if (status.ok()) {
    failures_ = 0;
  } else if (++failures_ % kSigningFailuresPerWarning == 0) {
    parts_.env.log().write(Level::kWarn, "agent.tls",
                           "cannot obtain the server certificate for peering: " + status.message());
  }
  request_in(std::min(failures_ * kSigningRetryStep, kMaxSigningRetry));
}

Status PeeringCertificate::install(const model::LeafPtr& leaf) {
  if (leaf == installed_) return {};
  const std::optional<model::SpiffeId> id = model::parse_spiffe_id(leaf->uri);
  if (!id) return {Code::kInternal, "the certificate has no SPIFFE ID"};
  Status status = parts_.tls.set_peering_identity(
      parts_.config, model::peering_server_name(id->trust_domain, id->datacenter),
      leaf->certificate + "\n" + leaf->private_key);
  if (status.ok()) installed_ = leaf;
  return status;
}

}  // namespace discovery::node
