#include "lib/sdk/backends/kubernetes/lease_record.h"

#include <algorithm>
#include <utility>

#include <discovery/balance.h>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::backends::kubernetes {
namespace {

constexpr std::string_view kTermAnnotation = "libdiscovery/term";
constexpr std::string_view kValueAnnotation = "libdiscovery/value";
constexpr std::size_t kMaxNameBytes = 253;

bool is_name_letter(char c) { return (c >= 'a' && c <= 'z') || base::is_digit(c); }

std::optional<Term> parse_term(std::string_view text) {
  const std::vector<std::string_view> parts = base::split(text, ' ');
  if (parts.size() != 5) return std::nullopt;
  const auto count = [](std::string_view digits) {
    return static_cast<std::int64_t>(std::min<Index>(to_version(digits), INT32_MAX));
  };
  Term term{count(parts[0]), to_version(parts[1]), count(parts[2]), to_version(parts[3]),
            std::string(parts[4])};
  return term.to_text() == text ? std::optional(std::move(term)) : std::nullopt;
}

/// The API insists on six digits of a fraction.
std::string micro_time(WallTime time) {
  const auto whole = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  const auto micros = std::chrono::floor<std::chrono::microseconds>(time.time_since_epoch() - whole);
  std::string text = base::format_timestamp(whole);
  text.back() = '.';
  return text + std::to_string(1'000'000 + micros.count()).substr(1) + "Z";
}

std::string json_text(std::string_view text) { return codec::to_json(text); }

std::string patch_operation(std::string_view operation, std::string_view path, const std::string& value) {
  return R"({"op":)" + json_text(operation) + R"(,"path":)" + json_text(path) +
         (value.empty() ? "" : R"(,"value":)") + value + "}";
}

constexpr std::string_view kTermPath = "/metadata/annotations/libdiscovery~1term";

/// Begins a JSON patch.
std::string renewal_operations(const Term& term, WallTime now) {
  return "[" + patch_operation("test", "/spec/holderIdentity", json_text(term.holder)) + "," +
         patch_operation("test", kTermPath, json_text(term.to_text())) + "," +
         patch_operation("add", "/spec/renewTime", json_text(micro_time(now)));
}

std::optional<std::chrono::sys_seconds> read_time(const Message& parent, Field field) {
  if (parent.is_json()) {
    const auto time = base::parse_timestamp(parent.text(field));
    if (time) return std::chrono::sys_seconds(std::chrono::floor<std::chrono::seconds>(*time));
  } else if (const auto seconds = parent.child(field).number({1, "seconds"})) {
    return std::chrono::sys_seconds(std::chrono::seconds(*seconds));
  }
  return std::nullopt;
}

}  // namespace

bool is_object_name(std::string_view name) {
  const std::vector<std::string_view> labels = base::split(name, '.');
  return name.size() <= kMaxNameBytes &&
         std::all_of(labels.begin(), labels.end(), [](std::string_view label) {
           return !label.empty() && is_name_letter(label.front()) && is_name_letter(label.back()) &&
                  std::all_of(label.begin(), label.end(),
                              [](char c) { return is_name_letter(c) || c == '-'; });
         });
}

std::string lease_name(std::string_view key) {
  std::string name(key);
  std::replace(name.begin(), name.end(), '/', '.');
  if (is_object_name(name)) return name;
  name.clear();
  for (const char c : base::to_lower(key.substr(0, 200))) {
    if (is_name_letter(c)) {
      name += c;
    } else if (!name.empty() && name.back() != '-') {
      name += '-';
    }
  }
  return name + (name.empty() || name.back() == '-' ? "" : "-") + std::to_string(hash_of(key));
}

std::string Term::to_text() const {
  return std::to_string(transitions) + " " + std::to_string(fence) + " " + std::to_string(seconds) + " " +
         std::to_string(claim) + " " + holder;
}

Duration LeaseRecord::protection() const {
  return std::chrono::seconds(std::max(holder.empty() ? 0 : seconds, term ? term->seconds : 0));
}

std::optional<Leader> LeaseRecord::leader() const {
  if (holder.empty()) return std::nullopt;
  return term && term->holder == holder ? Leader{value, holder, term->fence} : Leader{holder, holder, 0};
}

bool LeaseRecord::looks_abandoned(WallTime now) const {
  return renewed && *renewed < std::chrono::floor<std::chrono::seconds>(now - protection());
}

bool LeaseRecord::is_renewal_or_release_of(const LeaseRecord& earlier) const {
  if (uid != earlier.uid || transitions != earlier.transitions || earlier.holder.empty()) return false;
  return holder.empty() ? seconds == 1 : holder == earlier.holder && seconds >= earlier.seconds;
}

void LeaseProtection::observe(const LeaseRecord& record, bool after_gap, Duration now) {
  if (record.signature == last_.signature) return;
  // Whoever took over during the gap has waited for the last holder, or has seen its release.
  const bool was_succeeded = after_gap && record.uid == last_.uid && record.transitions > last_.transitions;
  // A holder keeps its protection against any other change, such as a deletion or an operator's edit. During
  // a gap it may have renewed until just now.
  if (!was_succeeded && !record.is_renewal_or_release_of(last_))
    inherited_ = after_gap ? std::max(until_, now + last_.protection()) : until_;
  until_ = std::max(now + record.protection(), inherited_);
  last_ = record;
  last_.value = std::string();
}

Result<LeaseRecord> read_lease(const Message& given) {
  bool malformed = false;
  const Message lease = given.judged_by(malformed);
  const ObjectMeta meta = meta_of(lease);
  const Message spec = lease.child({2, "spec"});
  const auto count = [&](Field field) {
    return std::clamp<std::int64_t>(spec.number(field).value_or(0), 0, INT32_MAX);
  };
  LeaseRecord record{.version = meta.version,
                     .uid = std::string(meta.uid),
                     .holder = std::string(spec.text({1, "holderIdentity"})),
                     .seconds = count({2, "leaseDurationSeconds"}),
                     .transitions = count({5, "leaseTransitions"}),
                     .term = parse_term(annotation_of(lease, kTermAnnotation)),
                     .value = base::percent_decode(annotation_of(lease, kValueAnnotation)),
                     .renewed = read_time(spec, {4, "renewTime"})};
  if (record.term && record.term->transitions != record.transitions) record.term.reset();
  record.signature = record.uid + " " + std::to_string(record.transitions) + " " +
                     std::to_string(record.protection().count()) + " " + record.holder + " " +
                     std::string(spec.text({4, "renewTime"}));
  if (malformed || meta.version == 0)
    return invalid_argument("kubernetes: the Lease " + base::go_quote(meta.name) + " is malformed");
  return record;
}

std::string empty_lease(const std::string& name) {
  return R"({"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":)" + json_text(name) +
         R"(},"spec":{}})";
}

std::string acquisition_patch(const Term& term, std::string_view value, WallTime now) {
  const std::string time = json_text(micro_time(now));
  return R"({"metadata":{"resourceVersion":)" + json_text(std::to_string(term.fence)) +
         R"(,"annotations":{)" + json_text(kTermAnnotation) + ":" + json_text(term.to_text()) + "," +
         json_text(kValueAnnotation) + ":" + json_text(base::percent_encode(value, " :/@,=")) +
         R"(}},"spec":{"holderIdentity":)" + json_text(term.holder) + R"(,"leaseDurationSeconds":)" +
         std::to_string(term.seconds) + R"(,"leaseTransitions":)" + std::to_string(term.transitions) +
         R"(,"acquireTime":)" + time + R"(,"renewTime":)" + time + "}}";
}

std::string renewal_patch(const Term& term, WallTime now) { return renewal_operations(term, now) + "]"; }

std::string release_patch(const Term& term, WallTime now) {
  return renewal_operations(term, now) + "," + patch_operation("add", "/spec/holderIdentity", json_text("")) +
         "," + patch_operation("add", "/spec/leaseDurationSeconds", "1") + "," +
         patch_operation("remove", kTermPath, "") + "]";
}

}  // namespace discovery::backends::kubernetes
