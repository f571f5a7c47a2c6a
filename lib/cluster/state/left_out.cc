#include "lib/cluster/state/left_out.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/codec/msgpack.h"
#include "lib/model/config/config_entry.h"

namespace discovery::state {
namespace {

constexpr std::size_t kMaxReportEntries = 64;
constexpr std::size_t kMaxReportedName = 64;

std::string name_of_records(std::uint8_t type) {
  constexpr std::pair<std::uint8_t, std::string_view> kNames[] = {
      {0, "catalog records"}, {2, "keys"},       {3, "sessions"},       {7, "prepared queries"},
      {12, "intentions"},     {13, "CA roots"},  {17, "tokens"},        {19, "policies"},
      {22, "config entries"}, {23, "roles"},     {25, "binding rules"}, {27, "auth methods"},
      {35, "peerings"},       {42, "resources"}, {44, "usage reports"}};
  for (const auto& [known, name] : kNames) {
    if (known == type) return std::string(name);
  }
  return "records of type " + std::to_string(type);
}

}  // namespace

void count_record(LeftOut& report, std::uint8_t type) { ++report[name_of_records(type)]; }

void count_field(LeftOut& report, std::uint8_t type, std::string_view field) {
  count_named(report, "values in " + name_of_records(type) + " of the field ", field);
}

void count_named(LeftOut& report, std::string_view prefix, std::string_view name) {
  std::string entry(prefix);
  for (const char c : name.substr(0, kMaxReportedName)) entry += c > ' ' && c <= '~' && c != ',' ? c : '?';
  ++report[report.size() < kMaxReportEntries || report.contains(entry) ? entry : "other values"];
}

bool is_node_field(std::string_view name) {
  constexpr std::string_view kFields[] = {"SkipNodeUpdate", "Datacenter",      "ID",
                                          "Address",        "TaggedAddresses", "NodeMeta",
                                          "Locality",       "CreateIndex",     "ModifyIndex"};
  return std::find(std::begin(kFields), std::end(kFields), name) != std::end(kFields);
}

std::string_view unknown_kind_in(std::string_view record) {
  std::string_view request, kind;
  const bool readable = codec::take_msgpack(record, request).ok() && codec::take_msgpack(request, kind).ok();
  return readable && model::find_config_kind(kind) == nullptr ? kind : "";
}

}  // namespace discovery::state
