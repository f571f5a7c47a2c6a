#pragma once

/// \file
/// Events for a thread that waits in poll(2). The client library does not use this header.

#include <memory>
#include <span>
#include <vector>

#include "lib/foundation/os/handle.h"

namespace discovery::os {

/// A flag whose handle is readable while it is set. Threads: any. Blocks: never.
class Event {
 public:
  /// Null on failure, with errno.
  static std::unique_ptr<Event> open();
  virtual ~Event() = default;

  virtual Handle handle() const noexcept = 0;
  virtual void set() noexcept = 0;
  virtual void clear() noexcept = 0;
};

/// Receives signals that are sent to the process, without a handler. Threads: one. Blocks: never.
class SignalReceiver {
 public:
  /// Every thread must block `signals`. Those that the process ignores may not arrive, and their dispositions
  /// must not change while the receiver exists. Null on failure, with errno.
  static std::unique_ptr<SignalReceiver> open(std::span<const int> signals);
  virtual ~SignalReceiver() = default;

  /// Readable while a signal is waiting.
  virtual Handle handle() const noexcept = 0;
  /// The next signal, or 0.
  virtual int take() noexcept = 0;
};

/// The asynchronous signals that end a process by default and that not every Unix has.
std::vector<int> system_specific_signals();

}  // namespace discovery::os
