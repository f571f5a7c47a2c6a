#include "lib/frontend/http/live/table.h"

#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::http::live {
namespace {

void append_string(std::string& out, std::string_view text) {
  codec::JsonWriter writer(out);
  writer.string(text);
}

void append_row(std::string& out, std::string_view key, std::string_view json, bool first) {
  if (!first) out += ',';
  append_string(out, key);
  out += ':';
  out += json;
}

}  // namespace

void Table::begin() {
  ++look_;
  seen_ = 0;
  left_out_before_ = left_out_;
  left_out_ = 0;
  filtered_before_ = std::exchange(filtered_, false);
  changed_.clear();
}

std::string* Table::row(std::string_view key, std::uint64_t stamp) {
  auto at = rows_.find(key);
  const bool is_new = at == rows_.end();
  if (is_new) {
    if (rows_.size() >= kMaxRows) {
      ++left_out_;
      return nullptr;
    }
    at = rows_.emplace(std::string(key), Row{}).first;
  }
  Row& row = at->second;
  if (row.look == look_) return nullptr;  // named twice
  row.look = look_;
  ++seen_;
  if (!is_new && row.stamp == stamp) return nullptr;
  row.stamp = stamp;
  row.json.clear();
  changed_.push_back(at);
  return &row.json;
}

void Table::set(std::string_view key, std::string json) {
  if (std::string* stored = row(key, std::hash<std::string>()(json))) *stored = std::move(json);
}

std::string Table::end() {
  const bool any_gone = seen_ < rows_.size();
  if (changed_.empty() && !any_gone && left_out_ == left_out_before_ && filtered_ == filtered_before_)
    return {};
  std::string out = "\"rows\":{";
  for (std::size_t at = 0; at < changed_.size(); ++at)
    append_row(out, changed_[at]->first, changed_[at]->second.json, at == 0);
  out += '}';
  changed_.clear();
  if (any_gone) {
    out += ",\"gone\":[";
    bool first = true;
    for (auto at = rows_.begin(); at != rows_.end();) {
      if (at->second.look == look_) {
        ++at;
        continue;
      }
      if (!first) out += ',';
      first = false;
      append_string(out, at->first);
      at = rows_.erase(at);
    }
    out += ']';
  }
  end_members(out);
  return out;
}

std::string Table::whole() const {
  std::string out = "\"whole\":true,\"rows\":{";
  std::size_t size = out.size();
  for (const auto& [key, row] : rows_) size += key.size() + row.json.size() + 4;
  out.reserve(size + size / 16);
  bool first = true;
  for (const auto& [key, row] : rows_) {
    append_row(out, key, row.json, first);
    first = false;
  }
  out += '}';
  end_members(out);
  return out;
}

void Table::end_members(std::string& out) const {
  out += ",\"left_out\":";
  out += std::to_string(left_out_);
  if (filtered_) out += ",\"filtered\":true";
}

}  // namespace discovery::http::live
