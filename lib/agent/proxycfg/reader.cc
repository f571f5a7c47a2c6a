#include "lib/agent/proxycfg/reader.h"

#include "lib/foundation/base/strings.h"

namespace discovery::proxycfg {
namespace {

bool is_transient(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kResourceExhausted ||
         code == Code::kCancelled || code == Code::kUnknownOutcome;
}

/// Servers that have peering disabled, or that predate its gRPC service.
bool lacks_peering(const Status& error) {
  const auto says = [&](std::string_view text) { return error.message().find(text) != std::string::npos; };
  return says("peering must be enabled") || says("unknown service");
}

}  // namespace

model::ConfigEntryPtr Reader::entry(std::string_view kind, std::string_view name, Need need) {
  return first<model::ConfigEntries>(model::GetConfigEntry{std::string(kind), std::string(name)}, need,
                                     {kind, name});
}

model::LeafPtr Reader::leaf(const std::string& service, const std::vector<std::string>& dns_names,
                            Need need) {
  const Input& input = inputs_.leaf({.service = service, .dns_names = dns_names});
  note(input, need, {"certificate of", service}, false);
  return input.leaf;
}

model::LeafPtr Reader::mesh_gateway_leaf(const std::string& gateway) {
  const Input& input = inputs_.leaf({.service = gateway, .mesh_gateway = true});
  note(input, Need::kBestEffort, {"certificate of", gateway}, false);
  return input.leaf;
}

const std::vector<Result<PeerTrust>>& Reader::peers(const model::ListTrustBundles& query) {
  const Input& input = inputs_.read(query, {}, {});
  note(input, Need::kBestEffort, {"trust bundles for", query.peer.empty() ? query.service : query.peer},
       false);
  return input.peers;
}

void Reader::note(const Input& input, Need need, Subject subject, bool other_datacenter) {
  const bool failed = !input.error.ok();
  if (failed && need == Need::kBestEffort && lacks_peering(input.error)) return;
  const bool tolerated = failed && need != Need::kRequired &&
                         (need == Need::kBestEffort || other_datacenter || !is_transient(input.error.code()));
  const bool missing = !input.answer && !input.leaf && !tolerated;
  if (failed && (status_.ok() || (missing && complete_))) {
    std::string message(subject.what);
    if (!subject.name.empty()) message += " " + base::go_quote(subject.name);
    status_ = {input.error.code(), message + ": " + input.error.message()};
  }
  if (missing) complete_ = false;
}

}  // namespace discovery::proxycfg
