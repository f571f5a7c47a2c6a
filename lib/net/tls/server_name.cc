#include "lib/net/tls/server_name.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/base/lifetime.h"

namespace discovery::tls {
namespace {

constexpr char kHandshakeRecord = 22, kClientHello = 1;
constexpr std::size_t kRecordHeaderBytes = 5, kMaxRecordBytes = 16384;

/// Reads TLS's presentation language. Whatever extends beyond the input is cut short.
struct HelloCursor {
  std::string_view take(std::size_t bytes) {
    const std::string_view taken = rest.substr(0, bytes);
    rest.remove_prefix(taken.size());
    return taken;
  }
  std::size_t number(std::size_t bytes) {
    std::size_t value = 0;
    for (const char byte : take(bytes)) value = value << 8U | static_cast<unsigned char>(byte);
    return value;
  }
  HelloCursor vector(std::size_t length_bytes) { return {take(number(length_bytes))}; }

  std::string_view rest;
};

/// A stream with bytes put back in front.
class RewoundStream final : public env::Stream {
 public:
  RewoundStream(env::Env& env, std::string unread, std::unique_ptr<env::Stream> below)
      : env_(env), unread_(std::move(unread)), below_(std::move(below)) {}

  void read_some(std::span<char> buffer, ReadDone done) override {
    if (unread_.empty()) return below_->read_some(buffer, std::move(done));
    const std::size_t size = unread_.copy(buffer.data(), buffer.size());
    unread_.substr(size).swap(unread_);
    env_.post(lifetime_.guard([size, done = std::move(done)]() mutable { done(size); }));
  }
  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    below_->write(pieces, std::move(done));
  }
  void shutdown_send() override { below_->shutdown_send(); }
  void close() override { below_->close(); }
  const env::Endpoint& remote() const override { return below_->remote(); }

 private:
  env::Env& env_;
  std::string unread_;
  const std::unique_ptr<env::Stream> below_;
  base::Lifetime lifetime_;
};

class FirstRecordReader final : public Handshake {
 public:
  FirstRecordReader(env::Env& env, std::unique_ptr<env::Stream> stream, Duration timeout, ServerNameRead done)
      : env_(env), stream_(std::move(stream)), timer_(env.make_timer()), done_(std::move(done)) {
    timer_->start(timeout, [this] { end(Status(Code::kDeadlineExceeded, "TLS handshake timeout")); });
    read();
  }

 private:
  void read() {
    stream_->read_some(std::span(record_).subspan(filled_), [this](const Result<std::size_t>& size) {
      if (!size.ok() || *size == 0)
        return end(Status(Code::kUnavailable, "the connection ended before the TLS handshake"));
      filled_ += *size;
      if (filled_ == kRecordHeaderBytes && record_.front() == kHandshakeRecord) {
        const std::size_t length = HelloCursor{std::string_view(record_).substr(3)}.number(2);
        record_.resize(filled_ + std::min(length, kMaxRecordBytes));
      }
      if (filled_ < record_.size()) return read();
      end(std::unique_ptr<env::Stream>(std::make_unique<RewoundStream>(env_, record_, std::move(stream_))));
    });
  }

  /// May destroy this.
  void end(Result<std::unique_ptr<env::Stream>> result) {
    timer_->cancel();
    stream_.reset();
    std::exchange(done_, nullptr)(std::move(result), std::string(server_name_in(record_)));
  }

  env::Env& env_;
  std::string record_ = std::string(kRecordHeaderBytes, '\0');
  std::size_t filled_ = 0;
  std::unique_ptr<env::Stream> stream_;
  const std::unique_ptr<env::Timer> timer_;
  ServerNameRead done_;
};

}  // namespace

std::string_view server_name_in(std::string_view record) {
  constexpr std::size_t kServerNameExtension = 0, kHostName = 0;
  HelloCursor hello{record};
  if (!hello.take(kRecordHeaderBytes).starts_with(kHandshakeRecord) || hello.number(1) != kClientHello)
    return {};
  hello.take(3 + 2 + 32);  // length, version, random
  hello.vector(1);         // session ID
  hello.vector(2);         // cipher suites
  hello.vector(1);         // compression methods
  for (HelloCursor extensions = hello.vector(2); !extensions.rest.empty();) {
    const std::size_t type = extensions.number(2);
    HelloCursor extension = extensions.vector(2);
    if (type != kServerNameExtension) continue;
    HelloCursor names = extension.vector(2);
    return names.number(1) == kHostName ? names.vector(2).rest : std::string_view();
  }
  return {};
}

std::unique_ptr<Handshake> peek_server_name(env::Env& env, std::unique_ptr<env::Stream> stream,
                                            Duration timeout, ServerNameRead done) {
  return std::make_unique<FirstRecordReader>(env, std::move(stream), timeout, std::move(done));
}

}  // namespace discovery::tls
