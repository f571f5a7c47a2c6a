#include "lib/frontend/http/v1/agent_health_bodies.h"

#include <array>
#include <cstdio>
#include <string>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/agent/check_spec.h"

namespace discovery::http::v1 {

std::string format_moment(std::chrono::system_clock::time_point time) {
  const auto moment = std::chrono::floor<std::chrono::milliseconds>(time);
  const auto day = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(moment - day);
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), static_cast<int>(clock.hours().count()),
                static_cast<int>(clock.minutes().count()), static_cast<int>(clock.seconds().count()),
                static_cast<int>(clock.subseconds().count()));
  return text.data();
}

void append_history(std::string& out, const model::CheckHistory& history, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  writer.field("CheckID", history.check_id);
  writer.field("ServiceID", history.service_id);
  writer.field("Status", history.status);
  writer.field("Flapping", history.flapping, {.omit_empty = true});
  writer.field("ConsecutiveSuccesses", history.consecutive_successes);
  writer.field("ConsecutiveFailures", history.consecutive_failures);
  writer.field("Forgotten", history.forgotten);
  writer.key("Transitions");
  writer.begin_array();
  for (const model::CheckTransition& transition : history.transitions) {
    writer.element();
    writer.value(TransitionView{transition});
  }
  writer.end_array();
  writer.field("Next", history.next);
  writer.end_object();
}

}  // namespace discovery::http::v1
