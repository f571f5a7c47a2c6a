#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

#include "daemon/cli/command.h"

namespace discovery::cli {

/// A status line with the elapsed time on standard error, redrawn by a thread of its own so that it also
/// moves while the command waits. It prints nothing unless standard error is a terminal.
class ProgressLine {
 public:
  /// `describe` runs on that thread. The command must not print while this exists.
  ProgressLine(Context& context, std::function<std::string()> describe);
  /// Erases the line.
  ~ProgressLine();
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

 private:
  void draw_until_stopped();

  std::ostream& terminal_;
  const std::function<std::string()> describe_;
  std::mutex mutex_;  // guards stopped_
  std::condition_variable wake_;
  bool stopped_ = false;
  std::thread thread_;
};

}  // namespace discovery::cli
