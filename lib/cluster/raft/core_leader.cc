// What a leader does: it gives the log to others, finds out what is committed, answers reads, changes the
// membership, and hands leadership over.

#include <algorithm>
#include <utility>

#include "lib/cluster/raft/core.h"
#include "lib/cluster/raft/progress.h"

namespace discovery::raft {

// --- coming and going -----------------------------------------------------------------------------------

void Core::lead() {
  role_ = Role::kLeader;
  leader_ = options_.id;
  led_since_ = now_;
  heartbeat_at_ = now_ + heartbeat_interval();
  has_lease_ = true;
  round_ = 0;
  output_.changed = true;
  append(EntryType::kNoop, founding_identity());  // with it all that was there before becomes committed
  meet_members();
  // Each founder writes the first entry by itself, so log matching does not show that they are equal.
  if (log_.configuration_index() == 1 && !followers_.empty() && options_.new_cluster_id != 0)
    append(EntryType::kConfiguration, encode(configuration()));
  term_start_ = log_.last().index;
  send_heartbeats();
  for (const std::uint64_t id : std::exchange(own_reads_, {})) read(now_, id);
}

void Core::stop_leading() {
  // An election is no contact by itself: the votes may have waited in a socket during a pause.
  contact_ = std::max(last_majority(), ready() ? led_since_ : contact_);
  if (ready()) freshness_.observe(contact_, commit_);
  for (const Read& each : std::exchange(reads_, {})) answer_read(each, 0);
  followers_.clear();
  transfer_.reset();
  heartbeat_at_ = commit_at_ = kNever;
}

/// What is to be done ten times in an election timeout.
void Core::tend() {
  const Duration timeout = options_.election_timeout;
  heartbeat_at_ = now_ + heartbeat_interval();
  if (now_ - std::max(last_majority(), led_since_) >= timeout) return follow(hard_.term, {});
  if (yield_for_disk()) return;
  propose_identity();
  if (transfer_ && now_ >= transfer_->deadline) {
    transfer_.reset();
    output_.changed = true;
  }
  for (Progress& each : followers_) {
    each.paused = false;
    // A follower forgets the commit index in a restart, which an idle leader may not notice.
    if (each.state() == Progress::State::kReplicate && now_ >= each.commit_expires) each.commit = 0;
    tell_commit(each);  // who was told while he did not hear
    if (transfer_ && transfer_->to == each.id()) ask_to_stand(each);
  }
  send_heartbeats();
}

/// A leader whose disk hangs or is full transfers leadership, and steps down if that fails; then the result
/// is true. While the others form no quorum that stores new entries, no successor could commit either, and
/// this one can still answer reads. That excuses a stall only for a while: they may be waiting for this disk.
bool Core::yield_for_disk() {
  constexpr int kMaxSharedTimeouts = 9;
  const Duration timeout = options_.election_timeout;
  const Index stored_by_others = configuration().quorum([&](const Server& server) {
    const Progress* known = follower(server.id);
    return known != nullptr ? known->match() : Index{0};
  });
  if (writing_ && stored_by_others >= writing_->awaited) {
    writing_->awaited = std::min(log_.last().index, stored_by_others + 1);
    writing_->awaited_since = now_;
  } else if (writing_ && now_ - writing_->awaited_since >= timeout / 2) {
    writing_->shared_until = std::min(now_, writing_->began + kMaxSharedTimeouts * timeout);
  }
  const Time stalled_since = writing_ ? std::max(writing_->began, writing_->shared_until) : now_;
  const bool hangs = now_ - stalled_since >= timeout && configuration().voters() > 1;
  const bool outrun = disk_full() && stored_by_others > durable();
  if (!hangs && !outrun) return false;
  if (hangs) output_.disk_fault = {Code::kUnavailable, "the disk has stalled for an election timeout"};
  if (now_ - (hangs ? stalled_since : full_since_) >= 3 * timeout) {
    follow(hard_.term, {});
    return true;
  }
  if (!transfer_) (void)transfer(now_);
  return false;
}

Duration Core::heartbeat_interval() const noexcept {
  const Duration interval = options_.election_timeout / 10;
  return options_.heartbeat > Duration::zero() ? std::min(interval, options_.heartbeat) : interval;
}

void Core::send_heartbeats() {
  for (const Progress& each : followers_) send_heartbeat(each);
}

/// It asks nothing of the follower's log, so it is answered at once, whatever the disks do.
void Core::send_heartbeat(const Progress& to) {
  post({options_.id,
        to.id(),
        hard_.term,
        {.sent = now_, .round = round_},
        AppendRequest{.current = std::max(commit_, term_start_), .echo = to.stamp}},
       0);
}

/// When the latest request was sent that a majority has answered.
Time Core::last_majority() const {
  return configuration().quorum([&](const Server& server) {
    if (server.id == options_.id) return now_;
    const Progress* known = follower(server.id);
    return known != nullptr ? known->answered : Time{};
  });
}

/// Those who have answered promised not to vote for anybody else for their election timeout, by their clocks.
/// The tenth that is missing is what clocks may differ.
Time Core::lease_until() const {
  if (!ready() || !has_lease_) return {};
  if (!configuration().votes(options_.id)) return {};  // a sole voter leads at once when it restarts
  Time heard = last_majority();
  // Consul and releases before 0.4 obey a TimeoutNow that is delayed from an earlier term, and voters ignore
  // the lease in the election that follows. So every server that could win must be known to be newer.
  for (const Progress& each : followers_) {
    // A majority knows that it has no vote, and makes no exception for a candidate without the cluster ID.
    if (is_settled() && !configuration().votes(each.id())) continue;
    if (each.answered != Time{} && each.stamp == kNoStamp) return {};
    // A silent server may have been downgraded, which takes longer than a lease.
    if (each.offered() >= commit_) heard = std::min(heard, each.answered);
  }
  const Duration promised = options_.shortest_timeout > Duration::zero()
                                ? std::min(options_.shortest_timeout, options_.election_timeout)
                                : options_.election_timeout;
  return heard >= led_since_ ? heard + promised / 10 * 9 : Time{};
}

// --- replication ----------------------------------------------------------------------------------------

Progress* Core::follower(std::string_view id) {
  return const_cast<Progress*>(std::as_const(*this).follower(id));
}

const Progress* Core::follower(std::string_view id) const {
  const auto found = std::find_if(followers_.begin(), followers_.end(),
                                  [&](const Progress& each) { return each.id() == id; });
  return found == followers_.end() ? nullptr : &*found;
}

/// Whoever is new gets the last entry first: his answer says what he has.
void Core::meet_members() {
  for (const Server& server : configuration().servers) {
    if (server.id != options_.id && follower(server.id) == nullptr)
      followers_.emplace_back(server.id, log_.last().index);
  }
}

Index Core::append(EntryType type, base::Text data, base::Text extensions) {
  append_entry({log_.last().index + 1, hard_.term, type, std::move(data), std::move(extensions)});
  return log_.last().index;
}

void Core::replicate(Progress& to) {
  while (to.next() <= log_.last().index &&
         to.wants(log_.bytes_behind(to.next() - 1), options_.batch_bytes, options_.window_bytes)) {
    if (to.next() <= log_.base().index) {  // what he needs is gone
      const SnapshotMark& mark = staged_ ? staged_->snapshot.mark : snapshot_;
      const Index last = mark.last.index;
      if (staged_ ? !is_safe(last) : last < log_.base().index) return;  // it is not on the disk yet
      to.sent_snapshot(last);
      return post({options_.id, to.id(), hard_.term, {last, last, now_, round_}, SnapshotRequest{mark}}, 0);
    }
    const bool probe = to.state() == Progress::State::kProbe;
    const std::size_t bytes = probe ? 1 : options_.batch_bytes;
    std::vector<Entry> entries = log_.copy(to.next(), log_.last().index, bytes);
    if (entries.empty()) {
      to.loading = true;
      output_.loads.push_back({to.id(), to.next(), bytes});
      return;
    }
    send_entries(to, std::move(entries));
  }
}

void Core::send_entries(Progress& to, std::vector<Entry> entries) {
  const Index before = entries.front().index - 1;
  const Index last = entries.back().index;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += entry.data.size() + Log::kEntryOverhead;
  to.sent(last, bytes);
  to.commit = std::min(commit_, last);
  to.commit_expires = now_ + options_.election_timeout;
  post({options_.id,
        to.id(),
        hard_.term,
        {before, last, now_, round_},
        AppendRequest{{log_.term(before).value_or(0), before}, commit_, std::move(entries), 0, to.stamp}},
       0);
}

void Core::loaded(Time now, std::string_view to, std::vector<Entry> entries) {
  now_ = std::max(now_, now);
  Progress* reader = follower(to);
  if (reader == nullptr || !reader->loading) return;
  reader->loading = false;
  if (entries.empty()) {  // gone meanwhile, or the disk cannot read it: looks again after a while
    reader->paused = true;
  } else if (entries.front().index == reader->next() && reader->next() > log_.base().index &&
             log_.term(entries.back().index) == entries.back().term) {
    send_entries(*reader, std::move(entries));
  }
}

/// Tells a follower what is committed of that which he has, where no entries will.
void Core::tell_commit(Progress& to) {
  const Position match{log_.term(to.match()).value_or(0), to.match()};
  if (to.paused || match.term == 0 || std::min(commit_, match.index) <= to.commit) return;
  to.commit = std::min(commit_, match.index);
  to.commit_expires = now_ + options_.election_timeout;
  post({options_.id,
        to.id(),
        hard_.term,
        {match.index, match.index, now_, round_},
        AppendRequest{match, commit_, {}, 0, to.stamp}},
       0);
}

void Core::handle(Message& message, AppendReply& reply) {
  Progress* from = follower(message.from);  // null if it does not lead
  const bool heartbeat = message.ticket.last == 0;
  if (reply.outcome == AppendReply::Outcome::kLost || claim().conflicts_with(message.cluster)) {
    if (from != nullptr && !heartbeat) from->lost();
    return;
  }
  if (message.term > hard_.term) return follow(message.term, {});
  if (from == nullptr || message.term < hard_.term) return;
  if (reply.outcome == AppendReply::Outcome::kRefused) return from->lost();
  if (message.ticket.sent >= from->answered) from->stamp = std::max(reply.stamp, kNoStamp);
  from->answered = std::max(from->answered, message.ticket.sent);
  from->round = std::max(from->round, message.ticket.round);
  if (message.ticket.sent >= from->restoring_since) from->restoring = reply.restoring;
  from->unidentified = message.cluster.id == 0;
  if (message.cluster.committed && claim().id == 0 && configuration().votes(message.from))
    adopt_cluster(message.cluster.id);
  if (heartbeat) return;
  if (reply.outcome == AppendReply::Outcome::kMismatch)
    return from->mismatched(message.ticket.previous, reply.last);
  from->accepted(message.ticket.last);
  if (from->commit < std::min(commit_, from->match()))
    commit_at_ = std::min(commit_at_, now_ + options_.commit_delay);
  if (transfer_ && transfer_->to == from->id()) ask_to_stand(*from);
  advance_commit();  // which may part with him
}

void Core::handle(Message& message, SnapshotReply& reply) {
  if (Progress* from = follower(message.from);
      from != nullptr && reply.outcome == AppendReply::Outcome::kAccepted) {
    from->restoring = true;
    from->restoring_since = now_;
  }
  AppendReply same{reply.outcome, message.ticket.last, true};
  handle(message, same);
}

/// Counts who has what on his disk, the leader too: its own is no more than one of them.
void Core::advance_commit() {
  const Index common = configuration().quorum([&](const Server& server) {
    if (server.id == options_.id) return durable();
    const Progress* known = follower(server.id);
    return known != nullptr ? known->match() : Index{0};
  });
  if (counts(common)) commit_up_to(common);
}

// --- what somebody wants --------------------------------------------------------------------------------

Status Core::may_append() const {
  if (role_ != Role::kLeader)
    return {Code::kNotLeader, leader_.empty() ? "there is no leader" : "the leader is " + leader_};
  // One that is alone lets the next change find out whether there is room again.
  if (disk_full() && !followers_.empty())
    return {Code::kUnavailable, "the leader's disk is full; nothing was changed"};
  if (transfer_) return {Code::kUnavailable, "a leadership transfer is in progress; nothing was changed"};
  if (staged_) return restore_in_progress();
  return {};
}

Result<Index> Core::propose(Time now, EntryType type, base::Text data, base::Text extensions) {
  now_ = std::max(now_, now);
  if (Status status = may_append(); !status.ok()) return status;
  if (!has_room(data.size()))
    return Status(Code::kResourceExhausted, "too many writes are in progress; nothing was changed");
  return append(type, std::move(data), std::move(extensions));
}

Result<Index> Core::change(Time now, const Change& change) {
  now_ = std::max(now_, now);
  if (Status status = may_append(); !status.ok()) return status;
  // Else a change of a former leader could be replaced by another one that has no majority in common with it.
  if (!ready())
    return Status(Code::kUnavailable, "the leader has not yet committed an entry in its term; retry");
  if (!is_settled()) return Status(Code::kFailedPrecondition, "another membership change is in progress");
  const Result<Configuration> next = changed(configuration(), change);
  if (!next.ok()) return next.status();
  if (*next == configuration()) return log_.configuration_index();
  for (Progress& each : followers_) {
    const Server *before = configuration().find(each.id()), *after = next->find(each.id());
    if (before != nullptr && after != nullptr && before->address != after->address) each.lost();
  }
  append(EntryType::kConfiguration, encode(*next));
  meet_members();
  output_.changed = true;
  return log_.last().index;
}

/// Ranks the successors of a leader.
std::pair<bool, Index> Core::fitness(const Progress& follower) const {
  return {!follower.restoring && now_ - follower.answered < options_.election_timeout, follower.match()};
}

/// The new configuration is there to stay: who is not in it hears of that, and of nothing more.
void Core::finish_change() {
  for (Progress& each : followers_) tell_commit(each);
  std::erase_if(followers_, [&](const Progress& each) { return configuration().find(each.id()) == nullptr; });
  if (configuration().votes(options_.id)) return;
  const auto successor =
      std::max_element(followers_.begin(), followers_.end(), [&](const Progress& a, const Progress& b) {
        const auto worth = [&](const Progress& each) {
          return std::pair(configuration().votes(each.id()), fitness(each));
        };
        return worth(a) < worth(b);
      });
  const std::string id = successor == followers_.end() ? std::string() : successor->id();
  follow(hard_.term, {});
  if (!id.empty()) post({options_.id, id, hard_.term, {}, TimeoutNow{}}, 0);
}

Status Core::transfer(Time now, std::string_view to) {
  now_ = std::max(now_, now);
  if (Status status = may_append(); role_ != Role::kLeader) return status;
  if (transfer_) return {Code::kFailedPrecondition, "a leadership transfer is already in progress"};
  const Progress* best = nullptr;
  for (const Progress& each : followers_) {
    if (!configuration().votes(each.id()) || (!to.empty() && each.id() != to)) continue;
    if (best == nullptr || fitness(each) > fitness(*best)) best = &each;
  }
  if (best == nullptr && !to.empty())
    return {Code::kNotFound, "no other voter has the ID " + std::string(to)};
  if (best == nullptr)
    return {Code::kFailedPrecondition, "there is no other voter to transfer leadership to"};
  transfer_ = {best->id(), now_ + options_.election_timeout};
  ask_to_stand(*best);
  return {};
}

/// Once he has everything. He may do so at any time then: from here on this leader can count on no lease.
void Core::ask_to_stand(const Progress& successor) {
  if (successor.match() < log_.last().index) return;
  has_lease_ = false;
  post({options_.id, successor.id(), hard_.term, {}, TimeoutNow{}}, 0);
}

// --- reads ----------------------------------------------------------------------------------------------

void Core::read(Time now, std::uint64_t id) {
  now_ = std::max(now_, now);
  const bool leads = role_ == Role::kLeader;
  if ((leads ? reads_.size() : own_reads_.size()) >= kMaxReads) {
    output_.reads.push_back({id, 0});
  } else if (leads) {
    reads_.push_back({id, round_ + 1, std::max(commit_, term_start_), {}, {}});
  } else {
    own_reads_.push_back(id);
  }
}

void Core::handle(Message& message, ReadRequest& request) {
  const Read read{request.id, round_ + 1, std::max(commit_, term_start_), message.from, message.ticket};
  if (role_ != Role::kLeader || reads_.size() >= kMaxReads) return answer_read(read, 0);
  // The sender was in this term after its reads began, and this server still is. If the two are a quorum, no
  // later leader had been elected by then.
  const bool confirmed = message.term == hard_.term && configuration().quorum([&](const Server& server) {
    return server.id == options_.id || server.id == message.from;
  });
  if (confirmed) return answer_read(read, read.index);
  reads_.push_back(read);
}

/// A read is answered once a majority has answered heartbeats that were sent after it came. There is one such
/// round at a time, for all reads that came before it left. It goes to those who have confirmed the previous
/// one, which under load is the fastest quorum. If one of them fails, the periodic heartbeats end the round.
void Core::serve_reads() {
  if (reads_.empty()) return;
  const std::uint64_t confirmed = configuration().quorum([&](const Server& server) {
    if (server.id == options_.id) return kMaxNumber;
    const Progress* known = follower(server.id);
    return known != nullptr ? known->round : 0;
  });
  for (; !reads_.empty() && reads_.front().round <= confirmed; reads_.pop_front())
    answer_read(reads_.front(), reads_.front().index);
  if (reads_.empty() || reads_.back().round == round_ || confirmed < round_) return;
  const std::uint64_t previous = round_++;
  for (const Progress& each : followers_) {
    if (each.round == previous) send_heartbeat(each);
  }
}

void Core::answer_read(const Read& read, Index index) {
  if (read.from.empty()) {
    output_.reads.push_back({read.id, index});
  } else {
    post({options_.id, read.from, hard_.term, read.ticket, ReadReply{read.id, index}}, 0);
    // He waits for the entry; that it is committed he may not know yet.
    if (Progress* reader = follower(read.from); reader != nullptr)
      reader->read_index = std::max(reader->read_index, index);
  }
}

}  // namespace discovery::raft
