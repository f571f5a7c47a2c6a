#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::base {

// --- go time -----------------------------------------------------------------------------------------------
// Time as Go's programs write it, and so Consul's configuration, API, log and snapshots: durations as text,
// moments as text (RFC 3339) and as the 15 bytes of time.MarshalBinary
// (https://pkg.go.dev/time#Time.MarshalBinary).

/// Parses "300ms", "-1.5h", "2h45m" or "0": an optional sign, then one or more decimal numbers, each with an
/// optional fraction and a unit (ns, us, µs, ms, s, m, h). Whitespace is not allowed. Errors:
/// kInvalidArgument with Go's text, `time: invalid duration "abc"` (also when the value does not fit), `time:
/// missing unit in duration "10"` or `time: unknown unit "x" in duration "1x"`. Pure and thread-safe. Source:
/// the documentation of Go's time.ParseDuration.
Result<std::chrono::nanoseconds> parse_go_duration(std::string_view text);

/// The shortest exact text with Go's choice of units: "1m0s", "1.5s", "10ms", "2µs", "0s".
/// What it returns parses back to the same value. Pure and thread-safe.
/// Source: the documentation of Go's time.Duration.String.
std::string format_go_duration(std::chrono::nanoseconds value);

/// The bytes of a moment, such as "2026-12-17T16:05:09Z", with up to nine digits of a fraction. Empty
/// text, and what is no such moment, is Go's zero time. Pure and thread-safe.
std::string to_go_time(std::string_view rfc3339);

/// The text, in UTC, of such bytes; empty for Go's zero time; nothing if they are none. Pure and thread-safe.
std::optional<std::string> from_go_time(std::string_view bytes);

// --- timestamp ---------------------------------------------------------------------------------------------
// Moments as text in the form of RFC 3339: read in any zone, written in UTC, such as
// "2026-12-17T16:05:09.25Z". Pure and thread-safe.

/// The text of a moment, with as many digits of a fraction as it has, up to nine.
std::string format_timestamp(std::chrono::nanoseconds since_epoch);

/// The moment of a text; nothing if it is none, or empty.
std::optional<std::chrono::nanoseconds> parse_timestamp(std::string_view text);

}  // namespace discovery::base
