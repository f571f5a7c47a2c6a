#include "lib/agent/proxycfg/reader.h"

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"

namespace discovery::proxycfg {
namespace {

bool is_transient(const Status& error) {
  const Code code = error.code();
  if (code == Code::kPermissionDenied || code == Code::kUnauthenticated) return !acl::is_denial(error);
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kResourceExhausted ||
         code == Code::kCancelled || code == Code::kUnknownOutcome;
}

Reader::State state_of(const Input& input) {
  using State = Reader::State;
  if (input.answer || input.leaf) return input.error.ok() ? State::kCurrent : State::kStale;
  // A denial may yet turn out to be a server's start.
  const bool refused =
      acl::is_denial(input.error) ? input.overdue : input.error.code() == Code::kInvalidArgument;
  return refused ? State::kRefused : State::kUnknown;
}

/// Servers that have peering disabled, or that predate its gRPC service.
bool lacks_peering(const Status& error) {
  return base::reason_of(error) == base::Reason::kPeeringDisabled ||
         base::reason_of(error) == base::Reason::kNoSuchMethod;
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
  last_state_ = state_of(input);
  const bool failed = !input.error.ok();
  if (failed && need == Need::kBestEffort && lacks_peering(input.error)) return;
  const bool tolerated =
      failed && need != Need::kRequired &&
      (other_datacenter || !is_transient(input.error) || (need == Need::kBestEffort && input.overdue));
  const bool missing = !input.answer && !input.leaf && !tolerated;
  const bool denied = missing && input.overdue && acl::is_denial(input.error);
  if (failed && (status_.ok() || (missing && complete_) || (denied && denial_.ok()))) {
    std::string message(subject.what);
    if (!subject.name.empty()) message += " " + base::go_quote(subject.name);
    status_ = {input.error.code(), message + ": " + input.error.message()};
    if (denied) denial_ = status_;
  }
  if (missing) complete_ = false;
}

}  // namespace discovery::proxycfg
