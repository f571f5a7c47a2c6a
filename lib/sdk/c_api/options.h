#pragma once

// Reads "name=value" arrays into the option structs of the C++ API. All functions throw kInvalidArgument with
// the option's name. Messages do not repeat values, which may be secrets.

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/instance.h>
#include <discovery/registry.h>
#include <discovery/types.h>

namespace discovery::c_api {

/// One option. Each read() returns whether the option has that name, and if so stores its value.
struct Option {
  std::string_view name;
  std::string_view value;

  bool read(std::string_view wanted, std::string& target) const;
  bool read(std::string_view wanted, bool& target) const;
  /// The value is in milliseconds.
  bool read(std::string_view wanted, Duration& target) const;
  /// Appends the value.
  bool read(std::string_view wanted, std::vector<std::string>& target) const;
  /// Adds the value, which is "key=value".
  bool read(std::string_view wanted, Labels& target) const;

  template <class Integer>
  bool read_number(std::string_view wanted, Integer& target) const {
    if (name != wanted) return false;
    target = static_cast<Integer>(number(std::numeric_limits<Integer>::max()));
    return true;
  }
  /// `choices` names the enumerators, in the order of their values.
  template <class Enum>
  bool read_choice(std::string_view wanted, std::initializer_list<std::string_view> choices,
                   Enum& target) const {
    if (name != wanted) return false;
    target = static_cast<Enum>(choice(choices));
    return true;
  }

  /// These return whether the option belongs to the struct.
  bool read(Call& call) const;
  bool read(Read& target) const;
  bool read(Lookup& lookup) const;

  std::uint64_t number(std::uint64_t max) const;
  std::size_t choice(std::initializer_list<std::string_view> choices) const;
  [[noreturn]] void refuse(const std::string& problem) const;
};

/// Splits the strings of a null-terminated array, which may be null.
std::vector<Option> split_options(const char* const* options);

/// Passes each option to `read`, and refuses those for which it returns false.
template <class Reader>
void read_options(const char* const* options, Reader read) {
  for (const Option& option : split_options(options)) {
    if (!read(option)) option.refuse("is not known to this function");
  }
}

/// `target`, which is a Read or a Lookup, with the options applied.
template <class Target>
Target with_options(Target target, const char* const* options) {
  read_options(options, [&](const Option& option) { return option.read(target); });
  return target;
}

}  // namespace discovery::c_api
