#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::rpc {

/// Asks somebody else once.
using Ask = std::function<void(model::Query query, model::Read read, Async<model::Answer>::Callback done)>;

/// Calls `changed` whenever the permissions of a token change, until the result is destroyed.
using WatchPermissions = std::function<std::unique_ptr<model::WatchHandle>(const std::string& token,
                                                                           std::function<void()> changed)>;

/// Equal for questions that a server would answer alike. Pure.
std::string sharing_key(const model::Query& query, const model::Read& read);

/// Watches of a state that is elsewhere. Those of the same question share one blocking query, which is asked
/// again with each answer's index; prepared queries, which do not block, are asked once a second.
///
/// Threads: watch() any, as model::Backend says; the rest the loop's. Blocks: never.
class SharedWatches {
 public:
  /// `permissions` covers servers that do not end a blocking query when the caller's permissions change.
  SharedWatches(env::Env& env, Ask ask, WatchPermissions permissions = {});
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink);

 private:
  struct Questions;
  class Handle;
  const std::shared_ptr<Questions> questions_;
};

/// Blocking queries of a state that is elsewhere. Who waits beyond the same index for the same answer shares
/// one call, and waits no longer and no shorter for that. A call may go on beyond the index of its answer:
/// who asks for that in time finds it under way, and the other side is not woken by him.
///
/// Threads: the loop's. Blocks: never. All calls of `ask` have ended before it goes.
class SharedWaits {
 public:
  /// `goes_on`: the same is asked again beyond the answer's index, and this will be called once more.
  using Answered = UniqueFunction<void(Result<model::Answer> answer, bool goes_on)>;
  using Wait = std::function<void(model::Query query, model::Read read, Answered answered)>;
  /// So long a call goes on for nobody.
  static constexpr Duration kLinger = std::chrono::seconds(5);

  SharedWaits(env::Env& env, Wait ask) : env_(env), ask_(std::move(ask)) {}
  /// REQUIRES: `read` has an index and a wait.
  void wait(const model::Query& query, const model::Read& read, Async<model::Answer>::Callback done);

 private:
  struct Flight {
    std::string key;
    model::Query query;
    model::Read read;
    Duration due{};
    std::stop_source stop{};
    std::set<std::uint64_t> waiters{};
    std::unique_ptr<env::Timer> lingering{};
    std::uint64_t pauses = 0;  ///< `pauses_` at its start
  };
  struct Waiter {
    Duration due{};
    Async<model::Answer>::Callback done{};
    std::shared_ptr<Flight> flight{};
    std::optional<std::stop_callback<std::function<void()>>> stop{};
  };

  void board(std::uint64_t number, const std::string& key, const model::Query& query,
             const model::Read& read);
  void land(const std::shared_ptr<Flight>& flight, const Result<model::Answer>& answer, bool goes_on);
  void go_on(const std::shared_ptr<Flight>& flight, Index index);
  void give_up(std::uint64_t number);
  void abandon(Flight& flight);
  void close(const Flight& flight);
  void detect_pause();
  void tick_later();

  env::Env& env_;
  const Wait ask_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Waiter> waiters_;
  std::map<std::string, std::shared_ptr<Flight>> open_;  ///< that others may join
  const std::unique_ptr<env::Timer> ticker_ = env_.make_timer();
  std::optional<Duration> ticked_at_;  ///< set while `ticker_` runs
  std::uint64_t pauses_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::rpc
