// How a node starts: from its data, as the founder of a cluster, or by an operator's recovery.

#include <algorithm>
#include <utility>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/raft/spool.h"
#include "lib/cluster/raft/storage_loader.h"
#include "lib/foundation/base/jumped_index.h"
#include "lib/foundation/deflate/crc32.h"
#include "lib/foundation/env/computed_by.h"

namespace discovery::raft {
namespace {

/// The extensions of the configuration entry that a recovery writes. The previous cluster ID follows.
constexpr std::string_view kRecoveryMark = "recovery";

/// The time and the server's ID tell clusters apart when the host fixes the random seed.
std::uint64_t unique_number(std::uint64_t seed, env::Env& env, const std::string& server) {
  const auto time = static_cast<std::uint64_t>(env.clock().wall().time_since_epoch().count());
  return base::mix(seed ^ time ^ std::hash<std::string>()(server)) / 4 + 1;
}

/// Several survivors derive the same ID from their list.
ClusterId id_after_recovery(ClusterId previous, const Configuration& members, std::uint64_t unique) {
  const bool alone = members.servers.size() == 1;
  if (previous == 0) return alone ? make_cluster_id(unique, false) : 0;
  auto step = static_cast<std::uint32_t>(alone ? unique : 0);
  for (const Server& server : members.servers) step += base::crc32(server.id + '@' + server.address);
  return recovered_cluster_id(previous, step);
}

/// A non-voter cannot win the election, so its log is overwritten.
Status check_demotions(const Configuration& previous, const Configuration& members) {
  if (previous.quorum([&](const Server& server) { return members.votes(server.id); })) return {};
  for (const Server& server : members.servers) {
    if (server.votes() || !previous.votes(server.id)) continue;
    return invalid_argument(
        "peers.json lists the voter " + server.id +
        " as a non-voter, but it may have the only copy of committed entries. Remove its \"non_voter\"");
  }
  return {};
}

/// The cluster's previous ID, if the log ends with a recovery that no leader has followed.
std::optional<ClusterId> pending_recovery(const Log& log) {
  const std::vector<Entry> tail = log.copy(log.last().index, log.last().index, 1);
  if (tail.empty() || tail.front().type != EntryType::kConfiguration) return std::nullopt;
  const std::string_view mark = tail.front().extensions.view();
  if (!mark.starts_with(kRecoveryMark)) return std::nullopt;
  return parse_cluster_id(mark.substr(kRecoveryMark.size()));
}

}  // namespace

Index index_after_lost_history(Index last, std::chrono::system_clock::time_point now) {
  constexpr std::int64_t kLatestClock = std::int64_t{1} << 52;  // JSON numbers are exact up to twice this
  const std::int64_t clock =
      std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch()).count();
  const auto by_clock = static_cast<Index>(std::clamp<std::int64_t>(clock, 0, kLatestClock));
  return by_clock > std::max(last, base::kJumpedIndex) ? by_clock : std::max(last, last + base::kJumpedIndex);
}

Result<Storage> Node::load_storage(const Configuration& imposed, bool repairs) {
  const bool recovers = !imposed.servers.empty();
  if (Status valid = recovers ? decode_configuration(encode(imposed)).status() : Status(); !valid.ok())
    return valid;
  const Result<Index> stored = options_.state_in == StateIn::kDisk ? consumer_.persist() : Index{0};
  if (!stored.ok()) return stored.status();
  stored_index_ = *stored;
  StorageLoader loader({env_.files(), env_.log(), options_.directory, options_.core.id, *options_.log,
                        *snapshots_, staged_files_.get(), watermark_, options_.last_index,
                        options_.bootstraps_new && options_.bootstrap.size() == 1, recovers,
                        imposed.servers.size() > 1, stored_index_});
  Result<Storage> storage = repairs ? loader.load() : loader.inspect();
  if (storage.ok()) store_ = std::move(storage->store);
  return storage;
}

Result<FoundLog> Node::open_offline() {
  Result<Storage> storage = load_storage({}, false);
  if (!storage.ok()) return storage.status();
  FoundLog found{storage->log.last(), storage->mark.last.index, storage->log.configuration()};
  found.committed =
      std::max({found.committed, std::min(storage->watermark.committed, found.last.index), stored_index_});
  if (storage->staged) found.last = mark_of(storage->staged->meta).last;
  if (!storage->staged_entries.empty())
    found.last = {storage->staged_entries.back().term, storage->staged_entries.back().index};
  found.last.index = std::max(found.last.index, stored_index_);
  if (found.last.index == 0) return Status(Code::kFailedPrecondition, options_.directory + " has no data");
  if (!found.members.servers.empty() && stored_index_ <= storage->log.last().index &&
      !storage->log.was_member(options_.core.id))
    return Status(Code::kFailedPrecondition,
                  "the log in " + options_.directory + " has no member with the ID " + options_.core.id);
  if (options_.recover.empty()) return found;
  store_.reset();
  storage = load_storage({options_.recover}, true);
  Status status = storage.ok() ? impose_members({options_.recover}, *storage) : storage.status();
  if (status.ok()) status = start_core(*std::move(storage));
  if (!status.ok()) return status;
  return found;
}

Status Node::start() {
  Configuration imposed{options_.recover};
  const bool recovers_alone = env_.files().open(path(kRecoverAloneFile), env::Files::Access::kRead).ok();
  if (recovers_alone && imposed.servers.empty())
    imposed.servers = {{Server::kVoter, options_.core.id, options_.address}};
  const bool recovers = !imposed.servers.empty();
  Result<Storage> storage = load_storage(imposed, true);
  if (!storage.ok()) return storage.status();
  if (Status loaded = load_state(*storage); !loaded.ok()) return loaded;
  Status status = recovers ? impose_members(imposed, *storage)
                           : write_first_members(options_.bootstrap, options_.bootstraps_new, *storage);
  if (!status.ok()) return status;
  keep_reserve();
  status = start_core(*std::move(storage));
  if (status.ok() && recovers_alone) status = env_.files().remove(path(kRecoverAloneFile));
  if (status.ok() && transport_ != nullptr) {
    transport_->start(options_.core.id,
                      lifetime_.guard([this](Message message) { receive(std::move(message)); }));
  }
  if (!status.ok()) return status;
  take_first_turn();
  return broken_;
}

Status Node::load_state(const Storage& storage) {
  if (const Index skipped = storage.applied - storage.mark.last.index; skipped > 0) {
    const Log& log = storage.log;
    bytes_since_snapshot_ =
        log.appended_bytes() / (log.last().index - log.base().index) * skipped;  // an estimate
  }
  if (!storage.snapshot || storage.snapshot->meta.stored_index) return {};
  full_snapshot_ = storage.mark;
  state_bytes_ = storage.snapshot->state.size();
  if (stored_index_ >= storage.mark.last.index) return {};
  const Time began = now();
  Status status = consumer_.restore(storage.mark.last.index, storage.snapshot->state);
  stats_.last_restore = now() - began;
  return status;
}

bool Node::has_cluster() const noexcept {
  return core_->last().index > 0 || core_->term() > 0 || core_->repairing() || core_->cluster_id() != 0;
}

void Node::bootstrap(const std::vector<Server>& servers) {
  if (has_cluster() || !broken_.ok()) return;
  Storage storage;
  Status status = write_first_members(servers, true, storage);
  if (status.ok()) status = start_core(std::move(storage));
  if (!status.ok()) return break_down(status);
  take_first_turn();
}

Status Node::start_core(Storage storage) {
  std::optional<StagedLog> staged;
  if (storage.staged) {
    note(Level::kInfo, "the snapshot at index " + std::to_string(storage.staged->meta.index) +
                           " is staged, and waits for a leader to commit or discard it");
    staged = {{.mark = mark_of(storage.staged->meta),
               .stored = std::make_shared<const base::Blob>(std::move(storage.staged->state))},
              std::move(storage.staged_entries)};
  }
  const std::uint64_t seed = env_.random().next();
  CoreOptions options = options_.core;
  options.new_cluster_id = unique_number(seed, env_, options.id);
  applied_ = std::max(storage.applied, storage.mark.last.index);
  saved_cluster_ = storage.hard.cluster;
  const Index durable = storage.log.last().index;
  core_ = std::make_unique<Core>(std::move(options), std::move(storage.hard), std::move(storage.mark),
                                 std::move(storage.log), seed, now(), std::move(staged));
  core_->resume_at(applied_);
  core_->remember_commit(storage.watermark.committed);
  return watermark_.set(watermark_at(durable));
}

void Node::take_first_turn() {
  starting_ = settling_ = true;
  if (core_->next_wake() <= now()) core_->wake(now());
  settle();
  starting_ = false;
}

/// Sees to it that the data say who belongs to the cluster: as their first entry, which is alike on all first
/// servers; or, where they are from a time before there were others, behind the last one.
Status Node::write_first_members(const std::vector<Server>& servers, bool founds, Storage& storage) {
  Log& log = storage.log;
  if (servers.empty() || !log.configuration().servers.empty() || storage.hard.repairing) return {};
  const bool is_empty = log.last().index == 0;
  // A server without entries that has voted before waits to be taken up by those who asked it.
  if (is_empty ? !founds || storage.hard.term > 0 || storage.hard.cluster != 0 : servers.size() > 1)
    return {};
  // Behind it comes the first entry of the leader, and then the first command.
  if (is_empty && options_.last_index > 1) {
    storage.mark.last.index = options_.last_index - 2;
    log = Log(storage.mark);
  }
  const Entry entry{log.last().index + 1, std::max<std::uint64_t>(storage.hard.term, 1),
                    EntryType::kConfiguration, encode({servers})};
  log.append(entry);
  return store_->append(std::span(&entry, 1));
}

/// Each survivor writes the entry behind his own last one. Its term is far beyond all that there were, and
/// follows from that entry's: so the most complete log still wins the election, and where two have the
/// entry at the same place and term they have the same before it.
Status Node::impose_members(const Configuration& members, Storage& storage) {
  if (Status undone = undo_pending_recovery(storage); !undone.ok()) return undone;
  if (Status status = check_demotions(storage.log.configuration(), members); !status.ok()) return status;
  const Position last = storage.log.last();
  note(Level::kWarn,
       "recovering with the entries up to " + std::to_string(last.index) +
           (members.servers.size() == 1 ? ", as the only server"
                                        : ", as one of " + std::to_string(members.servers.size()) +
                                              " servers; start all of them, because the election waits for "
                                              "the one with the most entries"));
  ClusterId& cluster = storage.hard.cluster;
  const ClusterId previous = cluster != 0 ? cluster : storage.log.identity().id;
  cluster = id_after_recovery(previous, members, unique_number(env_.random().next(), env_, options_.core.id));
  const Entry entry{last.index + 1, last.term + kRecoveryTermLeap, EntryType::kConfiguration, encode(members),
                    std::string(kRecoveryMark) + format_cluster_id(previous)};
  storage.log.append(entry);
  storage.watermark.committed = 0;  // a survivor with a shorter log may be elected
  if (Status status = store_->append(std::span(&entry, 1)); !status.ok() || cluster == 0) return status;
  return save_cluster_id(env_.files(), path(kClusterIdFile), cluster);
}

/// A survivor that is given the list twice must neither outrank one with more entries nor get another ID.
Status Node::undo_pending_recovery(Storage& storage) {
  const std::optional<ClusterId> previous = pending_recovery(storage.log);
  const Index kept = storage.log.last().index - 1;
  if (!previous || kept < storage.mark.last.index) return {};
  storage.hard.cluster = *previous;
  storage.log.cut_behind(kept);
  const std::string file = path(kClusterIdFile);
  Status status = *previous != 0 ? save_cluster_id(env_.files(), file, *previous) : env_.files().remove(file);
  if (status.ok() || status.code() == Code::kNotFound) status = watermark_.lower(kept);
  return status.ok() ? store_->cut_behind(kept) : status;
}

bool Node::awaits_survivors() const { return pending_recovery(core_->log()).has_value(); }

// --- skipping the indexes that lost servers may have used
// ---------------------------------------------------

/// A command after the recovery means that a leader of an earlier release has gone on without skipping.
void Node::note_recovery(const Entry& applied) {
  if (applied.type == EntryType::kCommand) {
    skip_due_ = false;
  } else if (applied.extensions.view().starts_with(kRecoveryMark)) {
    skip_due_ = options_.skips_lost_indexes;
  }
}

/// A log has no gaps, so the leader restores its own state at the later index, before it accepts writes.
void Node::skip_lost_indexes() {
  if (std::exchange(skipping_, true)) return;
  const auto end = [this](const Status& status) {
    if (!broken_.ok()) return;
    report_failure("complete the recovery", status);
    later_.run_after(options_.core.election_timeout, [this] {
      skipping_ = false;
      settle_soon();
    });
  };
  const auto copy = [this, write = consumer_.snapshot()]() -> Result<base::Blob> {
    const auto spool = std::make_shared<Spool>(env_.files(), path("recovery.tmp"));
    Status status;
    const bool whole = write && write([&](std::string_view piece) {
                         status = spool->append(piece);
                         return status.ok() && !ending_;
                       });
    if (status.ok()) status = whole ? spool->finish() : Status(Code::kCancelled, "the state was not saved");
    if (!status.ok()) return status;
    return base::Blob(spool->content().size(), [spool] { return spool->content().open(); });
  };
  env::computed_by<base::Blob>(*snapshot_worker_, copy)
      .then([this, end, term = core_->term()](Result<base::Blob> state) {
        if (!state.ok() || core_->term() != term || !skip_due_) return end(state.status());
        replace([image = *std::move(state)] { return image; },
                index_after_lost_history(applied_, env_.clock().wall()), end);
      });
}

}  // namespace discovery::raft
