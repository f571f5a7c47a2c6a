#include "daemon/cli/progress.h"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "lib/foundation/base/signal_mask.h"

namespace discovery::cli {

ProgressLine::ProgressLine(Context& context, std::function<std::string()> describe)
    : terminal_(context.err), describe_(std::move(describe)) {
  if (!context.err_is_terminal) return;
  try {
    thread_ = base::spawn_thread([this] { draw_until_stopped(); });
  } catch (const std::system_error& error) {
    warn(context, std::string("cannot show progress: ") + error.what());
  }
}

ProgressLine::~ProgressLine() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

/// Overwrites with spaces instead of escape sequences, which not every terminal has.
void ProgressLine::draw_until_stopped() {
  constexpr std::chrono::milliseconds kRedrawInterval{200};
  const auto start = std::chrono::steady_clock::now();
  std::size_t width = 0;
  std::unique_lock lock(mutex_);
  do {
    const auto elapsed = std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() - start);
    std::string line = describe_() + " (" + std::to_string(elapsed.count()) + "s)";
    width = std::max(width, line.size());
    line.resize(width, ' ');
    terminal_ << '\r' + line << std::flush;
  } while (!wake_.wait_for(lock, kRedrawInterval, [this] { return stopped_; }));
  terminal_ << '\r' + std::string(width, ' ') + '\r' << std::flush;
}

}  // namespace discovery::cli
