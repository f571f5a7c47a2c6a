// What every server does: it answers, votes, follows, stands for election, and keeps the disk busy. What a
// leader does is in core_leader.cc.

#include "lib/cluster/raft/core.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "lib/foundation/base/invariant.h"

namespace discovery::raft {
namespace {

/// How long a full disk is left alone.
constexpr Duration kFullPause = std::chrono::milliseconds(100);
/// Answers that wait for the disk. Who asks more than this gets none.
constexpr std::size_t kMaxWaiting = 65536;
constexpr Duration kShortestSilence = std::chrono::milliseconds(500);
/// A request that follows its echo within this time and a heartbeat counts as just sent.
constexpr Duration kLongestRoundTrip = std::chrono::milliseconds(500);
constexpr Duration kTimeForSurvivors = std::chrono::seconds(15);
constexpr std::size_t kNoLimit = std::size_t{1} << 62;

bool has_majority(const Configuration& members, const std::vector<std::string>& votes) {
  return members.quorum([&](const Server& server) { return std::ranges::count(votes, server.id) > 0; });
}

}  // namespace

Core::Core(CoreOptions options, HardState hard, SnapshotMark snapshot, Log log, std::uint64_t seed, Time now,
           std::optional<StagedLog> staged)
    : options_(std::move(options)),
      stamp_base_(seed / 4 + kNoStamp + 1),
      draw_(seed),
      now_(now),
      hard_(std::move(hard)),
      snapshot_(std::move(snapshot)),
      log_(std::move(log)),
      commit_(snapshot_.last.index),
      given_(commit_),
      applied_(commit_),
      handed_(log_.last().index),
      durable_(handed_),
      read_request_(draw_.next()) {
  if (!staged && log_.last().index <= (hard_.term == 0 ? 1 : 0)) hard_.recovering = true;
  log_.release(applied_, options_.kept_bytes);
  if (staged) {
    stage(std::move(staged->snapshot));
    for (Entry& entry : staged->entries) log_.append(std::move(entry));
    staged_->durable = log_.last().index;
    restages_ = false;
  }
  if (log_.last().term > hard_.term) {
    hard_.term = log_.last().term;
    hard_.voted_for.clear();
  }
  note_staging();
  const Duration timeout = options_.election_timeout;
  // Before it stopped it may have let a leader count on it.
  if (hard_.term > 0) promised_until_ = now_ + timeout;
  election_at_ = is_alone() ? now_ : now_ + timeout + up_to(timeout);
}

// --- what goes out --------------------------------------------------------------------------------------

Output Core::take() {
  if (role_ == Role::kLeader) {
    serve_reads();
    for (Progress& each : followers_) {
      replicate(each);
      if (each.commit < each.read_index) tell_commit(each);
    }
  } else {
    ask_leader();
  }
  begin_write();
  base::check_invariant(given_ <= commit_, "the commit index never falls");
  if (given_ < commit_) {
    output_.committed = stored_log().copy(given_ + 1, commit_, kNoLimit);
    base::check_invariant(output_.committed.size() == commit_ - given_,
                          "committed Raft entries are in memory");
    given_ = commit_;
  }
  return std::exchange(output_, {});
}

void Core::post(Message message, Index needs) {
  message.cluster = claim();
  if (is_safe(needs) && is_promise_safe()) {
    output_.messages.push_back(std::move(message));
  } else if (waiting_.size() < kMaxWaiting) {
    waiting_.push_back({needs, promises_, std::move(message)});
  }
}

template <class Body>
void Core::answer(const Message& request, Body body, Index needs) {
  std::uint64_t term = hard_.term;
  if constexpr (std::is_same_v<Body, VoteReply>) {
    if (body.pre_vote && body.granted) term = request.term;
  }
  post({options_.id, request.from, term, request.ticket, std::move(body)}, needs);
}
template void Core::answer(const Message&, SnapshotReply, Index);  // for core_staging.cc

// --- the disk -------------------------------------------------------------------------------------------

bool Core::has_to_write() const noexcept {
  return !writing_ &&
         (!is_promise_safe() || install_ || cut_ || restages_ || handed_ < stored_log().last().index);
}

/// While one write is under way the next one gathers: that is what makes batches, here and on followers.
void Core::begin_write() {
  if (!has_to_write() || now_ < full_until_) return;
  Write& write = output_.write.emplace();
  write.snapshot = std::exchange(install_, std::nullopt);
  write.cut_behind = std::exchange(cut_, std::nullopt);
  if (!is_promise_safe() || restages_) write.hard_state = hard_;
  write.restages = std::exchange(restages_, false);
  if (write.restages && staged_)
    write.staged = {staged_->snapshot, log_.copy(log_.base().index + 1, log_.last().index, kNoLimit)};
  // All staged entries must be in the log store before the staged log is removed.
  write.entries = stored_log().copy(handed_ + 1, stored_log().last().index,
                                    write.snapshot ? kNoLimit : options_.write_bytes);
  const Index behind = handed_;
  if (!write.entries.empty()) handed_ = write.entries.back().index;
  writing_ = Writing{now_,
                     behind,
                     handed_,
                     promises_,
                     write.cut_behind,
                     write.snapshot,
                     write.restages,
                     write.staged ? log_.last().index : 0};
}

void Core::written(Time now) {
  now_ = std::max(now_, now);
  full_until_ = {};
  const Writing done = *std::exchange(writing_, std::nullopt);
  durable_ = std::max(durable_, done.last);
  if (done.promises > safe_promises_ && !hard_.voted_for.empty() && leader_.empty()) keep_election_open();
  safe_promises_ = done.promises;
  if (done.snapshot) snapshot_ = done.snapshot->mark;
  if (staged_) staged_->durable = std::max(staged_->durable, done.staged_last);
  finish_recovery();
  note_staging();
  std::erase_if(waiting_, [&](Waiting& each) {
    if (!is_safe(each.entries) || each.promises > safe_promises_) return false;
    output_.messages.push_back(std::move(each.message));
    return true;
  });
  if (role_ == Role::kCandidate && is_promise_safe() && votes_.empty()) {
    votes_.push_back(options_.id);
    if (wins_with(votes_)) lead();
  }
  if (role_ == Role::kLeader) advance_commit();
}

void Core::not_written(Time now) {
  now_ = std::max(now_, now);
  if (!disk_full()) full_since_ = now_;
  full_until_ = now_ + kFullPause;
  const Writing failed = *std::exchange(writing_, std::nullopt);
  restages_ |= failed.restages;
  if (!install_) {  // else all that was to be written is out of date
    install_ = failed.snapshot;
    if (failed.cut) cut_ = std::min(cut_.value_or(*failed.cut), *failed.cut);
    handed_ = std::min(handed_, failed.behind);
  }
  if (role_ != Role::kLeader || !followers_.empty()) return;
  if (staged_ && staged_->durable == 0 && log_.base().term == hard_.term) discard_staged();
  cut_behind(std::max({durable(), commit_, term_start_}));
}

void Core::applied(Index index) {
  base::check_invariant(index <= given_, "only committed Raft entries are applied");
  applied_ = std::max(applied_, index);
  freshness_.applied(applied_);
  stored_log().release(std::min(applied_, durable_), options_.kept_bytes);
}

/// What was not safe yet behind an index never will be.
void Core::forsake(Index behind) {
  durable_ = std::min(durable_, behind);
  if (writing_) writing_->last = std::min(writing_->last, behind);
}

void Core::refuse_waiting(Index behind) {
  for (Waiting& each : waiting_) {
    if (each.entries <= behind) continue;
    each.entries = 0;
    if (auto* reply = std::get_if<AppendReply>(&each.message.body))
      reply->outcome = AppendReply::Outcome::kRefused;
    if (auto* reply = std::get_if<SnapshotReply>(&each.message.body))
      reply->outcome = AppendReply::Outcome::kRefused;
  }
}

void Core::cut_behind(Index index) {
  if (index >= log_.last().index) return;
  base::check_invariant(index >= commit_ && index >= log_.base().index,
                        "committed Raft entries are never truncated");
  base::check_invariant(followers_.empty(), "a leader never truncates entries that it may have sent");
  if (log_.configuration_index() > index) output_.changed = true;
  log_.cut_behind(index);
  refuse_waiting(index);
  if (staged_) return restage(index);
  forsake(index);
  if (handed_ <= index) return;
  cut_ = std::min(cut_.value_or(index), index);
  handed_ = index;
}

void Core::append_entry(Entry entry) {
  const Position last = log_.last();
  base::check_invariant(entry.index == last.index + 1 && entry.term <= hard_.term,
                        "Raft entries are appended in order, and none is of a future term");
  log_.append(std::move(entry));
  if (staged_) restage(last.index);
}

// --- what comes in --------------------------------------------------------------------------------------

void Core::receive(Time now, Message message) {
  now_ = std::max(now_, now);
  if (message.term > kMaxNumber || message.from.empty()) return;
  std::visit([&](auto& body) { handle(message, body); }, message.body);
}

void Core::wake(Time now) {
  now_ = std::max(now_, now);
  if (role_ != Role::kLeader) {
    if (now_ >= election_at_) campaign();
    return;
  }
  if (now_ >= heartbeat_at_) tend();
  if (role_ != Role::kLeader || now_ < commit_at_) return;
  commit_at_ = kNever;
  for (Progress& each : followers_) tell_commit(each);
}

Time Core::next_wake() const noexcept {
  const Time next = role_ == Role::kLeader ? std::min(heartbeat_at_, commit_at_) : election_at_;
  return has_to_write() ? std::min(next, full_until_) : next;
}

void Core::handle(Message& message, AppendRequest& request) {
  AppendReply reply{AppendReply::Outcome::kRefused, log_.last().index, staged_ || applied_ < restored_,
                    stamp()};
  if (!is_sound(message, request)) return answer(message, reply);
  follow(message.term, message.from);
  hear_leader(message, request.heartbeat());
  leader_is_older_ = request.echo == 0;
  const auto any_position = [&](const auto& holds) {
    return holds(request.previous) ||
           std::any_of(request.entries.begin(), request.entries.end(), [&](const Entry& entry) {
             return holds({entry.term, entry.index});
           });
  };
  if (any_position([&](const Position& entry) { return contradicts(entry); })) {
    output_.forsaken = true;
    return answer(message, reply);
  }
  note_freshness(request);
  if (staged_ && any_position([&](const Position& entry) { return excludes_staged(entry); })) {
    discard_staged();
    reply.last = log_.last().index;
  }
  if (!has(request.previous)) {
    // Entries of later terms than the leader's one there are unlike the leader's, all of them. A probe at the
    // staged snapshot decides whether the leader has it.
    reply.outcome = AppendReply::Outcome::kMismatch;
    reply.last = std::max(staged_ ? log_.base().index : commit_,
                          log_.last_up_to(request.previous.index - 1, request.previous.term));
    return answer(message, reply);
  }
  // The leader waits for a slow state machine. Only committed entries count, because the others cannot be
  // applied until more arrive.
  const std::uint64_t backlog = stored_log().bytes_behind(applied_) - stored_log().bytes_behind(commit_);
  if (!request.entries.empty() && backlog > options_.max_unapplied_bytes) return answer(message, reply);
  Index common = request.previous.index;
  for (Entry& entry : request.entries) {
    common = entry.index;
    if (has({entry.term, entry.index})) continue;
    cut_behind(entry.index - 1);
    if (entry.type == EntryType::kConfiguration) output_.changed = true;
    append_entry(std::move(entry));
  }
  // Behind `common` there may be entries of a former leader: of them nothing is said here.
  commit_up_to(std::min(request.commit, common));
  // A leader's commit index covers all earlier terms only once it lies in its own.
  if (hard_.recovering && recovered_at_ == 0 && commit_ >= request.commit && !staged_ &&
      log_.term(request.commit) == message.term)
    recovered_at_ = request.commit;
  finish_recovery();
  reply.outcome = AppendReply::Outcome::kAccepted;
  answer(message, reply, common);
}

/// Whether it comes from a leader of this term or a later one, and may be true.
bool Core::is_sound(const Message& message, const AppendRequest& request) const {
  if (message.term < hard_.term || (message.term == hard_.term && role_ == Role::kLeader)) return false;
  Position last = request.previous;
  if (last.index > kMaxNumber || last.term > message.term) return false;
  return std::all_of(request.entries.begin(), request.entries.end(), [&](const Entry& entry) {
    const Position before = std::exchange(last, {entry.term, entry.index});
    return last.index == before.index + 1 && last.term >= before.term && last.term <= message.term &&
           Log::readable(entry);
  });
}

/// Replies wait until the end of the recovery is on disk, so that a leader never depends on a server that
/// would abstain after a restart.
void Core::finish_recovery() {
  if (!hard_.recovering || recovered_at_ == 0 || durable_ < recovered_at_) return;
  hard_.recovering = hard_.repairing = false;
  promise(hard_.term, hard_.voted_for.empty() ? leader_ : hard_.voted_for);  // it may have voted in this term
  for (Waiting& each : waiting_) each.promises = promises_;
}

void Core::commit_up_to(Index index) {
  if (index <= commit_ || (staged_ && index < log_.base().index)) return;
  base::check_invariant(index <= log_.last().index, "the commit index never passes the end of the Raft log");
  const bool changing = !is_settled();
  if (staged_) install_staged();
  commit_ = index;
  if (role_ != Role::kLeader) return;
  if (log_.identity().index <= commit_) adopt_cluster(log_.identity().id);
  commit_at_ = std::min(commit_at_, now_ + options_.commit_delay);
  if (changing && is_settled()) finish_change();
}

// --- following ------------------------------------------------------------------------------------------

/// Another term, or a vote in this one. Whatever is said from now on waits until the disk has it.
void Core::promise(std::uint64_t term, std::string vote) {
  base::check_invariant(term >= hard_.term, "the Raft term never falls");
  base::check_invariant(term > hard_.term || hard_.voted_for.empty() || hard_.voted_for == vote,
                        "a server votes once in a term");
  hard_.recovering = hard_.recovering && vote.empty();
  hard_.term = term;
  hard_.voted_for = std::move(vote);
  ++promises_;
  output_.changed = true;
}

/// Takes up a term that is not older, and its leader, if one is known.
void Core::follow(std::uint64_t term, const std::string& leader) {
  const bool new_term = term > hard_.term;
  if (new_term) promise(term, {});
  if (!new_term && role_ == Role::kFollower && leader_ == leader) return;
  if (role_ == Role::kLeader) stop_leading();
  if (role_ != Role::kFollower) election_at_ = now_ + patience() + up_to(patience());
  role_ = Role::kFollower;
  leader_ = leader;
  pace_ = heartbeat_ = {};
  leader_commit_ = 0;
  leader_is_older_ = false;
  votes_.clear();
  pre_votes_.clear();
  own_reads_.insert(own_reads_.begin(), asked_reads_.begin(), asked_reads_.end());
  asked_reads_.clear();
  output_.changed = true;
}

/// Steps down, and lets the others campaign first.
void Core::step_back() {
  follow(hard_.term, {});
  election_at_ += 3 * options_.election_timeout;
}

void Core::hear_leader(const Message& message, bool heartbeat) {
  if (message.cluster.committed) adopt_cluster(message.cluster.id);
  // For leaders that send no echo: after a pause or a partition, the first messages have waited in a socket.
  // A gap may be a further pause, in which nothing was read, so it counts for at most one heartbeat.
  if (const Duration gap = now_ - contact_; gap > std::max(kShortestSilence, 3 * pace_)) {
    backlog_left_ = 2 * heartbeat_interval();
  } else {
    backlog_left_ -= std::min({gap, heartbeat_interval(), backlog_left_});
  }
  if (heartbeat) {
    const Duration interval = now_ - heartbeat_;
    if (pace_ > Duration::zero()) {
      pace_ = (3 * pace_ + std::min(interval, 2 * pace_)) / 4;
    } else if (heartbeat_ > Time{}) {
      pace_ = interval;
    }
    heartbeat_ = now_;
  }
  contact_ = now_;
  promised_until_ = now_ + patience();
  promised_to_ = message.from;
  election_at_ = promised_until_ + up_to(patience());
  if (applied_ < restored_) election_at_ += 2 * patience();  // as the leader it could not serve yet
}

/// A heartbeat without an index vouches for the last announced commit index, unless the leader is waiting for
/// this server's disk before it sends more.
void Core::note_freshness(const AppendRequest& request) {
  const Index announced = std::max(request.commit, request.current);
  leader_commit_ = std::max(leader_commit_, announced);
  if (announced == 0 && (leader_commit_ == 0 || disk_full() || disk_hangs())) return;
  // The echo bounds how long the request has waited. Without one, only the gaps in hear_leader() suggest it.
  if (request.echo == 0) {
    if (backlog_left_ == Duration::zero()) freshness_.observe(now_, leader_commit_);
  } else if (request.echo >= stamp_base_ && request.echo <= stamp()) {
    const Time stamped(static_cast<Time::rep>(request.echo - stamp_base_));
    freshness_.observe(std::min(now_, stamped + heartbeat_interval() + kLongestRoundTrip), leader_commit_);
  }
}

bool Core::disk_hangs() const noexcept {
  return writing_ && now_ - writing_->began > options_.election_timeout;
}

/// Members with other settings, as other people's servers have them, send heartbeats five to ten times in
/// their own timeout. A follower that is in more of a hurry would be a nuisance.
Duration Core::patience() const noexcept {
  const Duration timeout = options_.election_timeout;
  return std::clamp(7 * pace_, timeout, 10 * timeout);
}

Duration Core::up_to(Duration limit) { return limit / 1024 * draw_.below(1024); }

// --- elections ------------------------------------------------------------------------------------------

/// A server whose disk hangs could not even vote for itself. One that has lost its vote may still be the only
/// one that knows of it: then it must lead until that is committed.
bool Core::may_lead() const {
  const bool full = disk_full() && !is_alone();
  return electable_ && !outranked() && !disk_hangs() && !full && !abstains(log_.last()) &&
         log_.may_vote(options_.id, commit_);
}

/// Nobody leads, as it seems: asks whether others would vote for it, which does not disturb them.
/// A candidate stays one meanwhile, because storing a vote can take longer than a timeout, and a new election
/// would need the same writes again.
void Core::campaign() {
  const bool stores_own_vote = role_ == Role::kCandidate && !is_promise_safe() && !disk_full();
  if (role_ != Role::kCandidate || !(stores_own_vote || may_lead())) follow(hard_.term, {});
  const Duration half = options_.election_timeout / 2;
  election_at_ = now_ + half + up_to(half);
  if (hard_.repairing) output_.changed |= !std::exchange(abstained_, true);
  if (stores_own_vote || !may_lead()) return;
  if (is_alone()) return stand(false);
  if (role_ == Role::kCandidate) {
    // The earlier requests may have timed out, and so has a transfer by now.
    ask_for_votes({});
  } else {
    role_ = Role::kPreCandidate;
    output_.changed = true;
  }
  pre_votes_ = {options_.id};
  ask_for_votes({.pre_vote = true});
}

/// A vote has just been stored. Its candidate gets one timeout to collect it.
void Core::keep_election_open() {
  election_open_until_ = now_ + options_.election_timeout;
  if (election_at_ < election_open_until_)
    election_at_ = election_open_until_ + up_to(options_.election_timeout);
}

void Core::stand(bool transfer) {
  follow(hard_.term, {});
  promise(hard_.term + 1, options_.id);
  role_ = Role::kCandidate;
  votes_.clear();  // its own counts once it is on the disk
  const Duration timeout = options_.election_timeout;
  election_at_ = now_ + timeout + up_to(timeout);
  ask_for_votes({.transfer = transfer});
}

/// Consul recovers without a term leap, so it would rank any log with one above its own.
void Core::ask_for_votes(VoteRequest request) {
  const std::uint64_t term = hard_.term + (request.pre_vote ? 1 : 0);
  const std::vector<std::string>& granted = request.pre_vote ? pre_votes_ : votes_;
  for (const Server& server : configuration().servers) {
    if (!server.votes() || server.id == options_.id || std::ranges::count(granted, server.id) > 0) continue;
    request.last = request.pre_vote || leapt_.contains(server.id) ? log_.last() : log_.last_before_recovery();
    post({options_.id, server.id, term, {.sent = now_}, request}, 0);
  }
}

void Core::note_survivor(const std::string& id, const Position& last) {
  const Position own = log_.last_before_recovery();
  if (own == log_.last() || !configuration().votes(id)) return;
  if (last.term > own.term + kRecoveryTermLeap / 2) leapt_.insert(id);
  if (last > log_.last()) unanimous_until_ = now_ + kTimeForSurvivors;  // it should lead while it runs
  if (last > own && !leapt_.contains(id)) output_.changed |= !std::exchange(outranked_, true);
}

/// A majority of survivors need not have every committed entry. Only a majority of the previous voters has,
/// and it still gives the others time to object, because the directories may be copies of different ages.
bool Core::awaits_all_survivors(const std::vector<std::string>& votes) {
  if (log_.last_before_recovery() == log_.last() || votes.size() >= configuration().voters()) return false;
  if (!unanimous_until_) unanimous_until_ = now_ + kTimeForSurvivors;
  const Configuration previous = log_.mark(log_.last_before_recovery().index).configuration;
  return now_ < *unanimous_until_ || !has_majority(previous, votes);
}

bool Core::wins_with(const std::vector<std::string>& votes) {
  return has_majority(configuration(), votes) && !awaits_all_survivors(votes);
}

void Core::handle(Message& message, VoteRequest& request) {
  note_survivor(message.from, request.last);
  VoteReply reply{.pre_vote = request.pre_vote};
  const Configuration& members = configuration();
  // This server may have missed the change that made the candidate a voter.
  const bool outdated =
      members.servers.empty() ||
      (hard_.cluster != 0 && message.cluster.id == hard_.cluster && request.last > log_.last());
  if (!outdated && members.find(message.from) == nullptr) return answer(message, reply);
  if (has_promised(message.from) && !request.transfer) return answer(message, reply);
  if (message.term < hard_.term) return answer(message, reply);
  if (abstains(request.last)) {
    output_.changed |= !std::exchange(abstained_, true);
    return answer(message, reply);
  }
  if (!request.pre_vote && message.term > hard_.term) follow(message.term, {});
  const bool is_election_open = !is_promise_safe() || now_ < election_open_until_;
  reply.granted = (outdated || members.votes(message.from)) && is_complete(request.last) &&
                  (request.pre_vote ? !is_election_open : may_vote_for(message.from));
  if (reply.granted && !request.pre_vote && hard_.voted_for != message.from) {
    promise(hard_.term, message.from);
    election_at_ = now_ + patience() + up_to(patience());
  }
  answer(message, reply);
}

void Core::handle(Message& message, VoteReply& reply) {
  if (claim().conflicts_with(message.cluster)) return;
  if (message.cluster.id != 0 && message.cluster.id == hard_.cluster)
    note_survivor(message.from, log_.last());
  const std::uint64_t asked = hard_.term + (reply.pre_vote ? 1 : 0);
  if (message.term > asked) return follow(message.term, {});
  const bool has_asked =
      reply.pre_vote ? role_ != Role::kLeader && !pre_votes_.empty() : role_ == Role::kCandidate;
  std::vector<std::string>& votes = reply.pre_vote ? pre_votes_ : votes_;
  if (!reply.granted || message.term != asked || !has_asked || std::ranges::count(votes, message.from) > 0)
    return;
  votes.push_back(message.from);
  if (wins_with(votes)) reply.pre_vote ? stand(false) : lead();
}

/// The leader has given up its lease only for the term of this request. Consul and releases before 0.4 send
/// no term.
void Core::handle(Message& message, TimeoutNow& /*request*/) {
  if (message.term != (leader_is_older_ ? 0 : hard_.term)) return;
  if (role_ == Role::kFollower && message.from == leader_ && may_lead()) stand(true);
}

// --- reads of a follower --------------------------------------------------------------------------------

/// One request at a time, for all reads that have gathered meanwhile.
void Core::ask_leader() {
  if (leader_.empty()) {
    for (const std::uint64_t id : std::exchange(own_reads_, {})) output_.reads.push_back({id, 0});
  } else if (asked_reads_.empty() && !own_reads_.empty()) {
    asked_reads_.swap(own_reads_);
    post({options_.id, leader_, hard_.term, {.sent = now_}, ReadRequest{++read_request_}}, 0);
  }
}

void Core::handle(Message& /*message*/, ReadReply& reply) {
  if (reply.id != read_request_) return;
  for (const std::uint64_t id : std::exchange(asked_reads_, {})) output_.reads.push_back({id, reply.index});
}

}  // namespace discovery::raft
