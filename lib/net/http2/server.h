#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http2/server_session.h"

namespace discovery::http2 {

/// What a client has asked for, with all of its body.
struct Incoming {
  std::string method{};
  std::string path{};
  std::vector<Field> fields{};
  std::string body{};
};

/// The server's end of one connection, whose requests are answered at once or piece by piece.
///
/// Threads: the loop's. Blocks: never. It may be destroyed at any
/// time, also by what it calls; answers that are being given may outlive it.
class ServerConnection final : private ServerSession::Owner {
 public:
  /// The answer to one request: a head, data as they come, and trailers. Destroying one that has not ended
  /// breaks it off.
  class Reply {
   public:
    Reply(ServerConnection& connection, std::int32_t stream)
        : connection_(&connection), owner_(connection.lifetime_.token()), stream_(stream) {}
    ~Reply();
    Reply(Reply&& other) noexcept = default;
    Reply& operator=(Reply&&) = delete;

    /// Sends the head. `fields` begin with ":status".
    void begin(const std::vector<Field>& fields);
    void send(std::string_view data);
    /// Ends the answer, with trailers if there are any.
    void end(std::vector<Field> trailers = {});
    /// All at once: a head and nothing behind it.
    void refuse(const std::vector<Field>& fields);
    /// How much of what was sent is still here.
    std::size_t unsent() const;
    /// What to do whenever nothing is unsent any more, and when the client is gone. Neither is called inside
    /// of a call of this.
    void watch(UniqueFunction<void()> drained, UniqueFunction<void()> gone);

   private:
    /// Null once the connection is destroyed, or this was moved from.
    ServerConnection* live_connection() const { return owner_.expired() ? nullptr : connection_; }

    ServerConnection* connection_;
    base::Lifetime::Token owner_;
    std::int32_t stream_;
  };
  struct Limits {
    std::uint32_t max_requests = 2048;  ///< at a time
    std::size_t max_field_bytes = std::size_t{64} << 10;
    std::size_t max_body_bytes = std::size_t{4} << 20;
    /// Fields and bodies of all incomplete requests together; the request that exceeds it is refused.
    std::size_t max_pending_bytes = std::size_t{8} << 20;
  };
  using Take = std::function<void(Incoming request, Reply reply)>;
  using Ended = UniqueFunction<void()>;

  /// Begins to speak on a stream; `take` gets the requests, and `ended` is called once the connection is
  /// over.
  static Result<std::unique_ptr<ServerConnection>> open(env::Env& env, std::unique_ptr<env::Stream> stream,
                                                        const Limits& limits, Take take, Ended ended);
  ~ServerConnection() override;
  ServerConnection(const ServerConnection&) = delete;
  ServerConnection& operator=(const ServerConnection&) = delete;

  /// Bytes held for incomplete requests and for responses. Linear in the number of open requests.
  std::size_t buffered_bytes() const;

 private:
  /// A request and its answer.
  struct Exchange {
    Incoming request{};
    std::size_t pending_bytes = 0;  ///< its share of pending_bytes_
    bool ended = false;
    std::shared_ptr<UniqueFunction<void()>> drained{};  ///< it may go while it is called
    UniqueFunction<void()> gone{};
  };

  ServerConnection(env::Env& env, std::unique_ptr<env::Stream> stream, const Limits& limits, Take take,
                   Ended ended);
  void on_request(StreamId id, RequestHead head) override;
  void on_data(StreamId id, std::string_view data) override;
  void on_request_end(StreamId id) override;
  void on_drained(StreamId id) override;
  void on_stream_closed(StreamId id) override;
  void on_session_closed() override;
  Exchange* find(std::int32_t stream);
  /// Counts more bytes of a request. If they exceed the budget, resets the request and returns false.
  bool charge(std::int32_t stream, Exchange& exchange, std::size_t bytes);
  /// Discards an incomplete request at once, so that frames that follow cannot complete it.
  void reset(std::int32_t stream, const Exchange& exchange, ResetCode code);

  env::Env& env_;
  const Limits limits_;
  const Take take_;
  Ended ended_;
  std::map<std::int32_t, Exchange> exchanges_;
  std::size_t pending_bytes_ = 0;
  ServerSession session_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::http2
