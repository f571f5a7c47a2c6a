#pragma once

/// \file
/// A problem in an operator's words. Pure and thread-safe.

#include <set>
#include <string>
#include <string_view>

#include "lib/agent/diagnosis/condition.h"

namespace discovery::diagnosis {

/// The values of Problem::check that can change while an agent runs; the only other one is "setting".
std::set<std::string_view> monitored_checks();

struct Problem {
  std::string_view check{};
  Severity severity = Severity::kWarning;
  std::string node{};  ///< empty: the whole cluster
  std::string message{}, remedy{};
  int rule = 0;  ///< tells apart the problems of one check and node
};

/// The problem of an agent that has this condition.
Problem describe_condition(const Condition& condition, std::string_view node, Time now);

/// Escapes whatever could forge a line or control a terminal.
std::string printable(std::string_view text);

}  // namespace discovery::diagnosis
