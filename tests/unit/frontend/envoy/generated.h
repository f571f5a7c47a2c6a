#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/resources.h"
#include "tests/unit/frontend/envoy/fixtures.h"

namespace discovery::test {

/// Some JSON values.
struct Selection {
  std::vector<hcl::Value> values;

  /// "a.b" selects each b at any depth below each a. Lists are flattened.
  Selection at(std::string_view path) const {
    Selection current = *this;
    for (const std::string_view key : base::split(path, '.')) {
      Selection next;
      for (const hcl::Value& value : current.values) next.collect(value, key, false);
      current = next;
    }
    return current;
  }
  /// The same as text, separated by spaces, and without the suffix of local cluster names.
  std::string operator[](std::string_view path) const {
    std::string text;
    for (const hcl::Value& value : at(path).values) {
      const std::string one = value.as_string() != nullptr ? *value.as_string() : hcl::to_json(value);
      text.append(text.empty() ? "" : " ")
          .append(base::trim(one.substr(0, one.find(".default.dc1.internal.td.consul"))));
    }
    return text;
  }
  Selection nth(std::size_t index) const { return {{values.at(index)}}; }

  void collect(const hcl::Value& value, std::string_view key, bool selected) {
    if (value.as_list() != nullptr) {
      for (const hcl::Value& element : *value.as_list()) collect(element, key, selected);
    } else if (selected) {
      values.push_back(value);
    } else if (value.as_object() != nullptr) {
      for (const hcl::Member& member : *value.as_object()) collect(member.value, key, member.key == key);
    }
  }
};

/// The resources of a snapshot, found by a prefix of their names.
class Generated : public envoy::Resources {
 public:
  explicit Generated(const SnapshotBuilder& builder, bool may_fail = false)
      : Generated(builder.build(), may_fail) {}
  explicit Generated(const proxycfg::Snapshot& snapshot, bool may_fail = false) {
    envoy::Resources::operator=(envoy::generate(snapshot));
    if (!may_fail) REQUIRE(envoy::join({failures.begin(), failures.end()}, "\n").empty());
    for (const envoy::Assignment& one : assignments)
      rendered_.push_back({one.name, envoy::render_assignment(one, snapshot)});
  }

  Selection cluster(std::string_view prefix) const { return select(clusters, prefix); }
  Selection listener(std::string_view prefix) const { return select(listeners, prefix); }
  Selection route(std::string_view prefix) const { return select(routes, prefix); }
  Selection endpoints(std::string_view prefix) const { return select(rendered_, prefix); }
  bool warns(std::string_view text) const {
    return envoy::join({warnings.begin(), warnings.end()}, "\n").find(text) != std::string::npos;
  }

 private:
  static Selection select(const std::vector<envoy::Resource>& resources, std::string_view prefix) {
    Selection found;
    for (const envoy::Resource& resource : resources) {
      if (resource.name.starts_with(prefix)) found.values.push_back(*hcl::parse_json(resource.json));
    }
    if (found.values.empty()) FAIL("no resource is named " << prefix);
    return found;
  }

  std::vector<envoy::Resource> rendered_;
};

inline void check_refused(const SnapshotBuilder& builder, const std::string& reason) {
  const std::vector<std::string> failures = envoy::generate(builder.build()).failures;
  CHECK_THAT(envoy::join({failures.begin(), failures.end()}, "\n"), Catch::Contains(reason));
}

}  // namespace discovery::test
