#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <rapidjson/document.h>

#include "daemon/cli/acl_records.h"
#include "daemon/cli/reply.h"

namespace discovery::cli {

/// A record that flags fill in.
class Draft {
 public:
  explicit Draft(rapidjson::Document record) : record_(std::move(record)) {
    if (!record_.IsObject()) record_.SetObject();
  }

  void set(const char* member, rapidjson::Value value) {
    record_.RemoveMember(member);
    record_.AddMember(rapidjson::StringRef(member), value, record_.GetAllocator());
  }
  void set(const char* member, const std::string& text) { set(member, copy(text)); }
  void set(const char* member, const std::vector<std::string>& texts) { set(member, list(texts)); }
  void set(const char* member, const rapidjson::Document& json) {
    set(member, rapidjson::Value(json, record_.GetAllocator()));
  }

  void set_within(const char* object, const char* member, const std::string& text) {
    if (!record_.HasMember(object) || !record_[object].IsObject())
      set(object, rapidjson::Value(rapidjson::kObjectType));
    record_[object].RemoveMember(member);
    record_[object].AddMember(rapidjson::StringRef(member), copy(text), record_.GetAllocator());
  }

  /// Adds an object to a list, in place of one that has the same of `key`.
  void put(const char* member, const char* key, const std::vector<std::pair<const char*, std::string>>& texts,
           const std::vector<std::string>& datacenters = {}) {
    auto& allocator = record_.GetAllocator();
    rapidjson::Value item(rapidjson::kObjectType);
    for (const auto& [name, text] : texts) item.AddMember(rapidjson::StringRef(name), copy(text), allocator);
    if (!datacenters.empty()) item.AddMember("Datacenters", list(datacenters), allocator);
    if (!record_.HasMember(member) || !record_[member].IsArray())
      set(member, rapidjson::Value(rapidjson::kArrayType));
    rapidjson::Value& items = record_[member];
    for (rapidjson::Value& other : items.GetArray()) {
      if (text_of(other, key) == text_of(item, key)) {
        other = std::move(item);
        return;
      }
    }
    items.PushBack(item, allocator);
  }

  /// Adds a value to the end of a list.
  void append(const char* member, const rapidjson::Document& item) {
    if (!record_.HasMember(member) || !record_[member].IsArray())
      set(member, rapidjson::Value(rapidjson::kArrayType));
    record_[member].PushBack(rapidjson::Value(item, record_.GetAllocator()), record_.GetAllocator());
  }
  void remove(const char* member) { record_.RemoveMember(member); }

  std::string json() const { return to_text(record_); }

 private:
  rapidjson::Value list(const std::vector<std::string>& texts) {
    rapidjson::Value values(rapidjson::kArrayType);
    for (const std::string& text : texts) values.PushBack(copy(text), record_.GetAllocator());
    return values;
  }
  rapidjson::Value copy(const std::string& text) {
    return {text.data(), static_cast<rapidjson::SizeType>(text.size()), record_.GetAllocator()};
  }

  rapidjson::Document record_;
};

}  // namespace discovery::cli
