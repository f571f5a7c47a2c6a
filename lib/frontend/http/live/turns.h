#pragma once

#include <cstddef>
#include <memory>

#include <discovery/async.h>

#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::http::live {

/// Limits how many streams render a line at a time; the others wait in order of arrival. It outlives its
/// tickets. Threads: the loop's.
class Turns {
 public:
  static constexpr std::size_t kMaxActive = 8;

  /// Destroying it leaves the queue, or ends the turn.
  class Ticket {
   public:
    Ticket(Turns& turns, UniqueFunction<void()> begin);
    ~Ticket();
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

   private:
    friend class Turns;

    Turns& turns_;
    UniqueFunction<void()> begin_;
    base::ListLink<Ticket> waiting_{this};
  };

  explicit Turns(env::Env& env) : env_(env) {}

  /// Calls `begin` from the loop when it is the caller's turn.
  std::shared_ptr<Ticket> request(UniqueFunction<void()> begin);

 private:
  void begin_next_soon();

  env::Env& env_;
  base::IntrusiveList<Ticket> waiting_;
  std::size_t active_ = 0;
  bool posted_ = false;
  base::Lifetime lifetime_;
};

}  // namespace discovery::http::live
