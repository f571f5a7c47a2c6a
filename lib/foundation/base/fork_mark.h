#pragma once

namespace discovery::base {

/// Tells the child of a fork() from the process in which the mark was made. Cheaper than to ask the system
/// each time. Threads: any. (A child that is made without fork()'s handlers, by vfork() or clone(), is not
/// told.)
class ForkMark {
 public:
  /// Throws std::bad_alloc if the process cannot note its forks.
  ForkMark();

  /// Whether this process has the mark from a parent: it then has none of the threads that were there, and a
  /// lock that one of them held stays locked for ever.
  bool inherited() const noexcept;

 private:
  const unsigned generation_;
};

}  // namespace discovery::base
