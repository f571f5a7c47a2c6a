#pragma once

/// \file
/// The -format flag of every command that lists or reads, and its JSON output.

#include <string_view>

#include <rapidjson/document.h>

#include "daemon/cli/command.h"

namespace discovery::cli {

/// The value of -format.
class OutputFormat {
 public:
  /// Declares the flag, bound to this object. Parsing refuses any value but "pretty" and "json".
  void declare(FlagSet& flags);
  bool is_json() const noexcept { return json_; }

 private:
  bool json_ = false;
};

/// Prints one indented JSON document, with U+FFFD for bytes that are not UTF-8. Returns `exit_code`, or
/// kExitFailure after an error message if `json` is malformed.
int print_json_text(Context& context, std::string_view json, int exit_code = kExitSuccess);

/// The same for a parsed value.
int print_json(Context& context, const rapidjson::Value& value, int exit_code = kExitSuccess);

/// The same for an array. Agents send null or nothing for some empty lists; that is printed as [].
int print_json_list(Context& context, const rapidjson::Value* list, int exit_code = kExitSuccess);

}  // namespace discovery::cli
