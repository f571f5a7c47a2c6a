#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include <absl/container/flat_hash_map.h>

#include "lib/cluster/server/server.h"

namespace discovery::server {

/// Answers a server's non-blocking reads on another loop, without locks: single keys from a snapshot, the
/// rest from answers that the query engine keeps. Whatever is in doubt, and every error, is left to the main
/// loop. Threads: one loop's, unless noted.
class ReadCache {
 public:
  /// When a table is full it starts over. The answers themselves count toward the engine's limits.
  static constexpr std::size_t kMaxEntries = 4096;
  static constexpr std::size_t kMaxKeyBytes = 512;

  struct KeptAnswer {
    std::weak_ptr<const model::SharedAnswer> answer;
    state::IndexRule index;
  };
  /// What the main loop knows about a read that has missed.
  struct Fill {
    std::string token{};
    acl::IdentityPtr caller{};
    std::string key{};  ///< empty: there is no kept answer
    KeptAnswer kept{};
  };

  explicit ReadCache(Server& server) : server_(server) {}

  /// Whether find() could answer such a read after a fill.
  bool covers(const model::Query& query, const model::Read& read) const;
  /// The arguments are unchanged on return. REQUIRES: covers().
  std::optional<model::Answer> find(model::Query& query, model::Read& read);

  /// Whether the read may run as a stale one after await_read_index(): at a follower, or a consistent one at
  /// a leader.
  bool needs_read_index(const model::Query& query, const model::Read& read) const;
  /// Calls `done` with whether the state has all that was committed before. Threads: the main loop's.
  void await_read_index(UniqueFunction<void(bool)> done) const;
  /// For the answer of such a read.
  void mark_current(model::Answer& answer) const { server_.mark_current(answer); }

  /// After the server has answered the read with `answer`. Threads: the main loop's.
  Fill make_fill(const model::Query& query, model::Read read, const model::Answer& answer) const;
  void add(Fill fill);

 private:
  bool is_plain(const model::Query& query, const model::Read& read) const;
  std::optional<Meta> meta_if_fresh(Consistency consistency) const;
  const acl::IdentityPtr* permitted_caller(model::Query& query, const std::string& token) const;

  Server& server_;
  absl::flat_hash_map<std::string, acl::IdentityPtr> callers_;
  absl::flat_hash_map<std::string, KeptAnswer> answers_;
};

}  // namespace discovery::server
