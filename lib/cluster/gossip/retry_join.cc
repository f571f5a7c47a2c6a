#include "lib/cluster/gossip/retry_join.h"

#include <string_view>
#include <utility>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/env.h"

namespace discovery::gossip {

std::string join_error_line(const Status& failure) {
  std::string line;
  for (std::string_view part : base::split(failure.message(), '\n')) {
    part = base::trim(part);
    if (part.empty()) continue;
    if (!line.empty()) line += ' ';
    line += part;
  }
  return line;
}

RetryJoin::RetryJoin(env::Env& env, RetryJoinOptions options, Attempt attempt,
                     UniqueFunction<void(Result<std::size_t>)> done)
    : env_(env),
      options_(std::move(options)),
      attempt_(std::move(attempt)),
      done_(std::move(done)),
      timer_(env.make_timer()) {
  if (options_.addresses.empty()) return;
  log(Level::kInfo, "Joining cluster...");
  this->attempt();
}

void RetryJoin::log(Level level, const std::string& message) {
  env_.log().write(level, "agent", message + " cluster=" + options_.pool);
}

void RetryJoin::attempt() {
  ++attempts_;
  attempt_(options_.addresses,
           lifetime_.guard([this](const Result<std::size_t>& joined) { finish(joined); }));
}

void RetryJoin::finish(const Result<std::size_t>& joined) {
  if (joined.ok()) {
    log(Level::kInfo,
        "Join cluster completed. Synced with initial agents num_agents=" + std::to_string(*joined));
    return done_(joined);
  }
  if (options_.max_attempts > 0 && attempts_ >= options_.max_attempts) {
    log(Level::kError, "max join retry exhausted, exiting error=" + join_error_line(joined.status()));
    return done_(joined);
  }
  log(Level::kWarn,
      "Join cluster failed, will retry retry_interval=" + base::format_go_duration(options_.interval) +
          " error=" + join_error_line(joined.status()));
  timer_->start(options_.interval, [this] { attempt(); });
}

}  // namespace discovery::gossip
