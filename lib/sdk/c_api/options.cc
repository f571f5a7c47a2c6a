#include "lib/sdk/c_api/options.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "lib/sdk/c_api/boundary.h"

namespace discovery::c_api {

bool Option::read(std::string_view wanted, std::string& target) const {
  if (name != wanted) return false;
  target = value;
  return true;
}

bool Option::read(std::string_view wanted, bool& target) const {
  return read_choice(wanted, {"false", "true"}, target);
}

bool Option::read(std::string_view wanted, Duration& target) const {
  std::uint32_t milliseconds = 0;
  if (!read_number(wanted, milliseconds)) return false;
  target = std::chrono::milliseconds(milliseconds);
  return true;
}

bool Option::read(std::string_view wanted, std::vector<std::string>& target) const {
  if (name != wanted) return false;
  target.emplace_back(value);
  return true;
}

bool Option::read(std::string_view wanted, Labels& target) const {
  if (name != wanted) return false;
  const std::size_t equals = value.find('=');
  if (equals == std::string_view::npos) refuse("must have a value of the form key=value");
  target[std::string(value.substr(0, equals))] = value.substr(equals + 1);
  return true;
}

bool Option::read(Call& call) const {
  return read("token", call.token) || read("datacenter", call.datacenter);
}

bool Option::read(Read& target) const {
  return read(target.call) ||
         read_choice("consistency", {"default", "consistent", "stale"}, target.consistency);
}

bool Option::read(Lookup& lookup) const {
  return read(lookup.read) || read("filter", lookup.read.filter) ||
         read("passing_only", lookup.passing_only) || read("tag", lookup.tags) || read("near", lookup.near) ||
         read("peer", lookup.peer);
}

std::uint64_t Option::number(std::uint64_t max) const {
  std::uint64_t parsed = 0;
  const char* const end = value.data() + value.size();
  const std::from_chars_result result = std::from_chars(value.data(), end, parsed);
  if (result.ec != std::errc() || result.ptr != end || parsed > max)
    refuse("must be a number from 0 to " + std::to_string(max));
  return parsed;
}

std::size_t Option::choice(std::initializer_list<std::string_view> choices) const {
  const auto* const found = std::find(choices.begin(), choices.end(), value);
  if (found != choices.end()) return static_cast<std::size_t>(found - choices.begin());
  std::string list;
  for (const std::string_view allowed : choices) list.append(list.empty() ? "" : ", ").append(allowed);
  refuse("must be one of: " + list);
}

void Option::refuse(const std::string& problem) const {
  fail(Code::kInvalidArgument, "option \"" + std::string(name) + "\" " + problem);
}

std::vector<Option> split_options(const char* const* options) {
  std::vector<Option> split;
  for (; options != nullptr && *options != nullptr; ++options) {
    const std::string_view text = *options;
    const std::size_t equals = text.find('=');
    if (equals == std::string_view::npos)
      fail(Code::kInvalidArgument, "options[" + std::to_string(split.size()) + "] must be name=value");
    split.push_back({text.substr(0, equals), text.substr(equals + 1)});
  }
  return split;
}

}  // namespace discovery::c_api
