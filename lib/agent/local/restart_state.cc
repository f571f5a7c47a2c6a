#include "lib/agent/local/restart_state.h"

#include <utility>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::agent {

template <class Archive, codec::Described<RestartState::Check> R>
void describe(Archive& archive, R& check) {
  archive.field("Status", check.status);
  archive.field("Kind", check.kind);
  archive.field("Expires", check.expires.seconds, {.omit_empty = true});
  archive.field("ExpiresMillis", check.expires.millis, {.omit_empty = true});
  archive.field("TTL", check.ttl, {.omit_empty = true});
}

template <class Archive, codec::Described<RestartState> R>
void describe(Archive& archive, R& state) {
  archive.field("CheckStatuses", state.check_statuses);
  archive.field("SidecarPorts", state.sidecar_ports);
  archive.field("CentralMaintenance", state.central_maintenance, {.omit_empty = true});
  archive.field("RefusedChecks", state.refused_checks, {.omit_empty = true});
}

RestartStateFile::RestartStateFile(env::Env& env, std::string path, std::function<RestartState()> collect)
    : env_(env),
      path_(std::move(path)),
      collect_(std::move(collect)),
      written_(codec::to_json(RestartState())),
      timer_(env.make_timer()),
      workers_(env.make_waiting_workers(1)) {}

RestartStateFile::~RestartStateFile() {
  workers_.reset();
  if (!changed_ && !busy_) return;
  if (const std::string text = codec::to_json(collect_());
      text != written_ && !env_.files().replace(path_, text).ok())
    (void)env_.files().remove(path_);
}

RestartState RestartStateFile::load() {
  constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
  RestartState state;
  Result<std::string> text = env_.files().read(path_, kMaxBytes);
  if (text.status().code() == Code::kNotFound) return state;
  const Status status = text.ok() ? codec::from_json(*text, state) : text.status();
  written_ = text.ok() ? *std::move(text) : std::string();
  if (status.ok()) return state;
  env_.log().write(Level::kWarn, "agent",
                   "cannot read " + path_ + ", so checks start as critical: " + status.message());
  return {};
}

void RestartStateFile::note_change() {
  changed_ = true;
  if (!std::exchange(busy_, true)) pause_then_write(Duration::zero());
}

void RestartStateFile::pause_then_write(Duration pause) {
  timer_->start(pause, [this] {
    busy_ = std::exchange(changed_, false);
    if (busy_) write();
  });
}

void RestartStateFile::write() {
  struct Job {
    RestartState state;
    std::string text;
    Status status{};
  };
  const auto job = std::make_shared<Job>(Job{collect_(), written_});
  const Duration pause =
      kMinPause + kPausePerCheck * static_cast<std::int64_t>(job->state.check_statuses.size());
  const auto work = [job, &files = env_.files(), path = path_] {
    std::string text = codec::to_json(job->state);
    if (text != job->text) job->status = files.replace(path, text);
    if (!job->status.ok()) (void)files.remove(path);  // its statuses are outdated
    job->text = std::move(text);
  };
  const auto done = [this, job, pause] {
    written_ = job->status.ok() ? std::move(job->text) : std::string();
    if (task_.report(job->status))
      env_.log().write(Level::kWarn, "agent", "cannot save the statuses of checks: " + job->status.message());
    constexpr Duration kRetryInterval = std::chrono::seconds(15);
    changed_ = changed_ || !job->status.ok();
    pause_then_write(job->status.ok() ? pause : kRetryInterval);
  };
  if (const Status begun = workers_->run(work, done); !begun.ok()) {
    job->status = begun;
    done();
  }
}

}  // namespace discovery::agent
