/// How a connection ends, and who hears of that.

#include <new>
#include <utility>

#include "lib/foundation/env/rewound_stream.h"
#include "lib/net/http1/connection.h"

namespace discovery::http1 {
namespace {

Status client_is_gone() { return {Code::kUnavailable, "the client has disconnected"}; }

}  // namespace

/// The Responder is used up. Returns false, and deletes this, if the connection was only waiting for that.
bool Connection::end_waiting() {
  responder_out_ = false;
  on_disconnect_ = nullptr;
  on_confirmed_ = nullptr;
  piece_done_ = nullptr;
  if (streamed_) (void)streamed_->upload.take_reader();
  end_anonymous();
  if (server_ != nullptr) --server_->counters.waiting;
  if (stream_ && !end_listeners_.any())
    server_->expose(*this, has_share_ ? Transfer::kUnverified : Transfer::kNone);
  if (stream_) return true;
  delete this;
  return false;
}

void Connection::close() {
  stream_.reset();
  end_listeners_.notify(*server_);
  wait_link_.unlink();
  end_anonymous();
  forget_request();
  forget_body();
  server_->release_reservation(*this);
  in_.release(server_->buffers);
  note_memory();
  server_->left(*this, address_);
  if (responder_out_) {
    server_->orphans.push_back(all_link_);  // to be detached with the others when the server goes
  } else {
    delete this;
  }
}

/// The successor inherits this connection's place under the limits.
void Connection::hand_over(Successor successor) {
  auto rewound =
      std::make_unique<env::RewoundStream>(server_->env, std::string(in_.data()), std::move(stream_));
  server_->protect(*this);  // from being pushed out for its own successor
  try {
    successor(*server_, std::move(rewound), surplus_);
  } catch (const std::bad_alloc&) {
    return close();
  }
  in_.release(server_->buffers);
  note_memory();
  server_->forget(*this, address_);
  delete this;
}

void Connection::time_out() {
  if (phase_ != Phase::kLingering) ++server_->counters.timed_out;
  cut();
}

void Connection::end_if_idle() {
  if (phase_ == Phase::kHead && in_.empty()) close();
}

void Connection::cut() {
  const bool tell = responder_out_;
  if (stream_) close();
  if (tell) report_end();
}

void Connection::detach() {
  server_ = nullptr;
  stream_.reset();
  incoming_.reset();
  wait_link_.unlink();
  all_link_.unlink();
  load_link_.unlink();
  out_link_.unlink();
  expendable_link_.unlink();
  end_anonymous();
  client_gone_ = true;
  // These may own the Responder, and so delete this when they go out of scope.
  const auto on_disconnect = std::exchange(on_disconnect_, nullptr);
  const auto on_confirmed = std::exchange(on_confirmed_, nullptr);
  const auto piece_done = std::exchange(piece_done_, nullptr);
  const BodyCallback reader = streamed_ ? streamed_->upload.take_reader() : nullptr;
  if (!responder_out_) delete this;
}

void Connection::report_end() {
  if (!std::exchange(client_gone_, true)) ++server_->counters.disconnects;
  end_listeners_.notify(*server_);
  if (streamed_) call_later(&Connection::advance_upload);
  const auto alive = lifetime().token();
  if (!stream_ && piece_done_) {
    UniqueFunction<void(Status)> done = std::move(piece_done_);
    done(client_is_gone());
  }
  if (!alive.expired()) report_disconnect();
}

void Connection::report_disconnect() {
  if (!on_disconnect_) return;
  UniqueFunction<void()> callback = std::move(on_disconnect_);
  callback();
}

void Connection::on_disconnect(UniqueFunction<void()> callback) {
  on_disconnect_ = std::move(callback);
  if (client_gone_) call_later(&Connection::report_disconnect);
}

void Connection::confirm_client(ClientCallback done) {
  on_confirmed_ = std::move(done);
  was_drained_ = false;
  call_later(&Connection::report_client);
}

/// Reading stops at a full buffer. The end of the connection may then still be at the client.
void Connection::report_client() {
  if (!on_confirmed_) return;
  const bool is_watched = stream_ && reading_ && !client_gone_;
  if (is_watched) {
    // Twice, because the callback of the read that drained the socket may still be queued. This polls, since
    // TLS can consume input without completing a read.
    const bool is_drained = !stream_->has_pending_input();
    const bool was_drained = std::exchange(was_drained_, is_drained);
    if (!is_drained || !was_drained) return call_later(&Connection::report_client);
  }
  std::exchange(on_confirmed_, nullptr)(is_watched);
}

bool Connection::on_connection_end(std::weak_ptr<EndListener> listener) {
  if (server_ == nullptr || !end_listeners_.add(std::move(listener))) return false;
  if (client_gone_ || !stream_) end_listeners_.notify(*server_);
  return true;
}

void Connection::call_later(void (Connection::*what)()) {
  if (server_ == nullptr) return;
  server_->env.post(lifetime().guard([this, what] {
    if (server_ != nullptr) (this->*what)();
  }));
}

const base::Lifetime& Connection::lifetime() { return lifetime_ ? *lifetime_ : lifetime_.emplace(); }

void Connection::wait_for(Wait what) {
  waits_for_ = what;
  server_->wait_for(what, wait_link_, deadline_);
}

}  // namespace discovery::http1
