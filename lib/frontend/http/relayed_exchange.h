#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "lib/net/http1/handler.h"

namespace discovery::http {

/// An exchange that passes everything on to another, as the base of those that observe responses. It is
/// allocated with `new`, and end() deletes it. Threads: the loop's.
class RelayedExchange : public http1::Exchange {
 public:
  explicit RelayedExchange(http1::Responder responder) : responder_(std::move(responder)) {}
  virtual ~RelayedExchange() = default;
  RelayedExchange(const RelayedExchange&) = delete;
  RelayedExchange& operator=(const RelayedExchange&) = delete;

  void send(http1::Response&& response) override {
    std::move(responder_).send(std::move(response));
    end();
  }
  void start_stream(http1::Response&& head) override {
    stream_.emplace(std::move(responder_).start_stream(std::move(head)));
  }
  void write(http1::Body&& piece, UniqueFunction<void(Status)> done) override {
    stream_->write(std::move(piece), std::move(done));
  }
  void reserve(std::size_t bytes, UniqueFunction<void(Status)> done) override {
    stream_->reserve(bytes, std::move(done));
  }
  void finish() override {
    std::move(*stream_).finish();
    end();
  }
  void abandon() noexcept override { end(); }
  void on_disconnect(UniqueFunction<void()> callback) override {
    stream_ ? stream_->on_disconnect(std::move(callback)) : responder_.on_disconnect(std::move(callback));
  }
  void read_body(http1::BodyCallback done) override { responder_.read_body(std::move(done)); }
  bool disconnected() const noexcept override { return responder_.disconnected(); }
  void confirm_client(http1::ClientCallback done) override { responder_.confirm_client(std::move(done)); }
  bool on_connection_end(std::weak_ptr<http1::EndListener> listener) override {
    return responder_.on_connection_end(std::move(listener));
  }

 protected:
  virtual void end() noexcept { delete this; }

 private:
  http1::Responder responder_;
  std::optional<http1::ResponseStream> stream_;
};

}  // namespace discovery::http
