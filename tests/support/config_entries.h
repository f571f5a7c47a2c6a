#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/model/config/config_entry.h"
#include "lib/model/query.h"

namespace discovery::test {

/// An entry from JSON text, complete.
inline model::ConfigEntryPtr config_entry(std::string_view json) {
  const auto entry = model::parse_config_entry(json);
  INFO(json << ": " << entry.status().to_string());
  REQUIRE(entry.ok());
  return *entry;
}

/// Some entries, and how they are asked for.
class ConfigEntryList {
 public:
  ConfigEntryList(std::initializer_list<std::string_view> texts) {
    for (const std::string_view json : texts) set(config_entry(json));
  }
  void set(model::ConfigEntryPtr entry) {
    erase(*entry);
    entries_.push_back(std::move(entry));
  }
  void erase(const model::ConfigEntry& entry) {
    std::erase_if(entries_,
                  [&](const auto& one) { return one->kind == entry.kind && one->name == entry.name; });
  }
  model::ConfigEntryPtr find(std::string_view kind, std::string_view name) const {
    const auto found = std::find_if(entries_.begin(), entries_.end(), [&](const auto& one) {
      return one->kind->name == kind && one->name == name;
    });
    return found == entries_.end() ? nullptr : *found;
  }
  model::ConfigEntries list(std::string_view kind) const {
    model::ConfigEntries found;
    for (const auto& one : entries_) {
      if (one->kind->name == kind) found.push_back(one);
    }
    return found;
  }
  model::FindEntry finder() const {
    return [this](std::string_view kind, std::string_view name) { return find(kind, name); };
  }

 private:
  model::ConfigEntries entries_;
};

}  // namespace discovery::test
