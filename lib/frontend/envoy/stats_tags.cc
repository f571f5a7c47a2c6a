#include "lib/frontend/envoy/stats_tags.h"

#include <string>

namespace discovery::envoy {
namespace {

/// Expands each "<label>" to one part of a name, and captures the one called `wanted`. Envoy removes the
/// first group from the metric's name and takes the second as the value.
std::string tag_regex(std::string_view layout, std::string_view wanted) {
  std::string regex;
  for (std::size_t open = layout.find('<'); open != std::string_view::npos; open = layout.find('<')) {
    const std::size_t close = layout.find('>');
    regex += layout.substr(0, open);
    regex += layout.substr(open + 1, close - open - 1) == wanted ? "([^.]+)" : "[^.]+";
    layout.remove_prefix(close + 1);
  }
  return regex.append(layout);
}

std::string cluster_layout(std::string_view label, std::string_view skipped) {
  std::string name =
      R"((?:<custom_hash>~)?(?:<service_subset>\.)?<service>\.<namespace>\.(?:<partition>\.)?<datacenter>)";
  if (label == "target") name = concat({"(", name, ")"});
  name += label == "partition" || label == "datacenter" ? R"(\.internal[^.]*)" : R"(\.<routing_type>)";
  name += R"(\.<trust_domain>)";
  if (label == "full_target") name = concat({"(", name, ")"});
  return concat({R"(^cluster\.)", skipped, "(", name, R"(\.consul\.))"});
}

}  // namespace

Json name_tags(bool deprecated) {
  Json tags;
  const auto add = [&](std::string_view prefix, std::string_view label, std::string_view layout) {
    tags.push({{"tag_name", concat({prefix, label})}, {"regex", tag_regex(layout, label)}});
  };
  for (const std::string_view label :
       {"custom_hash", "service_subset", "service", "namespace", "partition", "datacenter", "routing_type",
        "trust_domain", "target", "full_target"}) {
    add("consul.destination.", label, cluster_layout(label, "(?:passthrough~)?"));
    if (deprecated && label != "partition") add("consul.", label, cluster_layout(label, ""));
  }
  for (const char* label : {"service", "namespace", "partition", "datacenter"})
    add("consul.upstream.", label,
        R"(^(?:tcp|http)\.upstream\.(<service>(?:\.<namespace>)?(?:\.<partition>)?\.<datacenter>\.))");
  return tags;
}

}  // namespace discovery::envoy
