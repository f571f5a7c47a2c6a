#pragma once

/// \file
/// Parts of a resource that can be switched off alone, because they come from one user's setting and Envoy
/// may reject them. A Json holds both forms of such a part, between control characters. Pure.

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/envoy/json.h"

namespace discovery::envoy {

struct PartName {
  /// `setting` is what the part is made from, in any form: a part whose setting changes is a new one.
  PartName(std::string description, std::string_view setting);

  std::string key;
  std::string label;  ///< for messages
};

/// A value that becomes `fallback` when the part is off; an absent fallback leaves it out. A part may occur
/// several times, also inside another. The result can be a member or an element, but cannot be extended.
Json switchable(const PartName& part, const Json& value, const Json& fallback = {});

struct Rendering {
  std::string json{};
  std::vector<std::string> included{};          ///< keys of the parts in `json`, in their order
  std::map<std::string, std::string> labels{};  ///< of all parts, by key
};

bool has_parts(std::string_view text);
/// Plain JSON from the text of a Json, with the parts of these keys off.
Rendering render_parts(std::string_view text, const std::set<std::string>& off = {});

}  // namespace discovery::envoy
