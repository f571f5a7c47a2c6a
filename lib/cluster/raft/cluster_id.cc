#include "lib/cluster/raft/cluster_id.h"

#include <algorithm>
#include <charconv>
#include <cstddef>

namespace discovery::raft {
namespace {

constexpr std::size_t kClusterIdDigits = 16;
constexpr ClusterId kRecoveryStep = ClusterId{1} << 28;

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

ClusterId recovered_cluster_id(ClusterId previous, std::uint32_t salt) noexcept {
  return (previous & ~ClusterId{1}) + kRecoveryStep + 2 * (salt % (kRecoveryStep / 16));
}

bool descends_from(std::string_view later, std::string_view earlier) noexcept {
  constexpr ClusterId kMaxRecoveries = 128;
  const ClusterId from = parse_cluster_id(earlier), to = parse_cluster_id(later);
  return to > from && to - from > kRecoveryStep / 2 && to - from < kMaxRecoveries * kRecoveryStep;
}

}  // namespace discovery::raft
