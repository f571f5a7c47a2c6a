#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/cluster/rpc/present_token.h"
#include "lib/cluster/rpc/server_connection.h"
#include "lib/cluster/rpc/server_methods.h"
#include "lib/cluster/rpc/unknown_fields.h"
#include "lib/foundation/env/env.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::rpc {

/// Saves and restores whole states for others, each over a connection of its own: a request, and an archive
/// behind it or behind the answer.
///
/// Threads: the loop's. Blocks: never.
class Snapshots {
 public:
  struct Limits {
    std::size_t max_archive_bytes = std::size_t{1} << 30;  ///< of one that is restored
    std::size_t max_connections = 4;                       ///< a silent or refused one gives way
    Duration silence = std::chrono::seconds(60);           ///< within an archive
  };

  /// All of it outlives this.
  Snapshots(env::Env& env, ServerCalls& server, const Limits& limits,
            std::function<void()> count_unknown_field = nullptr, audit::Log* audit = nullptr);
  ~Snapshots();
  Snapshots(const Snapshots&) = delete;
  Snapshots& operator=(const Snapshots&) = delete;

  /// `present` is called with the token of each request.
  void report_tokens(PresentToken present) { present_token_ = std::move(present); }
  /// Takes a connection behind its first byte.
  void accept(std::unique_ptr<env::Stream> stream);

 private:
  class Session;

  env::Env& env_;
  ServerCalls& server_;
  const Limits limits_;
  audit::Log* const audit_;
  PresentToken present_token_;
  UnknownFields unknown_fields_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, std::shared_ptr<Session>> sessions_;
};

/// Asks the server at an address for its state, which may be `stale`. The archive is verified on its way: an
/// incomplete or damaged one ends with kUnavailable in place of its last piece. Errors: kUnavailable,
/// kDeadlineExceeded, and what the server says. `env` outlives the operation.
/// A transfer that may be abandoned when the agent stops needs `verifiers` that end before `env`.
Async<model::SavedState> fetch_snapshot(env::Env& env, const ServerConnection::Dial& dial,
                                        std::string address, const Call& call, bool stale = false,
                                        std::weak_ptr<env::Workers> verifiers = {});
/// Gives it another state. kUnknownOutcome: it may have taken it.
Async<Unit> send_snapshot(env::Env& env, const ServerConnection::Dial& dial, std::string address,
                          model::IncomingArchive archive, const Call& call);

}  // namespace discovery::rpc
