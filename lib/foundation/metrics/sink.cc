#include "lib/foundation/metrics/sink.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace discovery::metrics {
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
    if (addresses->empty()) return fail({Code::kNotFound, "the host name did not resolve to an address"});
    found({choose_address(*addresses, failed_connects_), parts_.port});
  }));
}

void SinkBase::fail(const Status& why) {
  if (task_.status().ok()) {
    parts_.env.log().write(Level::kWarn, "telemetry",
                           "cannot reach " + parts_.name + " at " + parts_.host + ":" +
                               std::to_string(parts_.port) +
                               ", metrics are dropped until it is reachable: " + std::string(why.message()));
  }
  task_.report(why);
  retry_->start(kRetryAfter, [this] { start(); });
}

void SinkBase::recover() {
  if (task_.status().ok()) return;
  task_.report({});
  parts_.env.log().write(Level::kInfo, "telemetry", parts_.name + " is reachable again");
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
    if (socket_ != nullptr && is_v6 == is_v6_) return recover();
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

}  // namespace discovery::metrics
