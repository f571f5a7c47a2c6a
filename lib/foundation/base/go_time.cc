#include "lib/foundation/base/go_time.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <system_error>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::base {

// --- go time -----------------------------------------------------------------------------------------------

namespace {

constexpr std::uint64_t kMicrosecond = 1000;
constexpr std::uint64_t kMillisecond = 1000 * kMicrosecond;
constexpr std::uint64_t kSecond = 1000 * kMillisecond;
constexpr std::uint64_t kMinute = 60 * kSecond;
constexpr std::uint64_t kHour = 60 * kMinute;
/// The magnitude of the smallest duration, one more than that of the largest.
constexpr std::uint64_t kLimit = std::uint64_t{1} << 63;

constexpr std::array<std::pair<std::string_view, std::uint64_t>, 8> kUnits{{
    {"ns", 1},
    {"us", kMicrosecond},
    {"\xC2\xB5s", kMicrosecond},  // U+00B5, the micro sign
    {"\xCE\xBCs", kMicrosecond},  // U+03BC, the Greek letter mu
    {"ms", kMillisecond},
    {"s", kSecond},
    {"m", kMinute},
    {"h", kHour},
}};

/// Quotes like Go's time package does in its errors: what is not printable ASCII becomes \xNN.
std::string quote(std::string_view text) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (byte < 0x20 || byte >= 0x80) {
      out += "\\x";
      out += kHex[byte >> 4];
      out += kHex[byte & 0xF];
    } else {
      out += c;
    }
  }
  return out += '"';
}

Status invalid(std::string_view text) { return invalid_argument("time: invalid duration " + quote(text)); }

/// Digits behind the decimal point, as the number `value / scale`.
struct Fraction {
  std::uint64_t value = 0;
  double scale = 1;
};

/// Takes the digits at the head of `rest`; false if their value exceeds kLimit.
bool take_integer(std::string_view& rest, std::uint64_t& value) {
  value = 0;
  while (!rest.empty() && is_digit(rest.front())) {
    if (value > kLimit / 10) return false;
    value = value * 10 + static_cast<std::uint64_t>(rest.front() - '0');
    if (value > kLimit) return false;
    rest.remove_prefix(1);
  }
  return true;
}

/// Takes the digits at the head of `rest`. Those beyond the precision of 63 bits are dropped, as they count
/// for nothing.
Fraction take_fraction(std::string_view& rest) {
  Fraction fraction;
  bool full = false;
  for (; !rest.empty() && is_digit(rest.front()); rest.remove_prefix(1)) {
    if (full) continue;
    if (fraction.value > (kLimit - 1) / 10) {
      full = true;
      continue;
    }
    const std::uint64_t next = fraction.value * 10 + static_cast<std::uint64_t>(rest.front() - '0');
    if (next > kLimit) {
      full = true;
      continue;
    }
    fraction.value = next;
    fraction.scale *= 10;
  }
  return fraction;
}

/// `integer` and `fraction` times `unit`; false if that exceeds kLimit.
bool scale(std::uint64_t integer, const Fraction& fraction, std::uint64_t unit, std::uint64_t& out) {
  if (integer > kLimit / unit) return false;
  out = integer * unit;
  if (fraction.value > 0) {
    out += static_cast<std::uint64_t>(static_cast<double>(fraction.value) *
                                      (static_cast<double>(unit) / fraction.scale));
  }
  return out <= kLimit;
}

/// Takes one number with its unit from the head of `rest` and adds it to `total`.
Status take_term(std::string_view& rest, std::string_view whole, std::uint64_t& total) {
  if (rest.front() != '.' && !is_digit(rest.front())) return invalid(whole);
  const std::size_t before = rest.size();
  std::uint64_t integer = 0;
  if (!take_integer(rest, integer)) return invalid(whole);
  std::size_t digits = before - rest.size();
  Fraction fraction;
  if (!rest.empty() && rest.front() == '.') {
    rest.remove_prefix(1);
    const std::size_t from = rest.size();
    fraction = take_fraction(rest);
    digits += from - rest.size();
  }
  if (digits == 0) return invalid(whole);

  std::size_t length = 0;
  while (length < rest.size() && rest[length] != '.' && !is_digit(rest[length])) ++length;
  if (length == 0) return invalid_argument("time: missing unit in duration " + quote(whole));
  const std::string_view name = rest.substr(0, length);
  rest.remove_prefix(length);
  for (const auto& [unit, nanoseconds] : kUnits) {
    if (unit != name) continue;
    std::uint64_t term = 0;
    if (!scale(integer, fraction, nanoseconds, term) || term > kLimit - total) return invalid(whole);
    total += term;
    return {};
  }
  return invalid_argument("time: unknown unit " + quote(name) + " in duration " + quote(whole));
}

/// `value / unit` as a decimal without trailing zeros.
std::string decimal(std::uint64_t value, std::uint64_t unit) {
  std::string out = std::to_string(value / unit);
  std::uint64_t rest = value % unit;
  if (rest == 0) return out;
  out += '.';
  for (std::uint64_t place = unit / 10; rest != 0; place /= 10) {
    out += static_cast<char>('0' + rest / place);
    rest %= place;
  }
  return out;
}

}  // namespace

Result<std::chrono::nanoseconds> parse_go_duration(std::string_view text) {
  std::string_view rest = text;
  bool negative = false;
  if (!rest.empty() && (rest.front() == '-' || rest.front() == '+')) {
    negative = rest.front() == '-';
    rest.remove_prefix(1);
  }
  if (rest == "0") return std::chrono::nanoseconds(0);
  if (rest.empty()) return invalid(text);
  std::uint64_t total = 0;
  while (!rest.empty()) {
    if (Status status = take_term(rest, text, total); !status.ok()) return status;
  }
  if (negative) return std::chrono::nanoseconds(static_cast<std::int64_t>(~total + 1));
  if (total == kLimit) return invalid(text);
  return std::chrono::nanoseconds(static_cast<std::int64_t>(total));
}

std::string format_go_duration(std::chrono::nanoseconds value) {
  const std::int64_t count = value.count();
  if (count == 0) return "0s";
  // Negating as unsigned is defined for the smallest value too.
  const std::uint64_t magnitude =
      count < 0 ? ~static_cast<std::uint64_t>(count) + 1 : static_cast<std::uint64_t>(count);
  std::string out = count < 0 ? "-" : "";
  if (magnitude < kMicrosecond) return out + std::to_string(magnitude) + "ns";
  if (magnitude < kMillisecond) return out + decimal(magnitude, kMicrosecond) + "\xC2\xB5s";
  if (magnitude < kSecond) return out + decimal(magnitude, kMillisecond) + "ms";
  if (magnitude >= kHour) out += std::to_string(magnitude / kHour) + "h";
  if (magnitude >= kMinute) out += std::to_string(magnitude % kHour / kMinute) + "m";
  return out + decimal(magnitude % kMinute, kSecond) + "s";
}

namespace {

constexpr char kVersion = 1;
constexpr std::size_t kSize = 15;
/// From the first day of the year 1 to that of 1970.
constexpr std::int64_t kUnixEpoch = 62'135'596'800;
constexpr std::size_t kNanosecondDigits = 9;

/// A zone can put a moment beyond the years 1 to 9999, and Go writes it. The nearest second within them, but
/// not the zero time: that is no moment, and what was to end at it would never end.
std::int64_t within_years(std::int64_t seconds) {
  constexpr std::int64_t kYear10000 = 315'537'897'600;
  return seconds < 0 ? 1 : std::min(seconds, kYear10000 - 1);
}

template <class T>
void append_big_endian(std::string& out, T value) {
  for (int shift = 8 * (sizeof(T) - 1); shift >= 0; shift -= 8)
    out += static_cast<char>(value >> shift & 0xFF);
}

template <class T>
T read_big_endian(std::string_view bytes) {
  T value = 0;
  for (std::size_t at = 0; at < sizeof(T); ++at)
    value = static_cast<T>(value << 8 | static_cast<unsigned char>(bytes[at]));
  return value;
}

/// The number that `digits` holds, and nothing else.
std::optional<int> number(std::string_view digits) {
  int value = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error != std::errc() || end != digits.data() + digits.size() || digits.starts_with('-'))
    return std::nullopt;
  return value;
}

/// Takes "Z" or "+02:00" from the end of `text`: how many minutes its clocks are ahead of UTC.
std::optional<int> take_zone_offset(std::string_view& text) {
  constexpr std::size_t kOffsetSize = 6;
  if (text.ends_with('Z')) {
    text.remove_suffix(1);
    return 0;
  }
  if (text.size() < kOffsetSize) return std::nullopt;
  const std::string_view zone = text.substr(text.size() - kOffsetSize);
  text.remove_suffix(kOffsetSize);
  const auto hours = number(zone.substr(1, 2)), minutes = number(zone.substr(4, 2));
  if ((zone[0] != '+' && zone[0] != '-') || zone[3] != ':' || !hours || !minutes) return std::nullopt;
  return (zone[0] == '-' ? -1 : 1) * (*hours * 60 + *minutes);
}

/// ".123" or nothing, in nanoseconds.
std::optional<std::uint32_t> fraction(std::string_view text) {
  if (text.empty()) return 0;
  if (text.size() < 2 || text.size() > kNanosecondDigits + 1 || text[0] != '.') return std::nullopt;
  std::string digits(text.substr(1));
  digits.resize(kNanosecondDigits, '0');
  const auto value = number(digits);
  if (!value) return std::nullopt;
  return static_cast<std::uint32_t>(*value);
}

}  // namespace

std::string to_go_time(std::string_view rfc3339) {
  constexpr std::string_view kForm = "0000-00-00T00:00:00";
  std::int64_t seconds = 0;
  std::uint32_t nanoseconds = 0;
  const bool has_form = rfc3339.size() > kForm.size() && rfc3339[4] == '-' && rfc3339[7] == '-' &&
                        rfc3339[10] == 'T' && rfc3339[13] == ':' && rfc3339[16] == ':';
  if (has_form) {
    const auto part = [&](std::size_t at, std::size_t size) { return number(rfc3339.substr(at, size)); };
    const auto year = part(0, 4), month = part(5, 2), day = part(8, 2);
    const auto hour = part(11, 2), minute = part(14, 2), second = part(17, 2);
    std::string_view tail = rfc3339.substr(kForm.size());
    const auto ahead = take_zone_offset(tail);
    const auto rest = fraction(tail);
    if (year && month && day && hour && minute && second && ahead && rest) {
      const std::chrono::year_month_day date(std::chrono::year(*year),
                                             std::chrono::month(static_cast<unsigned>(*month)),
                                             std::chrono::day(static_cast<unsigned>(*day)));
      const auto moment = std::chrono::sys_days(date) + std::chrono::hours(*hour) +
                          std::chrono::minutes(*minute - *ahead) + std::chrono::seconds(*second);
      seconds =
          std::chrono::duration_cast<std::chrono::seconds>(moment.time_since_epoch()).count() + kUnixEpoch;
      nanoseconds = *rest;
    }
  }
  std::string bytes(1, kVersion);
  append_big_endian(bytes, static_cast<std::uint64_t>(within_years(seconds)));
  append_big_endian(bytes, nanoseconds);
  append_big_endian(bytes, std::uint16_t{0xFFFF});  // UTC
  return bytes;
}

std::optional<std::string> from_go_time(std::string_view bytes) {
  if (bytes.size() != kSize || bytes[0] != kVersion) return std::nullopt;
  const auto seconds =
      within_years(static_cast<std::int64_t>(read_big_endian<std::uint64_t>(bytes.substr(1))));
  const auto nanoseconds = read_big_endian<std::uint32_t>(bytes.substr(9));
  if (seconds == 0 && nanoseconds == 0) return std::string();
  if (nanoseconds >= 1'000'000'000) return std::nullopt;
  const std::chrono::sys_seconds moment{std::chrono::seconds(seconds - kUnixEpoch)};
  const auto day = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(moment - day);
  char text[40];
  int size = std::snprintf(text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d", static_cast<int>(date.year()),
                           static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                           static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
                           static_cast<int>(clock.seconds().count()));
  std::string result(text, static_cast<std::size_t>(size));
  if (nanoseconds != 0) {
    size = std::snprintf(text, sizeof text, ".%09u", nanoseconds);
    result.append(text, static_cast<std::size_t>(size));
    result.erase(result.find_last_not_of('0') + 1);
  }
  return result + 'Z';
}

// --- timestamp ---------------------------------------------------------------------------------------------

namespace {

using std::chrono::nanoseconds;
using std::chrono::seconds;

/// Go counts from the year 1: a version, seconds, nanoseconds, and the offset of the time zone.
constexpr std::int64_t kEpoch = 62'135'596'800;
constexpr std::size_t kSecondsAt = 1;
constexpr std::size_t kNanosecondsAt = 9;
constexpr std::size_t kZoneAt = 13;

void put_big_endian(std::string& out, std::uint64_t number, unsigned bytes) {
  while (bytes-- > 0) out += static_cast<char>(number >> 8 * bytes);
}

std::uint64_t take_big_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

}  // namespace

std::string format_timestamp(nanoseconds since_epoch) {
  const auto whole = std::chrono::floor<seconds>(since_epoch);
  std::string bytes(1, '\x01');
  put_big_endian(bytes, static_cast<std::uint64_t>(whole.count() + kEpoch), 8);
  put_big_endian(bytes, static_cast<std::uint64_t>((since_epoch - whole).count()), 4);
  bytes += "\xFF\xFF";
  return from_go_time(bytes).value_or("");
}

std::optional<nanoseconds> parse_timestamp(std::string_view text) {
  const std::string bytes = to_go_time(text);
  const std::string_view view = bytes;
  const std::uint64_t whole = take_big_endian(view.substr(kSecondsAt, kNanosecondsAt - kSecondsAt));
  if (whole == 0) return std::nullopt;               // the zero time
  constexpr std::int64_t kFarthest = 9'000'000'000;  // seconds; not many more can be counted in nanoseconds
  return seconds(std::clamp(static_cast<std::int64_t>(whole) - kEpoch, -kFarthest, kFarthest)) +
         nanoseconds(take_big_endian(view.substr(kNanosecondsAt, kZoneAt - kNanosecondsAt)));
}

}  // namespace discovery::base
