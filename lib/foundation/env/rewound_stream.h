#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::env {

/// A stream with bytes put back in front.
class RewoundStream final : public Stream {
 public:
  RewoundStream(Env& env, std::string unread, std::unique_ptr<Stream> below)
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
  const Endpoint& remote() const override { return below_->remote(); }
  bool has_pending_input() override { return !unread_.empty() || below_->has_pending_input(); }

 private:
  Env& env_;
  std::string unread_;
  const std::unique_ptr<Stream> below_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::env
