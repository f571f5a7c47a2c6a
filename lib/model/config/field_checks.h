#pragma once

/// \file
/// Rules that the checks of several kinds of configuration entries share.

#include <algorithm>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/base/strings.h"
#include "lib/model/config/config_entry.h"

namespace discovery::model::checks {

/// Stands for any name.
inline constexpr std::string_view kAnyName = "*";

inline Status refuse(std::string message) { return invalid_argument(std::move(message)); }

/// Several mistakes, told as one.
class Mistakes {
 public:
  void add(std::string mistake) { all_.push_back(std::move(mistake)); }
  void add(const Status& status, const std::string& before = {}) {
    if (!status.ok()) add(before + std::string(status.message()));
  }
  Status status() const { return all_.empty() ? Status() : invalid_argument(base::join_errors(all_)); }

 private:
  std::vector<std::string> all_;
};

inline bool is_one_of(std::string_view text, std::initializer_list<std::string_view> known) {
  return std::find(known.begin(), known.end(), text) != known.end();
}

/// "Listeners[3]"
inline std::string element(std::string_view list, std::size_t at) {
  return std::string(list) + "[" + std::to_string(at) + "]";
}

/// How many of these fields say something.
inline std::size_t count_set(const Part& part, std::initializer_list<std::string_view> fields) {
  return static_cast<std::size_t>(
      std::count_if(fields.begin(), fields.end(), [&](std::string_view field) { return part.has(field); }));
}

/// The longest description of an intention, in bytes.
inline constexpr std::size_t kMaxDescription = 512;

void check_meta(const Labels& meta, Mistakes& mistakes);
Status check_meta(const Part& entry);
Status require_name(const ConfigEntry& entry);
bool is_domain_name(std::string_view text);
bool is_http_method(std::string_view text);
/// TLS versions and cipher suites, in the fields of these names.
Status check_tls(const Part& part, std::string_view min_version, std::string_view max_version);
/// The paths, headers and methods that requests are told apart by; messages begin with `where`.
Status check_paths(const Part& http, const std::string& where, std::string_view separator);
Status check_headers(const Part& http, const std::string& where, std::string_view separator);
Status check_methods(const Part& http, const std::string& where, std::string_view separator);

}  // namespace discovery::model::checks
