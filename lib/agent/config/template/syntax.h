#pragma once

/// \file
/// The syntax of Go's text/template (https://pkg.go.dev/text/template), without nested definitions,
/// floating-point numbers and character constants.

#include <cstdint>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/config/template/functions.h"

namespace discovery::config::tmpl {

struct Expression {
  enum class Kind : std::uint8_t {
    kConstant,
    kVariable,  ///< also "." and "$"
    kField,     ///< `name` is a chain such as ".Interface.Name", of the only operand
    kCall,
    kPipeline,  ///< each operand after the first is a call that gets the previous result
  };
  Kind kind = Kind::kConstant;
  Value constant{};
  std::string_view name{};
  const Function* function = nullptr;
  std::vector<Expression> operands{};
};

struct Action {
  enum class Kind : std::uint8_t { kValue, kIf, kWith, kRange, kBreak, kContinue };
  Kind kind = Kind::kValue;  ///< kValue is printed unless it sets variables
  Expression value{};
  std::vector<std::string_view> variables{};
  bool declares = false;  ///< ":=" rather than "="
  std::vector<Action> body{}, otherwise{};
};

/// Parses `text`, which must outlive the result. Size and depth are bounded. kInvalidArgument. Pure.
Result<std::vector<Action>> parse_template(std::string_view text);

}  // namespace discovery::config::tmpl
