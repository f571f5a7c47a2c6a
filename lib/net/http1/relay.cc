#include "lib/net/http1/relay.h"

#include <exception>
#include <new>
#include <optional>
#include <utility>

#include "lib/net/http1/owned_request.h"
#include "lib/net/http1/server_state.h"

namespace discovery::http1 {

/// Each loop clears its own members at the end, so either may drop the last reference.
class Relay::RelayedExchange final : public Exchange, public std::enable_shared_from_this<RelayedExchange> {
 public:
  RelayedExchange(env::Loop& loop, Responder responder)
      : loop_(loop),
        has_room_for_listener_(responder.on_connection_end({})),
        responder_(std::move(responder)) {}

  /// Threads: the serving loop's. The other functions are the main loop's.
  void start(Relay& relay, std::unique_ptr<OwnedRequest> request) {
    responder_->on_disconnect(
        [this] { loop_.send_to_main([self = shared_from_this()] { self->report_disconnect(); }); });
    loop_.send_to_main([this, &relay, self = shared_from_this(), request = std::move(request)] {
      self_ = self;
      relay.open_.push_back(link_);
      try {
        relay.handler_.handle(request->message(), Responder(*this));
      } catch (const std::bad_alloc&) {  // abandon() has answered
      }
    });
  }

  /// The callbacks may own the handler's Responder.
  void drop_callbacks() {
    const auto self = shared_from_this();
    link_.unlink();
    std::exchange(on_disconnect_, nullptr);
    std::exchange(on_confirmed_, nullptr);
    std::exchange(on_written_, nullptr);
    std::exchange(on_reserved_, nullptr);
    std::exchange(on_body_, nullptr);
  }

  /// For the end of the relay. The handler's Responder may outlive the serving loop in a posted task.
  void detach() {
    const auto self = shared_from_this();
    detached_ = true;
    drop_callbacks();
    stream_.reset();
    responder_.reset();
  }

  void send(Response&& response) override {
    end([this, response = std::move(response)]() mutable {
      std::move(*responder_).send(std::move(response));
    });
  }
  void start_stream(Response&& head) override {
    streaming_ = true;
    to_serving_loop([this, head = std::move(head)]() mutable {
      stream_.emplace(std::move(*responder_).start_stream(std::move(head)));
    });
  }
  void write(Body&& piece, UniqueFunction<void(Status)> done) override {
    on_written_ = std::move(done);
    to_serving_loop([this, piece = std::move(piece)]() mutable {
      stream_->write(std::move(piece), [this](Status status) {
        loop_.send_to_main([self = shared_from_this(), status = std::move(status)] {
          if (self->on_written_) std::exchange(self->on_written_, nullptr)(status);
        });
      });
    });
  }
  void reserve(std::size_t bytes, UniqueFunction<void(Status)> done) override {
    if (bytes == 0) return to_serving_loop([this] { stream_->release_reservation(); });
    on_reserved_ = std::move(done);
    to_serving_loop([this, bytes] {
      stream_->reserve(bytes, [this](Status status) {
        loop_.send_to_main([self = shared_from_this(), status = std::move(status)] {
          if (self->on_reserved_) std::exchange(self->on_reserved_, nullptr)(status);
        });
      });
    });
  }
  void read_body(BodyCallback done) override {
    on_body_ = std::move(done);
    to_serving_loop([this] {
      responder_->read_body([this](Result<std::string> piece) {
        loop_.send_to_main([self = shared_from_this(), piece = std::move(piece)]() mutable {
          if (self->on_body_) std::exchange(self->on_body_, nullptr)(std::move(piece));
        });
      });
    });
  }
  void finish() override {
    end([this] { std::move(*stream_).finish(); });
  }
  void abandon() noexcept override {
    if (!streaming_ && std::uncaught_exceptions() > 0) return send(text_response(503, kNoMemory));
    end([] {});
  }

  void on_disconnect(UniqueFunction<void()> callback) override {
    on_disconnect_ = std::move(callback);
    if (!disconnected_ || detached_) return;
    loop_.main_env().post([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->report_disconnect();
    });
  }
  bool disconnected() const noexcept override { return disconnected_; }
  void confirm_client(ClientCallback done) override {
    on_confirmed_ = std::move(done);
    to_serving_loop([this] {
      responder_->confirm_client([this](bool is_waiting) {
        loop_.send_to_main([self = shared_from_this(), is_waiting] {
          if (self->on_confirmed_) std::exchange(self->on_confirmed_, nullptr)(is_waiting);
        });
      });
    });
  }

  /// Concurrent HTTP/2 requests may take the last room; the listener is then told at once instead of never.
  bool on_connection_end(std::weak_ptr<EndListener> listener) override {
    if (!has_room_for_listener_) return false;
    to_serving_loop([this, listener = std::move(listener)] {
      if (responder_->on_connection_end(listener)) return;
      loop_.send_to_main([listener] {
        if (const auto alive = listener.lock()) alive->on_connection_end();
      });
    });
    return true;
  }

 private:
  void to_serving_loop(env::Loop::Task task) {
    if (!detached_) loop_.send(std::move(task));
  }

  void report_disconnect() {
    disconnected_ = true;
    if (on_disconnect_) std::exchange(on_disconnect_, nullptr)();
  }

  template <class Last>
  void end(Last last) {
    drop_callbacks();
    to_serving_loop([self = std::move(self_), last = std::move(last)]() mutable {
      last();
      self->stream_.reset();
      self->responder_.reset();
    });
  }

  env::Loop& loop_;
  const bool has_room_for_listener_;

  // The serving loop's.
  std::optional<Responder> responder_;
  std::optional<ResponseStream> stream_;

  // The main loop's.
  std::shared_ptr<RelayedExchange> self_;  // while the handler holds it
  base::ListLink<RelayedExchange> link_{this};
  UniqueFunction<void()> on_disconnect_;
  UniqueFunction<void(Status)> on_written_;
  UniqueFunction<void(Status)> on_reserved_;
  BodyCallback on_body_;
  ClientCallback on_confirmed_;
  bool streaming_ = false;
  bool disconnected_ = false;
  bool detached_ = false;
};

Relay::~Relay() {
  while (RelayedExchange* const exchange = open_.front()) exchange->detach();
}

void Relay::forward(Request& request, Responder responder) {
  auto owned = std::make_unique<OwnedRequest>(request);
  std::make_shared<RelayedExchange>(loop_, std::move(responder))->start(*this, std::move(owned));
}

}  // namespace discovery::http1
