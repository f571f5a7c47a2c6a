#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::cloud {

class LookupRunner;

/// Makes join attempts for a `retry_join` list. The plain addresses and each provider entry proceed
/// independently, so a slow API delays no other entry. Destroying it cancels the attempt.
/// Threads: the loop's. Blocks: as LookupRunner.
class Joiner {
 public:
  using Done = UniqueFunction<void(Result<std::size_t>)>;
  /// Joins a pool at some addresses, and reports how many answered.
  using Join = std::function<void(const std::vector<std::string>&, Done)>;

  /// The most discovered addresses of one entry that are contacted at a time.
  static constexpr std::size_t kBatchSize = 128;

  /// `pool` is "LAN" or "WAN", for the log.
  Joiner(env::Env& env, std::string pool);
  ~Joiner();

  /// Adds an address or a provider entry; only the latter reads the process's environment. Errors: those of
  /// parse_entry().
  Status add(const std::string& text);

  /// Reports how many members answered, or the errors if none did. One attempt at a time.
  void attempt(Join join, Done done);

  /// Why a lookup of the last completed attempt failed; ok if none did.
  const Status& lookup_failure() const { return lookup_failure_; }

 private:
  struct Attempt {
    Join join{};
    Done done{};
    std::size_t pending = 0, joined = 0;
    std::string errors{};
    Status lookup_failure{};
  };

  void on_lookup(Result<std::vector<std::string>> found);
  void join_batch(std::vector<std::string> remaining, std::size_t joined);
  void finish_source(const Result<std::size_t>& joined);

  env::Env& env_;
  const std::string pool_;
  std::vector<std::string> addresses_;
  std::vector<std::unique_ptr<LookupRunner>> runners_;
  Attempt attempt_;
  Status lookup_failure_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::cloud
