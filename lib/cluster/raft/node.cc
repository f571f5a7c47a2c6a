#include "lib/cluster/raft/node.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/raft/snapshot_transfer.h"
#include "lib/foundation/base/invariant.h"

namespace discovery::raft {
namespace {

constexpr std::string_view kLog = "log";
constexpr std::string_view kSnapshots = "snapshots";
constexpr std::string_view kHardState = "term";
/// Space that is given up when there is no other: a vote, and the first entry of a leader, must find some.
constexpr std::string_view kReserve = "reserve";
constexpr std::size_t kReserveBytes = std::size_t{1} << 20;
/// What is applied in one turn of the loop. Applying an entry costs as much as so many bytes more.
constexpr std::size_t kStepBytes = std::size_t{1} << 20;
constexpr std::size_t kEntryCost = 1024;
constexpr Duration kMemoryPause = std::chrono::milliseconds(50);
/// From the beginning of one snapshot to that of the next: what is applied in such a time is soon replayed.
constexpr Duration kSnapshotSpacing = std::chrono::milliseconds(250);
constexpr Duration kSnapshotPause = std::chrono::minutes(1);
/// For so long after a snapshot the writes that came before it make the next one hurry.
constexpr Duration kBurstCounts = std::chrono::minutes(1);
constexpr Duration kWatchInterval = std::chrono::milliseconds(100);
/// How often somebody new must have had the whole log, as it was then, to be taken for somebody who keeps up.
constexpr int kStagingRounds = 2;
constexpr std::string_view kStopped = "the server has stopped";

SnapshotMeta meta_of(const SnapshotMark& mark) {
  SnapshotMeta meta;
  meta.index = mark.last.index;
  meta.term = mark.last.term;
  meta.servers = mark.configuration.servers;
  meta.configuration_index = mark.configuration_index;
  return meta;
}

SnapshotMark mark_of(const SnapshotMeta& meta) {
  return {{meta.term, meta.index}, {meta.servers}, meta.configuration_index};
}

}  // namespace

/// Whoever waits for an entry that the consumer never sees, such as a change of members.
class Node::OwnProposal final : public Proposal {
 public:
  explicit OwnProposal(UniqueFunction<void(Status)> done) : done_(std::move(done)) {}
  void fail(Status why) override { done_(std::move(why)); }

 private:
  UniqueFunction<void(Status)> done_;
};

Node::Node(env::Env& env, NodeOptions options, Consumer& consumer, Transport* transport)
    : env_(env),
      options_(std::move(options)),
      consumer_(consumer),
      transport_(transport),
      snapshots_(options_.snapshots ? options_.snapshots
                                    : std::make_shared<SnapshotFiles>(env.files(), path(kSnapshots))),
      transfer_(transport != nullptr
                    ? std::make_unique<SnapshotTransfer>(env, *transport, options_.snapshot_rate)
                    : nullptr),
      timer_(env.make_timer()),
      late_(env.make_timer()),
      again_(env.make_timer()),
      later_(env),
      disk_(env.make_waiting_workers(1)),
      snapshot_worker_(env.make_background_workers(1)),
      chores_(env.make_background_workers(1)) {}

Node::~Node() {
  ending_ = true;
  end_all(Status(Code::kCancelled, std::string(kStopped)),
          Status(Code::kUnknownOutcome, std::string(kStopped) + "; the change may have been made"));
}

/// This server takes no part any more: whoever waits is told why, and that of a change nothing is known.
void Node::end_all(Status why, const Status& unknown) {
  broken_ = std::move(why);
  fail_waiting([](const Waiting&) { return true; }, unknown);
  cancel_barriers(broken_);
  for (Staged& each : std::exchange(staged_, {})) each.done(unknown);
  for (Staged& each : std::exchange(queued_, {})) each.done(broken_);
  if (handed_over_) std::exchange(handed_over_, nullptr)(unknown);
  if (replacement_) {
    UniqueFunction<void(Status)> done = std::move(replacement_->done);
    replacement_.reset();
    done(broken_);
  }
}

// --- coming back ----------------------------------------------------------------------------------------

Status Node::start() {
  if (Status status = env_.files().make_directory(path(kLog)); !status.ok()) return status;
  Result<HardState> hard = load_hard_state(env_.files(), path(kHardState));
  if (!hard.ok()) return hard.status();
  Result<SnapshotMark> mark = recover_state();
  if (!mark.ok()) return mark.status();
  Result<OpenedLog> opened =
      options_.open_store ? options_.open_store(path(kLog)) : open_file_log(env_.files(), path(kLog));
  if (!opened.ok()) return opened.status();
  if (!opened->notice.empty()) note(Level::kWarn, opened->notice);
  store_ = std::move(opened->store);
  if (Status status = bootstrap(*mark, hard->term); !status.ok()) return status;
  Result<Log> log = recover_log(*mark, *store_);
  if (!log.ok()) {
    return {log.status().code(), log.status().message() + ", in " + path(kLog) +
                                     ". To go on without what came later, move the files there away and "
                                     "start again"};
  }
  if (Status status = impose_members(*log); !status.ok()) return status;
  keep_reserve();
  applied_ = mark->last.index;
  core_ = std::make_unique<Core>(options_.core, *std::move(hard), *std::move(mark), *std::move(log),
                                 env_.random().next(), now());
  if (transport_ != nullptr) {
    transport_->start(options_.core.id,
                      lifetime_.guard([this](Message message) { receive(std::move(message)); }));
  }
  starting_ = settling_ = true;
  if (core_->next_wake() <= now()) core_->wake(now());
  settle();
  starting_ = false;
  return broken_;
}

Result<SnapshotMark> Node::recover_state() {
  if (Status status = snapshots_->open(); !status.ok()) return status;
  std::vector<std::string> damaged;
  Result<std::optional<Snapshot>> snapshot = snapshots_->load(damaged);
  if (!snapshot.ok()) return snapshot.status();
  for (const std::string& what : damaged) note(Level::kError, what);
  if (!*snapshot && damaged.empty()) return SnapshotMark();
  if (!*snapshot) {
    return Status(Code::kDataLoss, damaged.front() +
                                       ", and there is no other. Restore a backup: start with an empty "
                                       "data_dir, then PUT it to /v1/snapshot");
  }
  const SnapshotMeta& meta = (*snapshot)->meta;
  const Time began = now();
  if (Status status = consumer_.restore(meta.index, (*snapshot)->state); !status.ok()) return status;
  stats_.last_restore = now() - began;
  state_bytes_ = (*snapshot)->state.size();
  if (!damaged.empty())
    note(Level::kWarn, "going on with the snapshot at index " + std::to_string(meta.index));
  return mark_of(meta);
}

/// Sees to it that the data say who belongs to the cluster: as their first entry, which is alike on all first
/// servers; or, where they are from a time before there were others, behind the last one.
Status Node::bootstrap(SnapshotMark& mark, std::uint64_t term) {
  const Index first = store_->first_index();
  const bool is_new = first == 0 && mark.last.index == 0 && term == 0;
  if (mark.last.index == 0 && first > 1 && first <= options_.last_index + 1) mark.last.index = first - 1;
  if (options_.bootstrap.empty() || !mark.configuration.servers.empty()) return {};
  bool known = false;
  if (first != 0) {
    const auto look = [&](const Entry& entry) { return !(known |= entry.type == EntryType::kConfiguration); };
    if (Status status = store_->read(first, store_->last_index(), look); !status.ok()) return status;
  }
  // A server without entries that has voted before waits to be taken up by those who asked it.
  if (known || (is_new ? !options_.bootstraps_new : first == 0 || options_.bootstrap.size() > 1)) return {};
  // Behind it comes the first entry of the leader, and then the first command.
  if (is_new && options_.last_index > 1) mark.last.index = options_.last_index - 2;
  const Entry entry{std::max(store_->last_index(), mark.last.index) + 1, std::max<std::uint64_t>(term, 1),
                    EntryType::kConfiguration, encode({options_.bootstrap})};
  return store_->append(std::span(&entry, 1));
}

/// Each survivor writes the entry behind his own last one. Its term is far beyond all that there were, and
/// follows from that entry's: so the most complete log still wins the election, and where two have the
/// entry at the same place and term they have the same before it.
Status Node::impose_members(Log& log) {
  constexpr std::uint64_t kLeap = 1'000'000;
  const Configuration members{options_.recover};
  if (members.servers.empty()) return {};
  if (log.last().index == 0)
    return {Code::kFailedPrecondition,
            "refused to recover a cluster from " + options_.directory + ", where there are no data"};
  Entry entry{log.last().index + 1, log.last().term + kLeap, EntryType::kConfiguration, encode(members)};
  if (const auto readable = decode_configuration(entry.data); !readable.ok()) return readable.status();
  if (Status status = store_->append(std::span(&entry, 1)); !status.ok()) return status;
  log.append(std::move(entry));
  return {};
}

// --- one turn -------------------------------------------------------------------------------------------

/// What comes within one turn of the loop goes out together.
void Node::settle_soon() {
  if (settling_ || !broken_.ok()) return;
  settling_ = true;
  env_.post(lifetime_.guard([this] { settle(); }));
}

void Node::settle() {
  settling_ = false;
  if (!broken_.ok()) return;
  const Time began = now();
  Output output = core_->take();
  if (output.changed) report_role();
  if (output.forsaken)
    return break_down({Code::kDataLoss,
                       "its state was replaced by one that the others have not got. Stop it, move the "
                       "directory " +
                           options_.directory + " away, and start it again: it will get theirs"});
  if (transfer_ && core_->role() != Role::kLeader) transfer_->stop();
  for (Message& message : output.messages) send(std::move(message));
  if (output.write) write_ = std::move(output.write);
  std::move(output.loads.begin(), output.loads.end(), std::back_inserter(loads_));
  if (output.restore) steps_.push_back({std::move(output.restore), {}});
  for (Entry& entry : output.committed) steps_.push_back({std::nullopt, std::move(entry)});
  take_answers(output.reads);
  begin_job();
  const Time applying_since = now();
  apply();
  stats_.applying += now() - applying_since;
  follow_leadership();
  change_next();
  promote_staged();
  finish_transfer();
  replace_now();
  if (output.changed && broken_.ok()) consumer_.changed();
  arm();
  stats_.busy += now() - began;
}

void Node::arm() {
  if (!broken_.ok() || core_->next_wake() == armed_) return;
  armed_ = core_->next_wake();
  if (armed_ == kNever) return timer_->cancel();
  timer_->start(std::max(armed_ - now(), Duration::zero()), [this] {
    armed_ = kNever;
    report_followers();
    core_->wake(now());
    settle_soon();
  });
}

void Node::receive(Message message) {
  if (std::holds_alternative<CommandRequest>(message.body) ||
      std::holds_alternative<CommandReply>(message.body))
    return consumer_.receive(std::move(message));
  if (!broken_.ok()) return;
  std::optional<Message> whole = transfer_->receive(std::move(message), core_->term());
  if (!whole) return;
  core_->receive(now(), *std::move(whole));
  settle_soon();
}

void Node::send(Message message) {
  if (std::holds_alternative<SnapshotRequest>(message.body)) return send_snapshot(std::move(message));
  const Server* to = core_->configuration().find(message.to);
  // Whoever has asked is answered, whether he belongs to the cluster or not.
  const Server outsider{0, to == nullptr ? message.to : std::string(), {}};
  if (transport_ != nullptr) transport_->send(to != nullptr ? *to : outsider, std::move(message));
}

/// Whether a follower is there: no snapshot is read again and again for one that is not.
bool Node::answers(std::string_view id) const {
  const auto& followers = core_->followers();
  return std::any_of(followers.begin(), followers.end(), [&](const Progress& each) {
    return each.id() == id && now() - each.answered < options_.core.election_timeout;
  });
}

/// Loads the latest snapshot once for all followers that ask meanwhile, so that a follower whose transfers
/// fail cannot starve the others. If there is no snapshot, or the worker is busy, the core asks again.
void Node::send_snapshot(Message message) {
  struct Loaded {
    Result<std::optional<Snapshot>> snapshot = std::optional<Snapshot>();
    std::vector<std::string> damaged{};
  };
  const auto lose = [this](const Message& request) {
    core_->receive(now(), *lost_answer(request));
    settle_soon();
  };
  const bool loading = !snapshot_requests_.empty();
  if ((snapshotting_ && !loading) || installing_ || transport_ == nullptr || !answers(message.to))
    return lose(message);
  auto loaded = std::make_shared<Loaded>();
  const auto done = [this, loaded, lose] {
    snapshotting_ = false;
    report_failure("load a snapshot for a follower", loaded->snapshot.status());
    for (const std::string& what : loaded->damaged)
      report_failure("load a snapshot", {Code::kDataLoss, what});
    if (loaded->snapshot.ok() && !*loaded->snapshot) take_snapshot();
    SnapshotRequest body;
    if (loaded->snapshot.ok() && *loaded->snapshot) {
      Snapshot& snapshot = **loaded->snapshot;
      body = {mark_of(snapshot.meta), std::make_shared<const std::string>(std::move(snapshot.state))};
    }
    for (Message& request : std::exchange(snapshot_requests_, {})) {
      const Server* to = core_->configuration().find(request.to);
      if (!body.state || to == nullptr) {
        lose(request);
        continue;
      }
      request.ticket.previous = request.ticket.last = body.mark.last.index;
      request.body = body;
      transfer_->send(*to, std::move(request));
    }
    settle_soon();
  };
  const auto load = [this, loaded] { loaded->snapshot = snapshots_->load(loaded->damaged); };
  if (!loading && !snapshot_worker_->run(load, done).ok()) return lose(message);
  snapshotting_ = true;
  snapshot_requests_.push_back(std::move(message));
}

// --- the disk -------------------------------------------------------------------------------------------

void Node::begin_job() {
  if (job_runs_ || !broken_.ok() || (!write_ && loads_.empty() && drop_until_ == 0)) return;
  if (write_ && write_->snapshot && snapshotting_) return;  // both would write snapshots
  auto job = std::make_shared<Job>();
  job->write = std::exchange(write_, std::nullopt);
  job->loads = std::exchange(loads_, {});
  job->drop_until = std::exchange(drop_until_, 0);
  job_runs_ = true;
  installing_ = job->write && job->write->snapshot;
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
    if (load.from < store_->first_index()) continue;
    if (Status status = store_->read(load.from, store_->last_index(), take); !status.ok()) {
      job.read = std::move(status);
      entries.clear();
    }
  }
  job.first = store_->first_index();
}

Status Node::write(const Write& write) {
  if (write.hard_state) {
    if (Status status = save_hard_state(env_.files(), path(kHardState), *write.hard_state); !status.ok())
      return status;
  }
  if (write.snapshot) {
    const auto state = [&](const StateSink& sink) { return sink(*write.snapshot->state); };
    const auto saved = snapshots_->save(meta_of(write.snapshot->mark), env_.clock().wall(), state, 1);
    if (!saved.ok()) return saved.status();
    if (Status status = store_->drop_until(store_->last_index()); !status.ok()) return status;
  }
  if (write.cut_behind) {
    if (Status status = store_->cut_behind(*write.cut_behind); !status.ok()) return status;
  }
  return write.entries.empty() ? Status() : store_->append(write.entries);
}

/// What a cluster needs to agree on a leader finds space where commands do not.
Status Node::make_room(const Write& write) {
  const bool commands = std::any_of(write.entries.begin(), write.entries.end(),
                                    [](const Entry& entry) { return entry.type == EntryType::kCommand; });
  return commands ? Status(Code::kResourceExhausted, "no room for commands")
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
  report_failure("compact the log", job.compacted);
  report_failure("read log entries for a follower", job.read);
  const bool full = job.result.code() == Code::kResourceExhausted;
  if (job.write && job.result.ok()) core_->written(now());
  if (job.write && full) {
    note(Level::kError, "changes are refused until there is room: " + job.result.message());
    core_->not_written(now());
    const Status refused(Code::kUnavailable,
                         "nothing was changed, since there is no room: " + job.result.message());
    const Position last{core_->term(), core_->last().index};
    fail_waiting([&](const Waiting& each) { return each.term == last.term && each.index > last.index; },
                 refused);
  }
  if (!job.result.ok() && !full) return break_down(job.result);
  if (job.drop_until > 0 && job.first > 1) core_->dropped(job.first - 1);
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

// --- the state ------------------------------------------------------------------------------------------

/// Some at a time, so that heartbeats are answered between.
void Node::apply() {
  Status status;
  std::size_t room = kStepBytes;
  while (status.ok() && !steps_.empty() && room > 0) {
    status = steps_.front().restore ? restore_next() : apply_commands(room);
    if (starting_) room = kStepBytes;
  }
  const bool full = status.code() == Code::kResourceExhausted;
  if (!status.ok() && !full) return break_down(status);
  core_->applied(applied_);
  answer_readers();
  snapshot_if_due();
  watch();
  if (full) {
    later_.run_after(kMemoryPause, [this] { settle_soon(); });
  } else if (!steps_.empty()) {
    settle_soon();
  }
}

Status Node::restore_next() {
  const SnapshotRequest snapshot = *std::move(steps_.front().restore);
  steps_.pop_front();
  const Index last = snapshot.mark.last.index;
  fail_waiting([&](const Waiting& each) { return each.index <= last; },
               {Code::kUnknownOutcome, "another server leads now; the change may have been made"});
  const Time began = now();
  if (Status status = consumer_.restore(last, *snapshot.state); !status.ok())
    return {Code::kDataLoss, status.message()};
  stats_.last_restore = now() - began;
  ++stats_.restores;
  state_bytes_ = snapshot.state->size();
  bytes_since_snapshot_ = bytes_between_snapshots_ = 0;
  applied_ = last;
  return {};
}

/// Gives the consumer all commands that have come together, as far as there is room. What else is in the log
/// is the node's own.
Status Node::apply_commands(std::size_t& room) {
  std::vector<Accepted> commands;
  auto waiting = waiting_.cbegin();
  for (const Step& step : steps_) {
    if (room == 0 || step.restore || step.entry.type != EntryType::kCommand) break;
    room -= std::min(room, step.entry.data.size() + kEntryCost);
    commands.push_back({&step.entry, own(step.entry, waiting)});
  }
  std::span<const Accepted> left = commands;
  Status status;
  if (!commands.empty()) status = consumer_.apply(left);
  std::size_t done = commands.empty() ? 1 : commands.size() - left.size();
  for (; done > 0; --done) {
    const Entry entry = std::move(steps_.front().entry);
    steps_.pop_front();
    finish(entry);
  }
  return status;
}

/// Tells those who wait for an entry that it was applied, or another one in its place.
void Node::finish(const Entry& entry) {
  base::check_invariant(entry.index == applied_ + 1, "Raft entries are applied in order, without gaps");
  bytes_since_snapshot_ += std::max<std::size_t>(entry.data.size(), 1);
  applied_ = entry.index;
  while (!waiting_.empty() && waiting_.front().index <= entry.index) {
    const Waiting ended = std::move(waiting_.front());
    waiting_.pop_front();
    if (ended.term != entry.term) {
      ended.own->fail({Code::kNotLeader, "another server leads now, and nothing was changed"});
    } else if (entry.type != EntryType::kCommand) {
      ended.own->fail({});  // for what is the node's own that is its success
    }
  }
}

/// Who has led before may still wait for entries that others have replaced since.
void Node::wait(Index index, Time due, std::unique_ptr<Proposal> own) {
  auto behind = waiting_.end();
  while (behind != waiting_.begin() && std::prev(behind)->index > index) --behind;
  waiting_.insert(behind, {index, core_->term(), due, std::move(own)});
}

Proposal* Node::own(const Entry& entry, std::deque<Waiting>::const_iterator& from) const {
  while (from != waiting_.end() && from->index < entry.index) ++from;
  for (auto each = from; each != waiting_.end() && each->index == entry.index; ++each)
    if (each->term == entry.term) return each->own.get();
  return nullptr;
}

template <class Which>
void Node::fail_waiting(Which&& which, const Status& why) {
  if (std::none_of(waiting_.begin(), waiting_.end(), which)) return;
  std::deque<Waiting> kept, failed;
  for (Waiting& each : waiting_) (which(each) ? failed : kept).push_back(std::move(each));
  waiting_ = std::move(kept);  // first: who is told may propose again
  for (const Waiting& each : failed) each.own->fail(why);
}

// --- leadership and members -----------------------------------------------------------------------------

void Node::follow_leadership() {
  if (!broken_.ok()) return;
  const bool ready = core_->ready();
  if (leads_ && (!ready || core_->term() != ready_in_)) {
    leads_ = false;
    // What becomes of the entries that are under way shows soon, as a rule.
    const Time soon = now() + 3 * options_.core.election_timeout;
    for (Waiting& each : waiting_) each.due = std::min(each.due, soon);
    consumer_.lead(false);
  }
  if (!ready || leads_) return;
  if (std::exchange(ready_in_, core_->term()) != core_->term()) ready_at_ = core_->commit();
  if (applied_ < ready_at_) return;
  leads_ = true;
  consumer_.lead(true);
}

void Node::watch() {
  if (watching_ || (waiting_.empty() && readers_.empty())) return;
  watching_ = true;
  late_->start(kWatchInterval, [this] { end_late(); });
}

/// Tells those whose time is over.
void Node::end_late() {
  watching_ = false;
  const Time moment = now();
  fail_waiting([&](const Waiting& each) { return each.due <= moment; },
               {Code::kUnknownOutcome, "the change was not accepted in time; it may be yet"});
  for (Reader& reader : readers_) reader.failed |= reader.due <= moment;
  answer_readers();
  watch();
}

/// That ends: the change is accepted, or the leader finds itself without a majority.
bool Node::changes_members() const {
  return core_->role() == Role::kLeader && core_->log().configuration_index() > core_->commit();
}

void Node::change_next() {
  if (changes_members()) return;
  for (Staged& each : std::exchange(queued_, {})) change(each.change, std::move(each.done));
}

/// Gives those a vote who have the log now.
void Node::promote_staged() {
  for (std::size_t i = 0; i < staged_.size();) {
    Staged& each = staged_[i];
    const auto& followers = core_->followers();
    const auto progress = std::find_if(followers.begin(), followers.end(), [&](const Progress& follower) {
      return follower.id() == each.change.id;
    });
    const bool gone = progress == followers.end();
    if (!gone && progress->match() >= each.goal) {
      each.goal = core_->last().index;
      ++each.rounds;
    }
    if (!gone && (each.rounds < kStagingRounds || changes_members())) {
      ++i;
      continue;
    }
    Staged ended = std::move(each);
    staged_.erase(staged_.begin() + static_cast<std::ptrdiff_t>(i));
    if (!gone) {
      change(ended.change, std::move(ended.done));
    } else {
      ended.done({Code::kUnknownOutcome, "another server leads now; " + ended.change.id +
                                             " may belong to the cluster without a vote"});
    }
  }
}

void Node::finish_transfer() {
  if (!handed_over_ || core_->transferring()) return;
  const bool failed = core_->role() == Role::kLeader;
  std::exchange(handed_over_, nullptr)(
      failed ? Status(Code::kUnavailable, "nobody has taken over in time; this server leads on") : Status());
}

// --- snapshots, and the end -----------------------------------------------------------------------------

/// After many changes at once the older snapshot may need more of the log than the state itself takes. With
/// the two snapshots it is to stay below three times the state, though files go only as a whole.
bool Node::log_piles_up() const {
  return bytes_between_snapshots_ + bytes_since_snapshot_ >
         std::max(4 * options_.snapshot_bytes, state_bytes_ - state_bytes_ / 8);
}

/// Whether a restart would spend longer on the log than on the snapshot. Many small entries take far longer
/// than their bytes say.
bool Node::replay_is_long() const {
  const Index entries = applied_ - std::min(applied_, core_->snapshot_index());
  return 2 * bytes_since_snapshot_ + entries * kEntryCost >= state_bytes_;
}

void Node::snapshot_if_due() {
  const std::uint64_t most = std::max(options_.snapshot_bytes, state_bytes_ / 2);
  const std::uint64_t behind = most + most / 4;
  const bool after_burst = bytes_between_snapshots_ > behind && now() < burst_counts_until_;
  snapshots_->hurry(bytes_since_snapshot_ > behind || after_burst);
  const bool due = bytes_since_snapshot_ >= options_.snapshot_bytes && replay_is_long();
  if (due || (bytes_since_snapshot_ > 0 && log_piles_up())) take_snapshot();
}

void Node::take_snapshot() {
  if (snapshotting_ || installing_ || starting_ || !broken_.ok() || now() < no_snapshot_before_) return;
  if (applied_ == 0 || applied_ < core_->log().base().index) return;  // another state is about to come
  struct Taken {
    WriteState write;
    std::uint64_t bytes = 0;
    Result<Index> oldest = Index{0};
  };
  const SnapshotMark mark = core_->log().mark(applied_);
  auto taken = std::make_shared<Taken>(Taken{consumer_.snapshot()});
  if (!taken->write) return;
  no_snapshot_before_ = now() + kSnapshotSpacing;
  later_.run_after(kSnapshotSpacing, [this] { settle_soon(); });
  auto work = [this, taken, mark, wall = env_.clock().wall()] {
    const auto counted = [&](const StateSink& sink) {
      return taken->write([&](std::string_view piece) {
        taken->bytes += piece.size();
        return !ending_ && sink(piece);
      });
    };
    taken->oldest = snapshots_->save(meta_of(mark), wall, counted, SnapshotStore::kKept);
    taken->write = nullptr;
    keep_reserve();
  };
  auto done = [this, taken, mark, covered = bytes_since_snapshot_] {
    snapshotting_ = false;
    if (taken->oldest.ok()) {
      bytes_since_snapshot_ -= std::min(covered, bytes_since_snapshot_);
      bytes_between_snapshots_ = covered;
      burst_counts_until_ = now() + kBurstCounts;
      state_bytes_ = taken->bytes;
      core_->snapshot_saved(mark);
      drop_until_ = *taken->oldest;  // from the older one as well all can be brought back
      // The older one gives way only to one of a later entry. A follower has to wait for the leader's next.
      if (bytes_since_snapshot_ == 0 && log_piles_up() && leads_ && !replacement_)
        (void)core_->propose(now(), EntryType::kNoop, {});
    } else {
      no_snapshot_before_ = now() + kSnapshotPause;
      note(Level::kError, "no snapshot could be written: " + taken->oldest.status().message());
    }
    settle_soon();
  };
  snapshotting_ = snapshot_worker_->run(std::move(work), std::move(done)).ok();
}

void Node::break_down(const Status& why) {
  if (!broken_.ok()) return;
  const std::string message = "this server takes no part any more: " + why.message();
  note(Level::kError,
       message + ". What was confirmed before is safe; see to the disk, then start the server again");
  timer_->cancel();
  end_all(Status(Code::kUnavailable, message),
          Status(Code::kUnknownOutcome, "the change may have been made, but " + message));
  if (std::exchange(leads_, false)) consumer_.lead(false);
  if (options_.on_fatal) options_.on_fatal(broken_);
}

// --- what somebody wants --------------------------------------------------------------------------------

void Node::propose(base::Text data, Duration timeout, std::unique_ptr<Proposal> own) {
  if (!broken_.ok()) return own->fail(broken_);
  if (replacement_)
    return own->fail({Code::kUnavailable, "the state is being replaced by another; nothing was changed"});
  const Time moment = now();
  const Result<Index> index = core_->propose(moment, EntryType::kCommand, std::move(data));
  if (!index.ok()) return own->fail(index.status());
  wait(*index, moment + (timeout > Duration::zero() ? timeout : options_.timeout), std::move(own));
  settle_soon();
}

void Node::change(const Change& change, UniqueFunction<void(Status)> done) {
  if (!broken_.ok()) return done(broken_);
  if (changes_members()) return queued_.push_back({.change = change, .done = std::move(done)});
  Change first = change;
  const bool staged =
      change.kind == Change::Kind::kAddVoter && core_->configuration().find(change.id) == nullptr;
  if (staged) {
    first.kind = Change::Kind::kAddNonVoter;
    done = [this, later = change, done = std::move(done)](Status status) mutable {
      if (!status.ok()) return done(std::move(status));
      staged_.push_back({std::move(later), core_->last().index, 0, std::move(done)});
    };
  }
  const Index last = core_->last().index;
  const Result<Index> index = core_->change(now(), first);
  if (!index.ok() || *index <= last) return done(index.status());
  wait(*index, now() + options_.timeout, std::make_unique<OwnProposal>(std::move(done)));
  settle_soon();
}

void Node::replace(std::string state, Index from, UniqueFunction<void(Status)> done) {
  if (!broken_.ok()) return done(broken_);
  if (replacement_) return done({Code::kFailedPrecondition, "another state is taking its place already"});
  replacement_.emplace(
      Replacement{std::make_shared<const std::string>(std::move(state)), from, std::move(done)});
  settle_soon();
}

/// As soon as nothing else is under way.
void Node::replace_now() {
  if (!replacement_ || !broken_.ok()) return;
  const Result<Index> behind = core_->replace(now(), replacement_->state, replacement_->from);
  if (behind.status().code() == Code::kFailedPrecondition) return;
  UniqueFunction<void(Status)> done = std::move(replacement_->done);
  replacement_.reset();
  if (!behind.ok()) return done(behind.status());
  wait(*behind, now() + options_.timeout, std::make_unique<OwnProposal>(std::move(done)));
  settle_soon();
}

void Node::transfer(std::string_view to, UniqueFunction<void(Status)> done) {
  if (!broken_.ok()) return done(broken_);
  if (Status status = core_->transfer(now(), to); !status.ok()) return done(std::move(status));
  handed_over_ = std::move(done);
  settle_soon();
}

}  // namespace discovery::raft
