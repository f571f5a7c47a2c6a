#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/errors.h"

namespace discovery::server {

/// The way of requests that only a leader can answer, from a server that follows. As long as nobody leads
/// they wait, for a while. What a leader has refused is asked again, as he has changed nothing; what became
/// of a write that he has not answered nobody knows, so that it is not repeated. Threads: the loop's.
class LeaderRoute {
 public:
  /// The state as the server at an RPC address has it. When it goes, it answers those who wait for it.
  using Dial = std::function<std::unique_ptr<model::Backend>(const std::string& address)>;

  /// Without `dial` there are no other servers, and nobody waits. `self` is this server's own state.
  LeaderRoute(env::Env& env, model::Backend& self, Dial dial, Duration hold_timeout);
  ~LeaderRoute();
  LeaderRoute(const LeaderRoute&) = delete;
  LeaderRoute& operator=(const LeaderRoute&) = delete;

  /// This server leads (`here`), or the one at `address`, or nobody who is known.
  void lead_to(bool here, const std::string& address);

  /// `obstacle`, a literal or empty, is added to the error of requests that find no leader.
  void explain(std::string_view obstacle) noexcept { obstacle_ = obstacle; }

  /// Asks whoever leads. `question` may be called several times, always with somebody else or after a while.
  /// `hold` replaces the usual time to wait for a leader. `blocks`: it may stay with a leader for long.
  /// No attempt starts once a stop is requested.
  template <class T>
  Async<T> ask(std::function<Async<T>(model::Backend& leader)> question, std::stop_token stop,
               std::optional<Duration> hold = {}, bool blocks = false) {
    if (!dial_) return model::no_leader();
    return Async<T>::pending([this, hold, blocks, stop = std::move(stop),
                              question = std::move(question)](typename Async<T>::Callback done) mutable {
      const Duration due = env_.clock().monotonic() + hold.value_or(hold_timeout_);
      attempt(std::make_shared<Question<T>>(
          Question<T>{std::move(question), std::move(done), std::move(stop), due, blocks}));
    });
  }

  /// Forwards a read. It is sent as a consistent read until the current leader has answered one: a newly
  /// elected Consul server answers other reads before it has applied its log, possibly from an empty state.
  Async<model::Answer> query(model::Query query, model::Read read, std::optional<Duration> hold = {});

  /// Requests that wait at a time. Further ones are told at once.
  static constexpr std::size_t kMostWaiting = 16384;

 private:
  /// Longer than a failed attempt to connect.
  static constexpr Duration kMinBlockedTime = std::chrono::milliseconds(3500);

  template <class T>
  struct Question {
    std::function<Async<T>(model::Backend&)> ask;
    typename Async<T>::Callback done;
    std::stop_token stop;
    Duration due;
    bool blocks = false;
    // Of the current attempt; kept here so that its callback needs no allocation.
    Duration asked{};
    std::uint64_t reign = 0;
  };
  struct Held {
    Duration due{};    ///< then it is told that nobody leads
    Duration again{};  ///< then it is tried again, though nothing has changed
    UniqueFunction<void(bool in_vain)> go{};
  };

  template <class T>
  void attempt(std::shared_ptr<Question<T>> question) {
    if (question->stop.stop_requested()) return question->done(base::call_cancelled());
    if (leader_ == nullptr) return wait(std::move(question), {});
    const bool elsewhere = leader_ != &self_;
    question->asked = env_.clock().monotonic();
    question->reign = reign_;
    question->ask(*leader_).then([this, elsewhere, question,
                                  life = lifetime_.token()](Result<T> result) mutable {
      if (result.ok() || life.expired()) return question->done(std::move(result));
      const Code code = result.status().code();
      const bool replaced = question->reign != reign_;
      const bool refused = code == Code::kNotLeader || (elsewhere && code == Code::kUnavailable) ||
                           (elsewhere && replaced && code == Code::kCancelled);
      const Duration now = env_.clock().monotonic();
      // The time for which a blocking query was with a leader is no time without one.
      if (question->blocks && now - question->asked > std::max<Duration>(hold_timeout_ / 2, kMinBlockedTime))
        question->due = now + hold_timeout_;
      if (!refused) return question->done(std::move(result));
      if (question->stop.stop_requested()) return question->done(base::call_cancelled());
      if (now >= question->due)
        return question->done(code == Code::kCancelled ? no_leader() : result.status());
      wait(std::move(question), result.status());
    });
  }
  /// If time runs out under the leader that refused, the caller learns that leader's reason.
  template <class T>
  void wait(std::shared_ptr<Question<T>> question, const Status& refusal) {
    const Duration due = question->due;
    hold(due, !refusal.ok(), [this, refusal, question = std::move(question)](bool in_vain) mutable {
      if (!in_vain) return attempt(std::move(question));
      const bool stands = !refusal.ok() && leader_ != nullptr && question->reign == reign_;
      question->done(stands ? Status(Code::kUnavailable, refusal.message()) : no_leader());
    });
  }
  void hold(Duration due, bool refused, UniqueFunction<void(bool in_vain)> go);
  Status no_leader() const;
  void go_on(bool all);
  void arm(Duration next);

  env::Env& env_;
  model::Backend& self_;
  const Dial dial_;
  const Duration hold_timeout_;  ///< how long a request waits for a leader
  base::Lifetime lifetime_;
  std::string_view obstacle_;
  std::string address_;  ///< of the leader, if it is another server
  std::unique_ptr<model::Backend> remote_;
  std::uint64_t reign_ = 0;            ///< counts who has led
  std::uint64_t confirmed_reign_ = 0;  ///< the last in which a consistent read was answered
  /// Those before it, who may have something to answer yet.
  std::vector<std::unique_ptr<model::Backend>> former_;
  model::Backend* leader_ = nullptr;
  std::vector<Held> held_;
  Duration armed_ = Duration::max();
  const std::unique_ptr<env::Timer> timer_, farewell_;
};

}  // namespace discovery::server
