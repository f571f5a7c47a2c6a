#include "lib/foundation/metrics/pusher.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace discovery::metrics {
namespace {

/// Appends a text with '_' in place of what means something in a line.
void append_clean(std::string& out, std::string_view text) {
  for (const char c : text) {
    const bool has_meaning = c == ':' || c == ' ' || c == '|' || c == '#' || c == '@' || c == ',' ||
                             static_cast<unsigned char>(c) < 0x20;
    out += has_meaning ? '_' : c;
  }
}

std::string_view type_of(Kind kind) {
  switch (kind) {
    case Kind::kGauge:
      return "|g";
    case Kind::kCounter:
      return "|c";
    case Kind::kSample:
      return "|ms";
  }
  return "";
}

}  // namespace

LineWriter::Frame LineWriter::make_frame(const Series& series) const {
  const bool has_tags = options_.dialect == Dialect::kDogstatsd;
  Frame frame;
  append_clean(frame.before, options_.prefix);
  if (series.kind == Kind::kGauge && !options_.host_name.empty() && !has_tags) {
    frame.before += '.';
    append_clean(frame.before, options_.host_name);
  }
  frame.before += '.';
  append_clean(frame.before, series.name);
  frame.after = type_of(series.kind);
  std::string tags;
  for (const std::string& tag : options_.tags) tags += (tags.empty() ? "" : ",") + tag;
  for (const auto& [name, value] : series.labels) {
    if (has_tags) {
      if (!tags.empty()) tags += ',';
      append_clean(tags, name);
      if (!value.empty()) tags += ':';
      append_clean(tags, value);
    } else {
      frame.before += '.';
      append_clean(frame.before, value);
    }
  }
  frame.before += ':';
  if (has_tags && !tags.empty()) frame.after += "|#" + tags;
  frame.after += '\n';
  return frame;
}

const LineWriter::Frame& LineWriter::frame_of(const Series& series) {
  const auto found = frames_.find(&series);
  if (found != frames_.end()) return found->second;
  return frames_.emplace(&series, make_frame(series)).first->second;
}

void LineWriter::append(std::string& out, const Series& series, double value) {
  if (!std::isfinite(value)) return;
  const Frame& frame = frame_of(series);
  out += frame.before;
  if (options_.dialect == Dialect::kDogstatsd && series.kind == Kind::kCounter) {
    out += std::to_string(static_cast<std::int64_t>(value));
  } else {
    // Consul's values are of single precision.
    std::array<char, 64> digits{};
    const int size =
        std::snprintf(digits.data(), digits.size(), "%f", static_cast<double>(static_cast<float>(value)));
    out.append(digits.data(), static_cast<std::size_t>(size));
  }
  out += frame.after;
}

// --- sink --------------------------------------------------------------------------------------------------

namespace {

constexpr std::string_view kDropped = "telemetry.dropped";

}  // namespace

Series* dropped_series(Registry& registry, const std::string& name) {
  return registry.series(Kind::kCounter, kDropped, {{"sink", name}});
}

std::string choose_address(std::vector<std::string> addresses, std::size_t failed_connects) {
  std::stable_partition(addresses.begin(), addresses.end(),
                        [](const std::string& address) { return address.find(':') == std::string::npos; });
  return addresses[failed_connects % addresses.size()];
}

SinkBase::SinkBase(SinkParts parts)
    : parts_(std::move(parts)),
      dropped_(dropped_series(parts_.registry, parts_.name)),
      retry_(parts_.env.make_timer()) {}

void SinkBase::look_up() {
  if (auto at = env::Endpoint::parse(parts_.host, parts_.port)) {
    at->port = parts_.port;
    return found(*at);
  }
  parts_.env.resolve(parts_.host, lifetime_.guard([this](const Result<std::vector<std::string>>& addresses) {
    if (!addresses.ok()) return fail(addresses.status());
    if (addresses->empty()) return fail({Code::kNotFound, "the name has no address"});
    found({choose_address(*addresses, failed_connects_), parts_.port});
  }));
}

void SinkBase::fail(const Status& why) {
  if (!std::exchange(complained_, true)) {
    parts_.env.log().write(Level::kWarn, "telemetry",
                           "cannot reach " + parts_.name + " at " + parts_.host + ":" +
                               std::to_string(parts_.port) +
                               ", metrics are dropped until it is there: " + std::string(why.message()));
  }
  retry_->start(kRetryAfter, [this] { start(); });
}

void SinkBase::recover() {
  if (!std::exchange(complained_, false)) return;
  parts_.env.log().write(Level::kInfo, "telemetry", parts_.name + " is reached again");
}

void SinkBase::drop(std::uint64_t count) {
  if (count > 0) parts_.registry.add(dropped_, static_cast<double>(count));
}

void SinkBase::drop(std::span<const Event> events) {
  drop(static_cast<std::uint64_t>(std::count_if(
      events.begin(), events.end(), [](const Event& event) { return event.series->name != kDropped; })));
}

namespace {

class DatagramSink final : public SinkBase {
 public:
  using SinkBase::SinkBase;

  void push(std::span<const Event> events) override {
    if (socket_ == nullptr) return drop(events);
    if (!is_address() && parts_.env.clock().monotonic() >= look_up_again_) {
      look_up_again_ = parts_.env.clock().monotonic() + kNameLifetime;
      look_up();
    }
    for (const Event& event : events) {
      line_.clear();
      parts_.writer.append(line_, *event.series, event.value);
      if (packet_.size() + line_.size() > kMaxPacket) send();
      packet_ += line_;
    }
    send();
  }

 private:
  bool is_address() const { return env::Endpoint::parse(parts_.host, 0).has_value(); }

  void found(const env::Endpoint& at) override {
    to_ = at;
    look_up_again_ = parts_.env.clock().monotonic() + kNameLifetime;
    const bool is_v6 = at.address.find(':') != std::string::npos;
    if (socket_ != nullptr && is_v6 == is_v6_) return;
    is_v6_ = is_v6;
    auto socket = parts_.env.bind({is_v6 ? "::" : "0.0.0.0", 0}, {});
    if (!socket.ok()) return fail(socket.status());
    socket_ = *std::move(socket);
    recover();
  }

  void send() {
    if (packet_.empty()) return;
    socket_->send(to_, packet_);
    packet_.clear();
  }

  std::unique_ptr<env::DatagramSocket> socket_;
  env::Endpoint to_;
  bool is_v6_ = false;
  Duration look_up_again_{};
  std::string line_, packet_;
};

}  // namespace

std::unique_ptr<Sink> make_datagram_sink(SinkParts parts) {
  return std::make_unique<DatagramSink>(std::move(parts));
}

namespace {

constexpr Duration kConnectTimeout = std::chrono::seconds(5);

class StreamSink final : public SinkBase {
 public:
  using SinkBase::SinkBase;

  void push(std::span<const Event> events) override {
    if (stream_ == nullptr) return drop(events);
    std::uint64_t dropped = 0;
    for (const Event& event : events) {
      if (waiting_.size() >= kMaxWaiting) {
        ++dropped;
        continue;
      }
      parts_.writer.append(waiting_, *event.series, event.value);
    }
    drop(dropped);
    write();
  }

 private:
  void found(const env::Endpoint& at) override {
    parts_.env.connect(at, kConnectTimeout, lifetime_.guard(std::bind_front(&StreamSink::connected, this)));
  }

  void connected(Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok()) {
      ++failed_connects_;
      return fail(stream.status());
    }
    stream_ = *std::move(stream);
    recover();
    listen();
  }

  /// Nobody says anything here; but the end of the connection is seen at once.
  void listen() {
    stream_->read_some(heard_, [this](const Result<std::size_t>& size) {
      if (size.ok() && *size > 0) return listen();
      lose(size.ok() ? Status(Code::kUnavailable, "the connection was closed") : size.status());
    });
  }

  void write() {
    if (!sending_.empty() || waiting_.empty()) return;
    sending_.swap(waiting_);
    const std::string_view piece = sending_;
    stream_->write({&piece, 1}, [this](const Status& status) {
      if (!status.ok()) return lose(status);
      sending_.clear();
      write();
    });
  }

  void lose(const Status& why) {
    std::uint64_t lines = 0;
    for (const std::string* text : {&waiting_, &sending_}) {
      for (const char c : *text) lines += c == '\n' ? 1U : 0U;
    }
    stream_.reset();  // and with it the callbacks
    waiting_.clear();
    sending_.clear();
    drop(lines);
    fail(why);
  }

  std::array<char, 256> heard_{};
  std::string waiting_, sending_;
  std::unique_ptr<env::Stream> stream_;
};

}  // namespace

std::unique_ptr<Sink> make_stream_sink(SinkParts parts) {
  return std::make_unique<StreamSink>(std::move(parts));
}

// --- pusher ------------------------------------------------------------------------------------------------

Pusher::Pusher(env::Env& env, Registry& registry, const Options& options)
    : registry_(registry), overrun_(dropped_series(registry, "all")), timer_(env.make_timer()) {
  const auto parts = [&](const char* name, const Target& target, LineWriter::Dialect dialect) {
    LineWriter::Options lines;
    lines.dialect = dialect;
    lines.prefix = registry.prefix();
    lines.host_name = registry.host_name();
    lines.tags =
        dialect == LineWriter::Dialect::kDogstatsd ? options.global_tags : std::vector<std::string>();
    return SinkParts{env, registry, name, target.host, target.port, LineWriter(std::move(lines))};
  };
  using Dialect = LineWriter::Dialect;
  if (options.statsd)
    sinks_.push_back(make_datagram_sink(parts("statsd", *options.statsd, Dialect::kStatsd)));
  if (options.statsite)
    sinks_.push_back(make_stream_sink(parts("statsite", *options.statsite, Dialect::kStatsd)));
  if (options.dogstatsd) {
    sinks_.push_back(make_datagram_sink(parts("dogstatsd", *options.dogstatsd, Dialect::kDogstatsd)));
  }
}

Pusher::~Pusher() { flush(); }

void Pusher::start() {
  registry_.keep_events();
  for (const auto& sink : sinks_) sink->start();
  arm();
}

void Pusher::arm() {
  timer_->start(kInterval, [this] {
    flush();
    arm();
  });
}

void Pusher::flush() {
  if (const std::uint64_t lost = registry_.take_events(events_); lost > 0) {
    registry_.add(overrun_, static_cast<double>(lost));
  }
  if (events_.empty()) return;
  for (const auto& sink : sinks_) sink->push(events_);
}

}  // namespace discovery::metrics
