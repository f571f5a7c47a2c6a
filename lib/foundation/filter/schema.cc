#include "lib/foundation/filter/schema.h"

#include <algorithm>

namespace discovery::filter {

const Schema::Field* Schema::find(std::string_view name) const {
  const auto field =
      std::find_if(fields.begin(), fields.end(), [name](const Field& one) { return one.name == name; });
  return field != fields.end() ? &*field : nullptr;
}

}  // namespace discovery::filter
