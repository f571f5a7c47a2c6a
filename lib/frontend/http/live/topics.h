#pragma once

/// \file
/// What a page can watch: each topic is a question to the backend, and how its answer is laid out in rows.

#include <cstdint>
#include <string>
#include <string_view>

#include <discovery/types.h>

#include "lib/frontend/http/live/table.h"
#include "lib/model/agent/event.h"
#include "lib/model/cluster/history.h"
#include "lib/model/query.h"

namespace discovery::http::live {

/// The parameters of one watch of a topic.
struct Scope {
  std::string argument;
  std::string datacenter;  ///< never empty
  bool default_allow;      ///< the agent's default intention policy
};

/// What the rows are made with beside the answer.
struct Source {
  const model::Value& value;
  const Scope& scope;
  const model::Chronicle* chronicle;  ///< null: nothing is known of when things happened
};

struct Topic {
  std::string_view name;
  /// What is asked for this argument. Null: not the backend, but the event bus.
  void (*ask)(const Scope& scope, model::Query& query, model::Read& read);
  /// Names all rows of an answer. Pure; any thread.
  void (*fill)(Table& table, const Source& source);
  Duration pace;  ///< answers come at most so often
};

/// The topic of that name, or null.
const Topic* find_topic(std::string_view name);

/// The rows of events. `now_ms`: when those that are new came, in milliseconds of Unix time; 0: not known.
void fill_events(Table& table, const model::UserEvents& events, std::int64_t now_ms);

}  // namespace discovery::http::live
