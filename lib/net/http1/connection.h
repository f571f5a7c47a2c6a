#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "lib/foundation/base/lifetime.h"
#include "lib/net/http1/end_listeners.h"
#include "lib/net/http1/server_state.h"
#include "lib/net/http1/upload.h"

namespace discovery::http1 {

/// One connection of a server. It serves one request after the other, and deletes itself when it has ended:
/// when its stream is closed and no Responder points to it any more. While a request waits for its answer the
/// connection has no buffer, and likewise while it waits for a request: only a read of a few bytes.
class Connection final : public Exchange, public Supervised {
 public:
  using Successor = decltype(AlternateProtocol::serve);

  /// Serves the requests that come. `surplus`: it is beyond the limit of its address. `successor`, unless
  /// null, takes over if the client starts with the preface of HTTP/2 and kCleartextSetting.
  static void serve(ServerState& server, std::unique_ptr<env::Stream> stream, bool surplus,
                    Successor successor);

  void time_out() override;
  void end_if_idle() override;
  void cut() override;
  void push_out() override;
  void detach() override;

  void send(Response&& response) override;
  void start_stream(Response&& head) override;
  void write(Body&& piece, UniqueFunction<void(Status)> done) override;
  void reserve(std::size_t bytes, UniqueFunction<void(Status)> done) override;
  void finish() override;
  void abandon() noexcept override;
  void on_disconnect(UniqueFunction<void()> callback) override;
  bool disconnected() const noexcept override { return client_gone_; }
  void confirm_client(ClientCallback done) override;
  bool on_connection_end(std::weak_ptr<EndListener> listener) override;
  void read_body(BodyCallback done) override;

 private:
  enum class Phase : std::uint8_t {
    kHead,       // of the next request comes in, or nothing yet
    kBody,       // of the request comes in
    kHandling,   // the handler has the request
    kAnswering,  // the answer goes out
    kStreaming,  // pieces of the answer go out as they are given
    kLingering,  // all is said; what still comes is thrown away
  };

  /// A streamed body. Its request is the connection's last, since the answer may come before the body's end.
  struct StreamedBody {
    BodyDecoder decoder;
    Upload upload{};
    std::array<char, std::size_t{64} << 10> buffer{};
  };

  Connection(ServerState& server, std::unique_ptr<env::Stream> stream);
  ~Connection() override;

  // Reading.
  void read();
  void on_read(const Result<std::size_t>& result);
  void on_client_end(bool broken);

  // The request.
  void await_request();
  void read_head();
  void look_for_head();
  void parse_head(std::size_t size);
  void reject(HeadError error);
  void reject(std::string_view status, std::string_view text);
  void refuse_surplus();
  void receive_body();
  void continue_body();
  void decode_body();
  void make_room_for_body();
  std::span<char> make_room_in_place();
  void dispatch();
  void forget_request();
  void note_memory();
  void run_out_of_memory();

  // A streamed body.
  void begin_upload();
  void on_upload_read(std::size_t size);
  void advance_upload();
  bool uploading() const { return streamed_ && !streamed_->upload.ended(); }

  // The answer.
  void begin_answer(const Response& response, bool streamed);
  void write_out(Body body, std::string_view tail);
  void write_slice();
  void forget_body();
  void on_written(const Status& status);
  void answered();
  void write_piece();
  void on_piece_written();
  void end_stream();
  void linger();

  // The end.
  bool end_waiting();
  void close();
  void hand_over(Successor successor);
  void report_end();
  void report_disconnect();
  void report_client();
  void call_later(void (Connection::*what)());
  const base::Lifetime& lifetime();
  void wait_for(Wait what);

  ServerState* server_;                  // null once detached
  std::unique_ptr<env::Stream> stream_;  // null once closed
  const std::string address_;
  Successor successor_ = nullptr;  // until the first request

  Phase phase_ = Phase::kHead;
  Wait waits_for_ = Wait::kNothing;
  bool reading_ = false;
  bool watching_ = false;  // the read goes into watch_
  bool writing_ = false;
  bool responder_out_ = false;  // a Responder or a ResponseStream points here
  bool client_gone_ = false;    // it has ended its sending, or all
  bool keep_alive_ = true;      // after the present request
  bool only_reads_ = false;     // the present request's method is GET or HEAD
  bool to_head_ = false;        // the present request's method is HEAD
  bool http10_ = false;         // and its version
  bool with_body_ = true;       // the present answer has one
  bool chunked_ = false;        // the stream's pieces become chunks
  bool piece_waits_ = false;    // for the write that is under way
  bool end_waits_ = false;      // likewise
  bool was_drained_ = false;    // at the previous report_client()

  ReadBuffer in_;
  HeadScanner scanner_;
  std::unique_ptr<Incoming> incoming_;  // from the head's end until the handler returns
  std::unique_ptr<StreamedBody> streamed_;
  std::string out_;        // the head and what is sent along with it
  Body body_;              // then this, in slices
  std::string_view tail_;  // then this
  std::size_t body_sent_ = 0;
  std::size_t drained_ = 0;
  std::size_t in_place_ = 0;  // the read goes into the last so many bytes of the request's body
  Body piece_;
  UniqueFunction<void(Status)> piece_done_;
  UniqueFunction<void()> on_disconnect_;
  ClientCallback on_confirmed_;
  EndListeners end_listeners_;
  std::optional<base::Lifetime> lifetime_;  // created on demand, since it allocates
  std::array<char, 496> watch_;             // most requests fit
};

}  // namespace discovery::http1
