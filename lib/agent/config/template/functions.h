#pragma once

/// \file
/// The values and functions of address templates. Everything is pure; errors are kInvalidArgument.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/config/address_template.h"
#include "lib/agent/config/template/network.h"

namespace discovery::config::tmpl {

struct Address {
  Network network;
  const InterfaceAddress* interface = nullptr;  ///< outlives the evaluation

  /// "name", "flags" or an attribute of the network, in any case.
  Result<std::string> attribute(std::string_view name) const;
};
using AddressList = std::vector<Address>;

using Value = std::variant<std::string, std::int64_t, bool, Address, AddressList>;
/// One letter for each alternative of Value.
inline constexpr std::string_view kTypeLetters = "sibal";

/// The most bytes in a template or a string that it builds, and the most addresses in a list that it builds.
inline constexpr std::size_t kMaxSize = std::size_t{64} << 10;

/// Go's truth: not zero and not empty.
bool is_true(const Value& value);
/// How a value is printed. Addresses and lists are errors, because Go's form of them is never an IP address.
Result<std::string> printed(const Value& value);

/// A call whose arguments match the function's parameters.
struct Call {
  std::string_view name;
  std::span<const Value> arguments;
  const AddressList& machine;

  const std::string& text(std::size_t i) const { return std::get<std::string>(arguments[i]); }
  std::int64_t number(std::size_t i) const { return std::get<std::int64_t>(arguments[i]); }
  const AddressList& list(std::size_t i) const { return std::get<AddressList>(arguments[i]); }
};

struct Function {
  std::string_view name;
  /// Letters of kTypeLetters, or '?' for any type. A final '*' allows any further arguments.
  std::string_view parameters;
  Result<Value> (*run)(const Call& call);
};

/// https://pkg.go.dev/text/template#hdr-Functions
std::span<const Function> builtin_functions();
/// https://pkg.go.dev/github.com/hashicorp/go-sockaddr/template, as version 1.0.2 behaves.
std::span<const Function> sockaddr_functions();

template <class T>
Result<Value> as_value(const Result<T>& result) {
  if (!result.ok()) return result.status();
  return Value(*result);
}

}  // namespace discovery::config::tmpl
