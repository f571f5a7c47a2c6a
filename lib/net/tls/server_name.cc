#include "lib/net/tls/server_name.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/env/rewound_stream.h"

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
      end(std::unique_ptr<env::Stream>(
          std::make_unique<env::RewoundStream>(env_, record_, std::move(stream_))));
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
