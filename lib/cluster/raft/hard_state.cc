#include "lib/cluster/raft/hard_state.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdio>
#include <optional>
#include <string_view>

#include "lib/foundation/deflate/crc32.h"

namespace discovery::raft {
namespace {

constexpr std::size_t kMaxSize = std::size_t{64} << 20;  // damage can make a file long
constexpr std::string_view kFormatName = "format ";
constexpr std::string_view kTermName = "term ";
constexpr std::string_view kVoteName = "vote ";
constexpr std::string_view kRecoveringLine = "recovering";
constexpr std::string_view kStagingLine = "staging";
constexpr std::string_view kRepairingLine = "repairing";
constexpr std::string_view kSumName = "checksum ";

std::string sum_of(std::string_view text) {
  std::array<char, 9> digits{};
  std::snprintf(digits.data(), digits.size(), "%08x", base::crc32(text));
  return digits.data();
}

/// Takes the line that begins with `name` from the front of a text.
std::optional<std::string_view> take_line(std::string_view& text, std::string_view name) {
  const std::size_t end = text.find('\n');
  if (end == std::string_view::npos || !text.starts_with(name)) return std::nullopt;
  const std::string_view value = text.substr(name.size(), end - name.size());
  text.remove_prefix(end + 1);
  return value;
}

std::optional<std::uint64_t> to_number(std::optional<std::string_view> text) {
  std::uint64_t number = 0;
  if (!text) return std::nullopt;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), number);
  if (error != std::errc() || end != text->data() + text->size()) return std::nullopt;
  return number;
}

std::string cluster_id_file(ClusterId id) {
  const std::string line = format_cluster_id(id) + '\n';
  return line + std::string(kSumName) + sum_of(line) + '\n';
}

}  // namespace

Result<HardState> load_hard_state(env::Files& files, const std::string& path) {
  const Result<std::string> text = files.read(path, kMaxSize);
  if (!text.ok() && text.status().code() == Code::kNotFound) return HardState();
  if (!text.ok()) return text.status();
  std::string_view rest = *text;
  const auto format = to_number(take_line(rest, kFormatName));
  // The number itself may be what is damaged.
  const std::string as_ours = std::string(kFormatName) + std::to_string(kDataFormat) + '\n' +
                              std::string(rest.substr(0, rest.rfind(kSumName)));
  if (format && *format > kDataFormat && !rest.ends_with(sum_of(as_ours) + '\n')) {
    return Status(Code::kFailedPrecondition,
                  "this data was written by a newer version: " + path + " has format " +
                      std::to_string(*format) + ", but this version supports format " +
                      std::to_string(kDataFormat) +
                      ". Run the newer version, or start with an empty data_dir and restore a snapshot");
  }
  const auto term = to_number(take_line(rest, kTermName));
  const auto vote = take_line(rest, kVoteName);
  const bool recovering = take_line(rest, kRecoveringLine).has_value();
  const bool staging = take_line(rest, kStagingLine).has_value();
  const bool repairing = take_line(rest, kRepairingLine).has_value();
  const std::string_view summed(text->data(), text->size() - rest.size());
  const auto sum = take_line(rest, kSumName);
  if (!format || !term || !vote || !sum || !rest.empty() || *sum != sum_of(summed))
    return Status(Code::kDataLoss, path + " is damaged");
  return HardState{*term, std::string(*vote), recovering, staging, repairing};
}

Status save_hard_state(env::Files& files, const std::string& path, const HardState& state) {
  std::string text(kFormatName);
  text += std::to_string(kDataFormat) + '\n';
  text.append(kTermName).append(std::to_string(state.term) + '\n');
  text.append(kVoteName).append(state.voted_for + '\n');
  if (state.recovering) text.append(kRecoveringLine).push_back('\n');
  if (state.staging) text.append(kStagingLine).push_back('\n');
  if (state.repairing) text.append(kRepairingLine).push_back('\n');
  const std::string sum = sum_of(text);
  text.append(kSumName).append(sum + '\n');
  return files.replace(path, text);
}

Result<ClusterId> load_cluster_id(env::Files& files, const std::string& path) {
  const Result<std::string> text = files.read(path, kMaxSize);
  if (text.status().code() == Code::kNotFound) return ClusterId{0};
  if (!text.ok()) return text.status();
  const ClusterId id = parse_cluster_id(text->substr(0, text->find('\n')));
  if (*text != cluster_id_file(id)) return Status(Code::kDataLoss, path + " is damaged");
  return id;
}

Status save_cluster_id(env::Files& files, const std::string& path, ClusterId id) {
  return files.replace(path, cluster_id_file(id));
}

}  // namespace discovery::raft
