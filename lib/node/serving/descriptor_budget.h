#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>

#include "lib/foundation/env/loops.h"

namespace discovery::node {

/// The file descriptors that all ports of an agent share. When few are left, the kind of connection that has
/// most expendable ones closes some. Threads: the main loop's. Destroy it after Loops::stop().
class DescriptorBudget {
 public:
  enum class Kind : std::uint8_t { kHttp, kGrpc, kDns, kHandshake, kServerPort };
  /// Each value is how many eighths of config::reserved_files() the claimant must leave free.
  enum class Claimant : std::uint8_t { kServerPort = 1, kOutbound = 2, kClientPort = 3 };
  struct Usage {
    std::uint64_t held = 0;       ///< by callers
    std::uint64_t available = 0;  ///< the open file limit, minus what the rest of the process holds
  };
  /// A close counts as pending until the last copy is destroyed, on any thread.
  using Closing = std::shared_ptr<const void>;
  /// The connections of one kind on one loop.
  struct Pool {
    env::Loop& loop;
    std::function<std::size_t()> expendable;       ///< called on the main loop
    std::function<void(const Closing&)> push_out;  ///< called on `loop`; closes one of those, if any is left
  };

  void add(Kind kind, Pool pool);
  /// Makes room for one more connection. False if too few can give way.
  bool admit(Usage usage, Claimant claimant);
  /// Whether newcomers have to wait for pending closes.
  bool must_wait(Usage usage, Claimant claimant) const;
  /// Whether a socket that cannot give way still leaves room for newcomers. Closes nothing.
  bool fits_outbound(Usage usage) const;
  /// Whether admit() would look for connections to close.
  static bool is_tight(Usage usage);

 private:
  struct Entry {
    std::size_t closing() const { return static_cast<std::size_t>(anchor.use_count()) - 1; }
    std::size_t expendable() const;

    Pool pool;
    Closing anchor;  ///< each pending close holds one copy
  };

  /// How many closes are pending.
  std::size_t closing() const;
  /// False unless a kind has more than `spared` expendable connections.
  bool push_out(std::size_t spared);

  std::map<Kind, std::list<Entry>> kinds_;
};

}  // namespace discovery::node
