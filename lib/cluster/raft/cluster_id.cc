#include "lib/cluster/raft/cluster_id.h"

#include <algorithm>
#include <charconv>
#include <cstddef>

namespace discovery::raft {
namespace {

constexpr std::size_t kClusterIdDigits = 16;

}  // namespace

std::string format_cluster_id(ClusterId id) {
  if (id == 0) return {};
  std::string text(kClusterIdDigits, '0');
  char* const end = text.data() + text.size();
  std::rotate(text.data(), std::to_chars(text.data(), end, id, 16).ptr, end);
  return text;
}

ClusterId parse_cluster_id(std::string_view text) noexcept {
  if (text.size() != kClusterIdDigits) return 0;
  ClusterId id = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, id, 16).ptr == end ? id : 0;
}

}  // namespace discovery::raft
