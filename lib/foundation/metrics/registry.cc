#include "lib/foundation/metrics/registry.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <utility>

#include "lib/foundation/codec/json_writer.h"

namespace discovery::metrics {

void Aggregate::add(double value, std::uint32_t times) {
  min = count == 0 ? value : std::min(min, value);
  max = count == 0 ? value : std::max(max, value);
  count += times;
  sum += value * times;
  sum_of_squares += value * value * times;
}

double Aggregate::mean() const { return count == 0 ? 0 : sum / static_cast<double>(count); }

double Aggregate::deviation() const {
  if (count < 2) return 0;
  const double n = static_cast<double>(count);
  const double scaled = n * sum_of_squares - sum * sum;
  return scaled <= 0 ? 0 : std::sqrt(scaled / (n * (n - 1)));
}

Registry::Registry(Clock& clock, Options options) : clock_(clock), options_(std::move(options)) {
  began_ = std::chrono::floor<std::chrono::seconds>(clock_.wall());
  began_ -= (began_.time_since_epoch() % kInterval);
}

Series* Registry::series(Kind kind, std::string_view name, Labels labels) {
  const std::lock_guard lock(mutex_);
  Key key(name, std::move(labels));
  const auto found = series_.find(key);
  if (found != series_.end()) return found->second.get();
  if (series_.size() >= options_.max_series) return nullptr;
  auto made = std::make_unique<Series>();
  made->kind = kind;
  made->name = key.first;
  made->labels = key.second;
  made->allowed = passes(key.first);
  return series_.emplace(std::move(key), std::move(made)).first->second.get();
}

Series* Registry::declare(Kind kind, std::string_view name) {
  Series* const made = series(kind, name);
  const std::lock_guard lock(mutex_);
  if (made != nullptr) made->declared = true;
  return made;
}

void Registry::set(Series* gauge, double level) {
  if (gauge == nullptr) return;
  const std::lock_guard lock(mutex_);
  touch(*gauge);
  gauge->level = level;
  keep(*gauge, level);
}

void Registry::add(Series* series, double value, std::uint32_t times) {
  if (series == nullptr) return;
  const std::lock_guard lock(mutex_);
  touch(*series);
  series->now.add(value, times);
  series->total.add(value, times);
  keep(*series, value);
  if (series->kind != Kind::kSample || !has_prometheus()) return;
  if (series->recent.size() < Series::kRecent) {
    series->recent.push_back(static_cast<float>(value));
    series->recent_times.push_back(series->touched);
  } else {
    series->recent[series->next_recent] = static_cast<float>(value);
    series->recent_times[series->next_recent] = series->touched;
    series->next_recent = (series->next_recent + 1) % Series::kRecent;
  }
}

void Registry::add_since(Series* series, Duration start) {
  if (series == nullptr) return;
  add(series, to_milliseconds(clock_.monotonic() - start));
}

void Registry::keep(const Series& series, double value) {
  if (!keeps_events_ || !series.allowed) return;
  if (events_.size() < kMaxEvents) {
    events_.push_back({&series, value});
  } else {
    ++lost_events_;
  }
}

void Registry::keep_events() {
  const std::lock_guard lock(mutex_);
  keeps_events_ = true;
}

std::uint64_t Registry::take_events(std::vector<Event>& events) {
  events.clear();
  const std::lock_guard lock(mutex_);
  events.swap(events_);
  return std::exchange(lost_events_, 0);
}

void Registry::on_collect(std::function<void()> collect) { collectors_.push_back(std::move(collect)); }

void Registry::collect() {
  for (const auto& collector : collectors_) collector();
}

void Registry::read(const std::function<void(const Series&)>& see) {
  collect();
  const std::lock_guard lock(mutex_);
  for (const auto& [key, series] : series_) {
    if (series->ever_set) see(*series);
  }
}

void Registry::set_filter(std::vector<std::string> prefix_filter, bool filter_default) {
  const std::lock_guard lock(mutex_);
  options_.prefix_filter = std::move(prefix_filter);
  options_.filter_default = filter_default;
  for (const auto& [key, series] : series_) series->allowed = passes(series->name);
}

void Registry::touch(Series& series) {
  roll();
  series.ever_set = true;
  if (has_prometheus()) series.touched = clock_.monotonic();
}

void Registry::roll() {
  const auto now = clock_.wall();
  if (now >= began_ && now < began_ + kInterval) return;
  const auto begins = std::chrono::floor<std::chrono::seconds>(now) -
                      std::chrono::floor<std::chrono::seconds>(now).time_since_epoch() % kInterval;
  // If more than one interval went by without anything, the last one was empty.
  const bool follows = begins == began_ + kInterval;
  for (const auto& [key, series] : series_) {
    series->last = follows ? series->now : Aggregate();
    series->now = {};
  }
  last_began_ = begins - kInterval;
  began_ = begins;
  has_last_ = true;
}

/// The longest rule that fits counts; names in rules have the prefix.
bool Registry::passes(std::string_view name) const {
  const std::string full = options_.prefix + "." + std::string(name);
  bool result = options_.filter_default;
  std::size_t longest = 0;
  for (const std::string& rule : options_.prefix_filter) {
    if (rule.empty() || (rule[0] != '+' && rule[0] != '-')) continue;
    if (rule.size() <= longest || !full.starts_with(std::string_view(rule).substr(1))) continue;
    longest = rule.size();
    result = rule[0] == '+';
  }
  return result;
}

std::string Registry::full_name(const Series& series) const {
  std::string name = options_.prefix;
  if (series.kind == Kind::kGauge && !options_.host_name.empty()) name += "." + options_.host_name;
  return name + "." + series.name;
}

bool Registry::is_shown(const Series& series, bool current) const {
  if (!series.allowed || !series.ever_set) return false;
  return series.kind == Kind::kGauge || (current ? series.now : series.last).count > 0;
}

std::vector<std::string> bad_filter_rules(const std::vector<std::string>& rules) {
  std::vector<std::string> bad;
  for (const std::string& rule : rules) {
    if (rule.empty() || (rule[0] != '+' && rule[0] != '-')) bad.push_back(rule);
  }
  return bad;
}

// --- show --------------------------------------------------------------------------------------------------

namespace {

/// "2006-01-02 15:04:05 +0000 UTC".
std::string format_time(std::chrono::system_clock::time_point time) {
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(std::chrono::floor<std::chrono::seconds>(time - day));
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%04d-%02u-%02u %02d:%02d:%02d +0000 UTC",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), static_cast<int>(clock.hours().count()),
                static_cast<int>(clock.minutes().count()), static_cast<int>(clock.seconds().count()));
  return text.data();
}

void write_labels(codec::JsonWriter& writer, const Labels& labels) {
  writer.key("Labels");
  writer.begin_object();
  for (const auto& [name, value] : labels) writer.field(name, value);
  writer.end_object();
}

void write_aggregate(codec::JsonWriter& writer, const std::string& name, const Series& series,
                     const Aggregate& aggregate) {
  writer.element();
  writer.begin_object();
  writer.field("Name", name);
  writer.field("Count", aggregate.count);
  writer.field("Rate", aggregate.sum / std::chrono::duration<double>(Registry::kInterval).count());
  writer.field("Sum", aggregate.sum);
  writer.field("Min", aggregate.min);
  writer.field("Max", aggregate.max);
  writer.field("Mean", aggregate.mean());
  writer.field("Stddev", aggregate.deviation());
  write_labels(writer, series.labels);
  writer.end_object();
}

/// A name as Prometheus wants it: letters, digits, '_' and ':'.
std::string prometheus_name(std::string_view name) {
  std::string out;
  for (const char c : name) {
    const bool allowed =
        (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == ':';
    out += allowed ? c : '_';
  }
  if (!out.empty() && out[0] >= '0' && out[0] <= '9') out.insert(out.begin(), '_');
  return out;
}

void append_number(std::string& out, double value) {
  if (std::isnan(value)) {
    out += "NaN";
    return;
  }
  std::array<char, 40> digits{};
  out.append(digits.data(), std::to_chars(digits.begin(), digits.end(), value).ptr);
}

/// `{a="b",quantile="0.5"}`, or nothing.
std::string label_text(const Labels& labels, std::string_view quantile = {}) {
  std::string out;
  const auto add = [&out](std::string_view name, std::string_view value) {
    out += out.empty() ? "{" : ",";
    out.append(name).append("=\"");
    for (const char c : value) {
      if (c == '\\' || c == '"') out += '\\';
      if (c == '\n') {
        out += "\\n";
      } else {
        out += c;
      }
    }
    out += '"';
  };
  for (const auto& [name, value] : labels) add(prometheus_name(name), value);
  if (!quantile.empty()) add("quantile", quantile);
  return out.empty() ? out : out + "}";
}

void append_line(std::string& out, const std::string& name, const std::string& labels, double value) {
  out.append(name).append(labels).append(" ");
  append_number(out, value);
  out += '\n';
}

void append_summary(std::string& out, const std::string& name, const Series& series, Duration now) {
  std::vector<float> sorted;
  for (std::size_t i = 0; i < series.recent.size(); ++i)
    if (now - series.recent_times[i] <= Series::kQuantileWindow) sorted.push_back(series.recent[i]);
  std::sort(sorted.begin(), sorted.end());
  constexpr std::array<std::pair<std::size_t, std::string_view>, 3> kQuantiles = {
      {{50, "0.5"}, {90, "0.9"}, {99, "0.99"}}};
  for (const auto& [percent, text] : kQuantiles) {
    double value = std::nan("");
    if (!sorted.empty()) {
      const std::size_t at = (percent * sorted.size() + 99) / 100;
      value = static_cast<double>(sorted[std::max<std::size_t>(at, 1) - 1]);
    }
    append_line(out, name, label_text(series.labels, text), value);
  }
  append_line(out, name + "_sum", label_text(series.labels), series.total.sum);
  append_line(out, name + "_count", label_text(series.labels), static_cast<double>(series.total.count));
}

constexpr std::string_view type_name(Kind kind) {
  switch (kind) {
    case Kind::kGauge:
      return "gauge";
    case Kind::kCounter:
      return "counter";
    case Kind::kSample:
      return "summary";
  }
  return "";
}

}  // namespace

std::string Registry::to_json(bool pretty) {
  collect();
  const std::lock_guard lock(mutex_);
  roll();
  std::string out;
  codec::JsonWriter writer(out, pretty ? codec::JsonStyle::kPretty : codec::JsonStyle::kCompact);
  const bool current = !has_last_;
  writer.begin_object();
  writer.field("Timestamp", format_time(current ? began_ : last_began_));
  writer.key("Gauges");
  writer.begin_array();
  for (const auto& [key, series] : series_) {
    if (series->kind != Kind::kGauge || !is_shown(*series, current)) continue;
    writer.element();
    writer.begin_object();
    writer.field("Name", full_name(*series));
    writer.field("Value", series->level);
    write_labels(writer, series->labels);
    writer.end_object();
  }
  writer.end_array();
  writer.key("Points");
  writer.begin_array();
  writer.end_array();
  for (const auto& [kind, title] :
       {std::pair(Kind::kCounter, "Counters"), std::pair(Kind::kSample, "Samples")}) {
    writer.key(title);
    writer.begin_array();
    for (const auto& [key, series] : series_) {
      if (series->kind != kind || !is_shown(*series, current)) continue;
      write_aggregate(writer, full_name(*series), *series, current ? series->now : series->last);
    }
    writer.end_array();
  }
  writer.end_object();
  return out;
}

std::string Registry::to_prometheus() {
  collect();
  const std::lock_guard lock(mutex_);
  const Duration now = clock_.monotonic();
  std::string out;
  std::string previous;
  for (const auto& [key, series] : series_) {
    const bool is_old = has_prometheus() && series->ever_set && now - series->touched > options_.retention;
    if (!series->allowed || (is_old && !series->declared)) continue;
    const std::string name = prometheus_name(full_name(*series));
    if (name != previous) {
      out.append("# HELP ").append(name).append(" ").append(name).append("\n# TYPE ").append(name);
      out.append(" ").append(type_name(series->kind)).append("\n");
      previous = name;
    }
    switch (series->kind) {
      case Kind::kGauge:
        append_line(out, name, label_text(series->labels),
                    series->declared && !series->ever_set ? std::nan("") : series->level);
        break;
      case Kind::kCounter:
        append_line(out, name, label_text(series->labels), series->total.sum);
        break;
      case Kind::kSample:
        append_summary(out, name, *series, now);
        break;
    }
  }
  return out;
}

}  // namespace discovery::metrics
