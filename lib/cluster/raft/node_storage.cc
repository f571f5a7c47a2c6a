#include <algorithm>
#include <utility>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/raft/storage_loader.h"

namespace discovery::raft {
namespace {

/// Space that is given up when there is no other: a vote, and the first entry of a leader, must find some.
constexpr std::string_view kReserve = "reserve";
constexpr std::size_t kReserveBytes = std::size_t{1} << 20;

}  // namespace

/// A server that is catching up may hold an old configuration.
Watermark Node::watermark_at(Index durable) const {
  return {durable, core_->known_commit(), core_->is_alone() && !core_->recovering()};
}

void Node::begin_job() {
  if (job_runs_ || !broken_.ok() || (!write_ && loads_.empty() && drop_until_ == 0)) return;
  if (write_ && write_->snapshot && !staged_files_ && snapshotting_) return;  // both would write snapshots
  auto job = std::make_shared<Job>();
  job->write = std::exchange(write_, std::nullopt);
  job->loads = std::exchange(loads_, {});
  job->drop_until = std::exchange(drop_until_, 0);
  job_runs_ = true;
  installing_ = job->write && job->write->snapshot;
  job->watermark = std::exchange(write_watermark_, {});
  if (starting_) {
    run(*job);
    return land(*job);
  }
  const Status begun = disk_->run([this, job] { run(*job); }, [this, job] { land(*job); });
  if (begun.ok()) return;
  job->result = Status(Code::kResourceExhausted, begun.message());
  later_.run_after(Duration::zero(), [this, job] { land(*job); });
}

/// On the worker's thread.
void Node::run(Job& job) {
  if (job.write) job.result = write(*job.write);
  if (job.write && job.result.code() == Code::kResourceExhausted && make_room(*job.write).ok())
    job.result = write(*job.write);
  if (!job.result.ok()) return;
  if (job.watermark.durable > 0) watermark_.raise(job.watermark);
  if (job.drop_until > 0) job.compacted = store_->drop_until(job.drop_until);
  for (const Load& load : job.loads) {
    std::vector<Entry>& entries = job.loaded.emplace_back();
    std::size_t bytes = 0;
    const auto take = [&](Entry entry) {
      bytes += entry.data.size() + Log::kEntryOverhead;
      if (!entries.empty() && bytes > load.bytes) return false;
      entries.push_back(std::move(entry));
      return true;
    };
    if (load.from < store_->first_index() || store_->last_index() == 0) {
      job.unreadable_from = std::max(job.unreadable_from, load.from);
      continue;
    }
    if (Status status = store_->read(load.from, store_->last_index(), take); !status.ok()) {
      if (status.code() == Code::kDataLoss) job.unreadable_from = std::max(job.unreadable_from, load.from);
      job.read = std::move(status);
      entries.clear();
    }
  }
  job.first = store_->first_index();
}

Status Node::write(const Write& write) {
  if (write.hard_state) {
    if (Status status = save_hard_state(env_.files(), path(kHardStateFile), *write.hard_state); !status.ok())
      return status;
  }
  if (write.hard_state && write.hard_state->cluster != saved_cluster_) {
    if (Status status = save_cluster_id(env_.files(), path(kClusterIdFile), write.hard_state->cluster);
        !status.ok())
      return status;
    saved_cluster_ = write.hard_state->cluster;
  }
  if (write.snapshot) {
    if (Status status = watermark_.lower(write.snapshot->mark.last.index); !status.ok()) return status;
    if (Status status = install(*write.snapshot); !status.ok()) return status;
    if (Status status = store_->drop_until(store_->last_index()); !status.ok()) return status;
  }
  if (write.cut_behind) {
    if (Status status = watermark_.lower(*write.cut_behind); !status.ok()) return status;
    if (Status status = store_->cut_behind(*write.cut_behind); !status.ok()) return status;
  }
  if (!write.entries.empty()) {
    if (Status status = store_->append(write.entries); !status.ok()) return status;
  }
  if (!write.restages || !staged_files_) return {};
  std::optional<StagedRecord> record;
  if (write.staged) record = {write.staged->snapshot.mark.last, write.staged->entries};
  Status status = staged_files_->save_record(record);
  // A write that finds no space is repeated, so it must leave no entries.
  if (status.code() == Code::kResourceExhausted && !write.entries.empty() && !write.snapshot) {
    if (Status undone = store_->cut_behind(write.entries.front().index - 1); !undone.ok()) return undone;
  }
  return status;
}

Status Node::install(const SnapshotRequest& snapshot) {
  if (staged_files_) return staged_files_->install(snapshot.mark.last);
  const base::Blob content = snapshot.content();
  Status read;
  const auto state = [&](const StateSink& sink) {
    read = content.open().forward(content.size(), sink);
    return read.ok();
  };
  const auto saved = snapshots_->save(meta_of(snapshot.mark), env_.clock().wall(), state, 1);
  return !read.ok() && read.code() != Code::kCancelled ? read : saved.status();
}

/// What a cluster needs to agree on a leader finds space where commands do not.
Status Node::make_room(const Write& write) {
  const bool commands = std::any_of(write.entries.begin(), write.entries.end(),
                                    [](const Entry& entry) { return entry.type == EntryType::kCommand; });
  return commands ? Status(Code::kResourceExhausted, "no disk space for new writes")
                  : env_.files().remove(path(kReserve));
}

/// Blocking: makes a small file, if it is not there. One that a crash has cut short is made up.
void Node::keep_reserve() {
  const auto opened = env_.files().open(path(kReserve), env::Files::Access::kWrite);
  if (!opened.ok()) return;
  env::File& file = **opened;
  Status status = file.preallocate(kReserveBytes, env::File::Zeros::kPromised);
  if (status.ok() && file.size() < kReserveBytes)
    status = file.append(std::string(kReserveBytes - file.size(), '\0'));
  if (!status.ok()) (void)env_.files().remove(path(kReserve));
}

void Node::land(Job& job) {
  job_runs_ = installing_ = false;
  if (!broken_.ok()) return;
  if (job.drop_until > 0) compaction_task_.report(job.compacted);
  report_failure("compact the log", job.compacted);
  report_failure("read log entries for a follower", job.read);
  const bool full = job.result.code() == Code::kResourceExhausted;
  if (job.write && job.result.ok()) {
    if (core_->disk_full()) note(Level::kInfo, "disk space is available again; accepting writes");
    core_->written(now());
    if (job.write->snapshot) {
      installed_ = job.write->snapshot->mark.last.index;
      sweep_due_ = true;
    }
  }
  if (job.write && full) {
    if (!core_->disk_full())
      note(Level::kError, "writes are refused until there is disk space: " + job.result.message());
    core_->not_written(now());
    const Status refused(Code::kUnavailable, "nothing was changed, because there is no space on the disk: " +
                                                 job.result.message());
    const Position last{core_->term(), core_->last().index};
    fail_waiting([&](const Waiting& each) { return each.term == last.term && each.index > last.index; },
                 refused);
  }
  if (!job.result.ok() && !full) return break_down(job.result);
  if (job.drop_until > 0 && job.first > 1) core_->dropped(job.first - 1);
  // The follower gets a snapshot instead of a damaged or compacted entry.
  if (job.unreadable_from > 0) core_->dropped(core_->snapshot_index());
  if (job.unreadable_from > core_->snapshot_index()) take_snapshot();
  job.loaded.resize(job.loads.size());
  for (std::size_t i = 0; i < job.loads.size(); ++i)
    core_->loaded(now(), job.loads[i].to, std::move(job.loaded[i]));
  begin_chores();
  settle();
}

/// The worker refuses while it is busy, and looks again at its end.
void Node::begin_chores() {
  if (store_->has_chores()) (void)chores_->run([this] { store_->do_chores(); }, [this] { begin_chores(); });
}

}  // namespace discovery::raft
