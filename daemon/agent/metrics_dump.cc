#include "daemon/agent/metrics_dump.h"

#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>

#include "daemon/cli/reply.h"

namespace discovery {
namespace {

void dump_series(std::ostream& out, const rapidjson::Value& series) {
  std::string name = cli::text_of(series, "Name");
  for (const auto& [label, value] : cli::pairs_of(series, "Labels")) name += "." + value;
  std::replace_if(
      name.begin(), name.end(), [](unsigned char c) { return c <= ' ' || c == ':'; }, '_');
  out << '\'' << name << "':";
  if (cli::find_member(series, "Count") != nullptr) out << " Count: " << cli::number_of(series, "Count");
  for (const std::string field : {"Value", "Min", "Mean", "Max", "Stddev", "Sum"}) {
    const rapidjson::Value* const number = cli::find_member(series, field.c_str());
    if (number != nullptr && number->IsNumber())
      out << ' ' << (field == "Value" ? "" : field + ": ") << number->GetDouble();
  }
  out << '\n';
}

}  // namespace

std::string format_metrics_dump(std::string_view json) {
  const Result<rapidjson::Document> metrics = cli::parse_reply(json);
  if (!metrics.ok()) return "cannot read the metrics: " + metrics.status().message() + "\n";
  std::ostringstream out;
  out << std::fixed << std::setprecision(3);
  for (const char* const kind : {"Gauges", "Counters", "Samples"}) {
    const rapidjson::Value* const list = cli::find_member(*metrics, kind);
    if (list == nullptr || !list->IsArray()) continue;
    for (const rapidjson::Value& series : list->GetArray()) {
      out << '[' << cli::text_of(*metrics, "Timestamp") << "][" << kind[0] << "] ";
      dump_series(out, series);
    }
  }
  return std::move(out).str();
}

}  // namespace discovery
