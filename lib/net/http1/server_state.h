#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http1/handler.h"
#include "lib/net/http1/message.h"
#include "lib/net/http1/parser.h"
#include "lib/net/http1/read_buffer.h"
#include "lib/net/http1/server.h"
#include "lib/net/http1/supervised.h"

namespace discovery::http1 {

inline constexpr const char* kNoRoomToSend =
    "Too many large responses are being sent, please try again later";
inline constexpr const char* kNoMemory = "Not enough memory for this request";
inline constexpr const char* kTooManyConnections =
    "Your IP is issuing too many concurrent connections, please rate limit your calls";

/// A response with such a status does not show that its request's credentials are valid.
constexpr bool is_refusal(int status) { return status >= 400 && status != 404; }

/// Without TLS, only a client whose first HTTP/2 setting has this identifier gets HTTP/2; other servers
/// ignore it (RFC 9113, section 6.5.2). Misdirected gRPC clients and h2ping checks are refused, as by Consul.
inline constexpr std::uint16_t kCleartextSetting = 0xf0d1;

/// The body of a 431.
inline std::string head_too_large(const ServerOptions& options) {
  return "431 Request Header Fields Too Large: the limits are " + std::to_string(options.max_header_bytes) +
         " bytes with the URL (http_config.max_header_bytes) and " + std::to_string(kMaxFields) + " fields";
}

/// A request while it comes in and until its handler has returned.
struct Incoming {
  std::vector<Header> fields;
  Request request;
  RequestHead head;
  BodyDecoder decoder;
  std::size_t head_size = 0;
  std::string normalized_head;  ///< what the views point into if the head had bare LFs
};

/// What a connection waits for, each with its own timeout.
enum class Wait : std::uint8_t { kNothing, kRequest, kHead, kBody, kWrite, kLinger };
constexpr std::size_t kWaits = 6;

/// What the connections of one server share: limits, counters, memory that is used again and again, and one
/// coarse clock for all timeouts.
class ServerState {
 public:
  ServerState(env::Env& world, const ServerOptions& limits, Handler& requests, ServerGroup& shared);
  ~ServerState() { group.remove_server(*this); }
  ServerState(const ServerState&) = delete;
  ServerState& operator=(const ServerState&) = delete;

  /// Runs `attempt` on the loop of one other server of the group after another until it returns true; then
  /// `done` here.
  void ask_others(std::function<bool(ServerState&)> attempt, UniqueFunction<void()> done);

  /// Reads the clocks. Called each kTick, and before a first connection.
  void refresh();
  /// Sets what `link`'s connection waits for; it ends up to two ticks after its timeout.
  void wait_for(Wait what, base::ListLink<Supervised>& link, Duration& deadline);
  Duration timeout_of(Wait what) const noexcept;

  /// A connection begins and ends. `address` is empty for a Unix socket. False: it can only be refused.
  bool joined(Supervised& connection, const std::string& address, bool surplus);
  void left(Supervised& connection, const std::string& address);
  /// As left(), but its place stays taken.
  void forget(Supervised& connection, const std::string& address);
  /// Whether the limit of its address lets `connection` serve a request. A surplus one takes a free place.
  bool admits(Supervised& connection, const env::Endpoint& client, bool has_credentials);
  /// A caller with credentials waits on `connection`, so it does not give way to others.
  void protect(Supervised& connection);
  /// Makes it expendable, as the last to give way. If it is surplus, it competes only with
  /// connections that have the same kind of transfer.
  void expose(Supervised& connection, Supervised::Transfer transfers = Supervised::Transfer::kNone);
  /// Ends the connection that has been idle for longest, or else an expendable one. False if there is none.
  bool push_out_idle();

  /// Counts an anonymous request, after making room for it.
  ServerGroup::Counted admit_anonymous(base::ListLink<Supervised>& link);

  /// What `holder` holds of a request that comes in: `held` until now, `bytes` from now on. If all
  /// hold too much, some are cut off before another one reads on, or else soon.
  void holds(Supervised& holder, std::size_t& held, std::size_t bytes);
  /// To be called before `reader`, who is not in the middle of anything, holds more. Does not cut `reader`
  /// off.
  void before_more_comes(const Supervised& reader) {
    if (room_wanted_) make_room_for_incoming(&reader);
  }
  /// Whether a large answer may go out. Cuts slow ones off to make room for it. Without a share, it must fit
  /// in half of the limit.
  bool has_room_to_send(Download download, bool has_share);
  /// A large answer begins to go out, goes on to its next slice, and ends.
  void sends(base::ListLink<Supervised>& link, std::string_view body);
  void sends_on(Supervised& sender);
  void sent(base::ListLink<Supervised>& link, std::string_view body);
  /// Implements ResponseStream::reserve(). The stream can be cut off from sends_on() until it unlinks itself.
  Status reserve(Supervised& stream, std::size_t bytes);
  void release_reservation(Supervised& stream);

  /// After std::bad_alloc: makes some memory free, with which the rest of a turn and an answer can be made.
  void free_reserve() noexcept { reserve_.reset(); }

  /// Calls `on_empty`, once.
  void report_empty();

  std::unique_ptr<Incoming> take_incoming();
  void give_back(std::unique_ptr<Incoming> incoming);
  std::string take_output();
  void give_back(std::string output);

  env::Env& env;
  Handler& handler;
  ServerGroup& group;
  ServerOptions options;
  ServerCounters counters;
  bool closing = false;
  UniqueFunction<void()> on_empty;  ///< called when the last connection has ended
  BufferPool buffers;
  std::string date;
  Duration now{};
  base::IntrusiveList<Supervised> connections;
  base::IntrusiveList<Supervised> orphans;                    // closed, but a Responder still leads to them
  std::array<base::IntrusiveList<Supervised>, kWaits> waits;  ///< each in the order of its deadlines
  std::array<char, 65536> discarded;                          ///< where bytes go that nobody wants

  static constexpr Duration kTick = std::chrono::milliseconds(250);
  /// For the client to end its side after the last answer, whatever it still sends.
  static constexpr Duration kLingerTimeout = std::chrono::seconds(5);
  /// A client that takes longer for one slice of a large answer is slow.
  static constexpr Duration kSlowSlice = std::chrono::seconds(1);

 private:
  /// Expendable connections beyond the limit of their address, the oldest first.
  struct Surplus {
    base::IntrusiveList<Supervised> connections;
    std::size_t count = 0;
  };

  Surplus& surplus_of(const Supervised& connection) {
    if (connection.transfers_ == Supervised::Transfer::kNone) return surplus_;
    return connection.transfers_ == Supervised::Transfer::kVerified ? verified_ : unverified_;
  }
  /// Undoes protect() or expose().
  void unlist(Supervised& connection);
  void make_room_for_incoming(const Supervised* spared);
  bool cut_slow_download(bool has_share);
  void pass_on(ServerState& origin, std::function<bool(ServerState&)> attempt, UniqueFunction<void()> done);
  /// Threads: any.
  void post(UniqueFunction<void()> task) { env.post(lifetime_.guard(std::move(task))); }

  static constexpr std::size_t kKept = 256;
  static constexpr std::size_t kLargestKeptOutput = 16384;
  static constexpr std::size_t kMostKeptOfBodies = 2U << 20;
  static constexpr std::size_t kReserve = 64U
                                          << 10;  // small enough to come from where small pieces come from

  std::chrono::system_clock::time_point date_of_;
  std::vector<std::unique_ptr<Incoming>> incoming_;
  std::size_t kept_bodies_ = 0;  // the memory of bodies in incoming_
  std::vector<std::string> outputs_;
  base::IntrusiveList<Supervised> expendable_;  // the first gives way first
  Surplus surplus_, unverified_, verified_;
  base::IntrusiveList<Supervised> anonymous_;  // the oldest request first
  base::IntrusiveList<Supervised> outgoing_;   // in the order in which their present slices began
  std::unique_ptr<env::Timer> room_;
  bool room_wanted_ = false;
  std::unique_ptr<char[]> reserve_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::http1
