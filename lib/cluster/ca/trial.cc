#include "lib/cluster/ca/trial.h"

#include <algorithm>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/trial.h"

namespace discovery::mesh {
namespace {

/// The service and the datacenter of the trial leaf.
constexpr const char* kTrialName = "ca-trial";
/// How far the clock of Vault or of the primary datacenter may be ahead.
constexpr std::chrono::minutes kTrialSkew(1);

std::string trust_domain_of(const Trial& trial) { return base::to_lower(trial.cluster_id) + ".consul"; }

Status handshake_under(const std::string& root, const std::string& identity, Moment at) {
  tls::Context::Options options{.ca_text = root, .identity_text = identity, .valid_at = at};
  const auto client = tls::Context::create(options);
  if (!client.ok()) return client.status();
  options.serves = true;
  const auto server = tls::Context::create(options);
  return server.ok() ? tls::try_handshake(**client, **server, "") : server.status();
}

}  // namespace

std::string Trial::leaf_uri() const {
  return model::service_uri(trust_domain_of(*this), kTrialName, kTrialName);
}

Status verify_trial_leaf(const Trial& trial, const std::string& identity) {
  const auto root = tls::inspect_certificate(trial.root.root_cert);
  const auto leaf = tls::inspect_certificate(identity);
  if (!root.ok() || !leaf.ok()) return root.ok() ? leaf.status() : root.status();
  const auto now = std::chrono::floor<std::chrono::seconds>(trial.now);
  const auto at = std::clamp(std::max(root->not_before, leaf->not_before), now, now + kTrialSkew);
  if (const Status status = handshake_under(trial.root.root_cert, identity, at); !status.ok())
    return {Code::kInternal, "proxies would refuse a trial leaf: " + status.message()};
  if (trial.cross_signer.empty()) return {};
  if (const auto former = tls::inspect_certificate(trial.cross_signer);
      former.ok() && former->not_after <= at)
    return {};
  if (const Status status = handshake_under(trial.cross_signer, identity, at); !status.ok())
    return {Code::kInternal,
            "proxies with only the current root would refuse a trial leaf (ForceWithoutCrossSigning skips "
            "this, but may disrupt connections): " +
                status.message()};
  return {};
}

Status try_built_in_key(const Trial& trial, const model::CaKey& key) {
  const Result<tls::SigningRequest> request = tls::make_signing_request(trial.leaf_uri());
  if (!request.ok()) return request.status();
  LeafOrder order{.request = request->request,
                  .root = trial.root,
                  .signing_key = key.private_key,
                  .trust_domain = trust_domain_of(trial),
                  .datacenter = kTrialName,
                  .serial_number = 1,
                  .lifetime = std::chrono::hours(1),
                  .now = trial.now,
                  .intermediate = key.intermediate_cert};
  const Result<std::string> chain = sign_leaf(order);
  if (!chain.ok()) return {Code::kInternal, "cannot sign a trial leaf: " + chain.status().message()};
  return verify_trial_leaf(trial, request->private_key + *chain);
}

Status check_outlives_leaf(const std::string& what, const std::string& end, Moment now, Duration leaf_ttl) {
  using std::chrono::seconds;
  if (end >= format_time(std::chrono::floor<seconds>(now) + std::chrono::ceil<seconds>(leaf_ttl))) return {};
  return {Code::kInternal,
          what + " expires at " + end + ", within LeafCertTTL (" + base::format_go_duration(leaf_ttl) + ")"};
}

}  // namespace discovery::mesh
