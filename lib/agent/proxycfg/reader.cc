#include "lib/agent/proxycfg/reader.h"

#include "lib/foundation/base/strings.h"

namespace discovery::proxycfg {
namespace {

bool is_transient(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kResourceExhausted ||
         code == Code::kCancelled || code == Code::kUnknownOutcome;
}

}  // namespace

model::ConfigEntryPtr Reader::entry(std::string_view kind, std::string_view name, Need need) {
  return first<model::ConfigEntries>(model::GetConfigEntry{std::string(kind), std::string(name)}, need,
                                     {kind, name});
}

model::LeafPtr Reader::leaf(const std::string& service, const std::vector<std::string>& dns_names,
                            Need need) {
  const Input& input = inputs_.leaf(service, dns_names);
  note(input, need, {"certificate of", service}, false);
  return input.leaf;
}

void Reader::note(const Input& input, Need need, Subject subject, bool other_datacenter) {
  const bool failed = !input.error.ok();
  const bool tolerated =
      failed && need == Need::kOptional && (other_datacenter || !is_transient(input.error.code()));
  const bool missing = !input.answer && !input.leaf && !tolerated;
  if (failed && (status_.ok() || (missing && complete_))) {
    std::string message(subject.what);
    if (!subject.name.empty()) message += " " + base::go_quote(subject.name);
    status_ = {input.error.code(), message + ": " + input.error.message()};
  }
  if (missing) complete_ = false;
}

}  // namespace discovery::proxycfg
