#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>

#include "lib/foundation/env/loops.h"

namespace discovery::node {

/// The file descriptors that all ports of an agent share: the open file limit minus a reserve. Beyond that,
/// the kind of connection that has most expendable ones closes one for each newcomer. That happens on other
/// loops, so newcomers may borrow a quarter of the reserve. Threads: the main loop's. Destroy it after
/// Loops::stop().
class DescriptorBudget {
 public:
  enum class Kind : std::uint8_t { kHttp, kGrpc, kDns, kHandshake, kServerPort };
  /// The connections of one kind on one loop.
  struct Pool {
    env::Loop& loop;
    std::function<std::size_t()> expendable;  ///< called on the main loop
    std::function<void()> push_out;           ///< called on `loop`; closes one of those, if any is left
  };

  void add(Kind kind, Pool pool);
  /// Whether one more descriptor may be taken, while callers hold `in_use` under this open file `limit`.
  bool admit(std::uint64_t in_use, std::uint64_t limit);

 private:
  /// Does nothing unless a kind has more than `spared` expendable connections.
  void push_out(std::size_t spared);

  std::map<Kind, std::list<Pool>> kinds_;
  std::atomic<std::size_t> closing_ = 0;  ///< calls of Pool::push_out that are on their way
};

}  // namespace discovery::node
