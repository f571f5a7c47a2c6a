#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/rpc/large_replies.h"
#include "lib/cluster/rpc/message.h"
#include "lib/cluster/rpc/mux.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::rpc {

/// How a call ended.
struct Ending {
  Result<std::string> reply;              ///< as it came; or why there is none
  bool sent = false;                      ///< the server may have got it
  bool answered = false;                  ///< the server has answered, if only that it failed
  Index index = 0;                        ///< ResponseHead::index
  bool has_code = false;                  ///< the failure's code is the server's; else it has sent but a text
  Index again = 0;                        ///< ResponseHead::again: the call goes on, and will end once more
  std::string leader{};                   ///< ResponseHead::leader
  Meta meta{};                            ///< of a gRPC response
  std::optional<DecodedReply> decoded{};  ///< a large reply, in place of the bytes in `reply`
  std::optional<ListResponse> list{};     ///< ResponseHead::list
};

/// Calls to one server, each on a stream that it has to itself meanwhile, of one connection, which is opened
/// when there is something to say and closed when there has long been nothing.
///
/// Threads: the loop's. Blocks: never. What it hands out must be gone before it.
class ServerConnection {
 public:
  /// Opens a connection to a server's port, where a first byte says what it is for.
  using Opened = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)>;
  using Dial = std::function<void(const std::string& address, Opened done)>;
  using Done = std::function<void(Ending)>;

  /// How to go on with a response that has outgrown kReplyPieceBytes.
  struct LargeReply {
    LargeReplies& replies;
    ReplyDecoder::Format format;
    Duration timeout;  ///< from now on, in place of the call's
  };
  using OnLargeReply = std::function<LargeReply()>;

  struct Limits {
    /// Of a list of rows. Other replies are also limited to kMaxWholeReplyBytes.
    std::size_t max_reply_bytes = std::size_t{256} << 20;
    Duration idle = std::chrono::seconds(127);
  };

  /// A call under way. Destroying it cancels it: its callback then never runs.
  class Ticket {
   public:
    virtual ~Ticket() = default;
  };

  /// `on_silence`: see Mux::Options.
  ServerConnection(env::Env& env, const Dial& dial, std::string address, const Limits& limits,
                   std::function<void()> on_silence = {});
  ~ServerConnection();
  ServerConnection(const ServerConnection&) = delete;
  ServerConnection& operator=(const ServerConnection&) = delete;

  /// Calls a method, under a number of its own. `done` comes from the loop, never inside this call. Failures
  /// are kUnavailable, kDeadlineExceeded, kResourceExhausted (reply too large), or what the server says.
  /// `timeout` is for each answer; see RequestHead::repeats.
  [[nodiscard]] std::unique_ptr<Ticket> call(RequestHead head, const std::string& arguments, Duration timeout,
                                             OnLargeReply on_large, Done done);
  /// How many calls are under way.
  std::size_t calls() const noexcept { return calls_.size(); }

 private:
  class Call;

  void dial();
  void connected(std::unique_ptr<env::Stream> stream);
  void fail_all(const Status& why);
  void rest();

  env::Env& env_;
  const Dial& dial_;
  const std::string address_;
  const Limits limits_;
  const std::function<void()> on_silence_;
  base::Lifetime lifetime_;
  bool dialing_ = false;
  std::uint64_t last_number_ = 0;
  std::list<Call*> calls_;
  std::unique_ptr<Mux> mux_;
  std::uint64_t connections_ = 0;                    ///< so far
  std::vector<std::unique_ptr<env::Stream>> spare_;  ///< of the latest one, for the next calls
  const std::unique_ptr<env::Timer> idle_;
};

}  // namespace discovery::rpc
