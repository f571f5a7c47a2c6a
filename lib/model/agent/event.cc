#include "lib/model/agent/event.h"

#include <charconv>

#include "lib/foundation/base/uuid.h"

namespace discovery::model {

Index event_index(std::string_view id) {
  constexpr int kHexadecimal = 16;
  constexpr std::size_t kHalf = 16;  // digits
  if (!base::is_uuid(id)) return 1;
  std::string digits;
  for (const char c : id) {
    if (c != '-') digits += c;
  }
  std::uint64_t upper = 0;
  std::uint64_t lower = 0;
  const char* const begin = digits.data();
  std::from_chars(begin, begin + kHalf, upper, kHexadecimal);
  std::from_chars(begin + kHalf, begin + digits.size(), lower, kHexadecimal);
  return upper ^ lower;
}

}  // namespace discovery::model
