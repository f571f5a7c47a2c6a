#include "lib/agent/agentless/silence_file.h"

#include <chrono>
#include <utility>

#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/env/log_tap.h"

namespace discovery::agentless {

SilenceFile::SilenceFile(env::Env& env, std::string path, SilenceCopy& copy)
    : env_(env), path_(std::move(path)), copy_(copy) {
  load();
  copy_.note_saved(copy_.counted_journal());
  poll_later();
}

void SilenceFile::load() {
  constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
  const Result<std::string> bytes = env_.files().read(path_, kMaxBytes);
  may_exist_ = bytes.status().code() != Code::kNotFound;
  if (!may_exist_) return;
  SilencePage page;
  const Status status = bytes.ok() ? codec::from_msgpack(*bytes, page) : bytes.status();
  if (status.ok()) return copy_.apply(page);
  env::log_event(env_.log(), Level::kWarn, "agent.agentless",
                 "Failed to read the ages of heartbeats, so TTLs may start again",
                 {{"path", path_}, {"error", status.message()}});
}

void SilenceFile::poll_later() {
  timer_->start(std::chrono::milliseconds(100), [this] { is_due() ? save() : poll_later(); });
}

bool SilenceFile::is_due() const {
  constexpr Duration kMinPause = std::chrono::milliseconds(500), kPerCheck = std::chrono::microseconds(20);
  const std::uint64_t journal = copy_.counted_journal();
  const bool leader_waits = copy_.size() > 0 && journal != 0 && journal != copy_.kept_journal();
  if (leader_waits && !has_failed_) return true;
  const Duration pause = kMinPause + kPerCheck * static_cast<std::int64_t>(copy_.size());
  if (env_.clock().monotonic() - saved_at_ < pause) return false;
  if (copy_.size() == 0) return may_exist_;
  // A long TTL can keep a check listed for hours, so time alone causes ever fewer writes.
  return leader_waits || copy_.position() != saved_position_ ||
         copy_.connected_for() > saved_connected_for_ + saved_connected_for_ / 8;
}

void SilenceFile::save() {
  const auto status = std::make_shared<Status>();
  auto work = [status, page = copy_.snapshot(), &files = env_.files(), path = path_] {
    *status = page.entries.empty() ? files.remove(path) : files.replace(path, codec::to_msgpack(page));
    if (page.entries.empty() && status->code() == Code::kNotFound) *status = Status();
  };
  const auto done = [this, status, is_empty = copy_.size() == 0, journal = copy_.counted_journal(),
                     position = copy_.position(), time = copy_.connected_for()] {
    task_.report(*status);
    saved_at_ = env_.clock().monotonic();
    has_failed_ = !status->ok();
    may_exist_ = !is_empty || !status->ok();
    if (status->ok()) {
      copy_.note_saved(journal);
      saved_position_ = position;
      saved_connected_for_ = time;
    }
    poll_later();
  };
  if (Status begun = writer_->run(std::move(work), done); !begun.ok()) {
    *status = std::move(begun);
    done();
  }
}

}  // namespace discovery::agentless
