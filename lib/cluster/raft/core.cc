// What every server does: it answers, votes, follows, stands for election, and keeps the disk busy. What a
// leader does is in core_leader.cc.

#include "lib/cluster/raft/core.h"

#include <algorithm>
#include <type_traits>
#include <utility>

namespace discovery::raft {
namespace {

/// How long a full disk is left alone.
constexpr Duration kFullPause = std::chrono::milliseconds(100);
/// Answers that wait for the disk. Who asks more than this gets none.
constexpr std::size_t kMaxWaiting = 65536;
constexpr std::size_t kNoLimit = std::size_t{1} << 62;

}  // namespace

Core::Core(CoreOptions options, HardState hard, SnapshotMark snapshot, Log log, std::uint64_t seed, Time now)
    : options_(std::move(options)),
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
  if (log_.last().term > hard_.term) hard_ = {log_.last().term, {}};
  log_.release(applied_, options_.kept_bytes);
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
  if (given_ < commit_) {
    output_.committed = log_.copy(given_ + 1, commit_, kNoLimit);
    given_ = commit_;
  }
  return std::exchange(output_, {});
}

void Core::post(Message message, Index needs) {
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

// --- the disk -------------------------------------------------------------------------------------------

bool Core::has_to_write() const noexcept {
  return !writing_ && (!is_promise_safe() || install_ || cut_ || handed_ < log_.last().index);
}

/// While one write is under way the next one gathers: that is what makes batches, here and on followers.
void Core::begin_write() {
  if (!has_to_write() || now_ < full_until_) return;
  Write& write = output_.write.emplace();
  write.snapshot = std::exchange(install_, std::nullopt);
  write.cut_behind = std::exchange(cut_, std::nullopt);
  if (!is_promise_safe()) write.hard_state = hard_;
  write.entries = log_.copy(handed_ + 1, log_.last().index, options_.write_bytes);
  const Index behind = handed_;
  if (!write.entries.empty()) handed_ = write.entries.back().index;
  writing_ = Writing{now_, behind, handed_, promises_, write.cut_behind, write.snapshot};
}

void Core::written(Time now) {
  now_ = std::max(now_, now);
  full_until_ = {};
  const Writing done = *std::exchange(writing_, std::nullopt);
  durable_ = std::max(durable_, done.last);
  safe_promises_ = done.promises;
  if (done.snapshot) snapshot_ = done.snapshot->mark;
  std::erase_if(waiting_, [&](Waiting& each) {
    if (!is_safe(each.entries) || each.promises > safe_promises_) return false;
    output_.messages.push_back(std::move(each.message));
    return true;
  });
  if (role_ == Role::kCandidate && is_promise_safe() && votes_.empty()) {
    votes_.push_back(options_.id);
    count_votes();
  }
  if (role_ == Role::kLeader) advance_commit();
}

void Core::not_written(Time now) {
  now_ = std::max(now_, now);
  full_until_ = now_ + kFullPause;
  const Writing failed = *std::exchange(writing_, std::nullopt);
  if (!install_) {  // else all that was to be written is out of date
    install_ = failed.snapshot;
    if (failed.cut) cut_ = std::min(cut_.value_or(*failed.cut), *failed.cut);
    handed_ = std::min(handed_, failed.behind);
  }
  if (role_ == Role::kLeader && followers_.empty()) cut_behind(std::max({durable_, commit_, term_start_}));
}

void Core::applied(Index index) {
  applied_ = std::max(applied_, index);
  log_.release(std::min(applied_, durable_), options_.kept_bytes);
}

/// What was not safe yet behind an index never will be: whoever waits for it hears so.
void Core::forsake(Index behind) {
  durable_ = std::min(durable_, behind);
  if (writing_) writing_->last = std::min(writing_->last, behind);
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
  if (log_.configuration_index() > index) output_.changed = true;
  log_.cut_behind(index);
  forsake(index);
  if (handed_ <= index) return;
  cut_ = std::min(cut_.value_or(index), index);
  handed_ = index;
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
  AppendReply reply{AppendReply::Outcome::kRefused, log_.last().index};
  if (!is_sound(message, request)) return answer(message, reply);
  follow(message.term, message.from);
  hear_leader(message, request.heartbeat());
  const bool parted = contradicts(request.previous) ||
                      std::any_of(request.entries.begin(), request.entries.end(), [&](const Entry& entry) {
                        return contradicts({entry.term, entry.index});
                      });
  if (parted) {
    output_.forsaken = true;
    return answer(message, reply);
  }
  if (!has(request.previous)) {
    // Entries of later terms than the leader's one there are unlike the leader's, all of them.
    reply.outcome = AppendReply::Outcome::kMismatch;
    reply.last = std::max(commit_, log_.last_up_to(request.previous.index - 1, request.previous.term));
    return answer(message, reply);
  }
  // This server is slower than the others: the leader waits for a while.
  if (!request.entries.empty() && log_.bytes_behind(applied_) > options_.max_unapplied_bytes)
    return answer(message, reply);
  Index common = request.previous.index;
  for (Entry& entry : request.entries) {
    common = entry.index;
    if (has({entry.term, entry.index})) continue;
    cut_behind(entry.index - 1);
    if (entry.type == EntryType::kConfiguration) output_.changed = true;
    log_.append(std::move(entry));
  }
  // Behind `common` there may be entries of a former leader: of them nothing is said here.
  commit_up_to(std::min(request.commit, common));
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

void Core::handle(Message& message, SnapshotRequest& request) {
  const Position last = request.mark.last;
  if (!is_sound(message, {.previous = last}))
    return answer(message, SnapshotReply{AppendReply::Outcome::kRefused});
  follow(message.term, message.from);
  hear_leader(message, false);
  if (has(last)) {
    commit_up_to(last.index);
    return answer(message, SnapshotReply{}, last.index);
  }
  forsake(commit_);
  log_ = Log(request.mark);
  commit_ = given_ = handed_ = last.index;
  cut_.reset();
  output_.restore = request;
  output_.changed = true;
  install_ = std::move(request);
  answer(message, SnapshotReply{}, last.index);
}

void Core::commit_up_to(Index index) {
  if (index <= commit_) return;
  const bool changing = !is_settled();
  commit_ = index;
  if (role_ != Role::kLeader) return;
  commit_at_ = std::min(commit_at_, now_ + options_.commit_delay);
  if (changing && is_settled()) finish_change();
}

// --- following ------------------------------------------------------------------------------------------

/// Another term, or a vote in this one. Whatever is said from now on waits until the disk has it.
void Core::promise(std::uint64_t term, std::string vote) {
  hard_ = {term, std::move(vote)};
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
  votes_.clear();
  own_reads_.insert(own_reads_.begin(), asked_reads_.begin(), asked_reads_.end());
  asked_reads_.clear();
  output_.changed = true;
}

void Core::hear_leader(const Message& message, bool heartbeat) {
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
  const bool stuck = writing_ && now_ - writing_->began > options_.election_timeout;
  return electable_ && !stuck && log_.may_vote(options_.id, commit_);
}

/// Nobody leads, as it seems: asks whether others would vote for it, which does not disturb them.
void Core::campaign() {
  follow(hard_.term, {});
  const Duration half = options_.election_timeout / 2;
  election_at_ = now_ + half + up_to(half);
  if (!may_lead()) return;
  if (is_alone()) return stand(false);
  role_ = Role::kPreCandidate;
  votes_ = {options_.id};
  output_.changed = true;
  ask_for_votes({.last = log_.last(), .pre_vote = true});
}

void Core::stand(bool transfer) {
  follow(hard_.term, {});
  promise(hard_.term + 1, options_.id);
  role_ = Role::kCandidate;
  votes_.clear();  // its own counts once it is on the disk
  const Duration timeout = options_.election_timeout;
  election_at_ = now_ + timeout + up_to(timeout);
  ask_for_votes({.last = log_.last(), .transfer = transfer});
}

void Core::ask_for_votes(VoteRequest request) {
  const std::uint64_t term = hard_.term + (request.pre_vote ? 1 : 0);
  for (const Server& server : configuration().servers) {
    if (server.votes() && server.id != options_.id)
      post({options_.id, server.id, term, {.sent = now_}, request}, 0);
  }
}

void Core::count_votes() {
  const bool won = configuration().quorum([&](const Server& server) {
    return std::find(votes_.begin(), votes_.end(), server.id) != votes_.end();
  });
  if (!won) return;
  if (role_ == Role::kPreCandidate) return stand(false);
  lead();
}

void Core::handle(Message& message, VoteRequest& request) {
  VoteReply reply{.pre_vote = request.pre_vote};
  const Configuration& members = configuration();
  const bool new_here = members.servers.empty();  // and so it knows nobody
  if (!new_here && members.find(message.from) == nullptr) return answer(message, reply);
  if (has_promised(message.from) && !request.transfer) return answer(message, reply);
  if (message.term < hard_.term) return answer(message, reply);
  if (!request.pre_vote && message.term > hard_.term) follow(message.term, {});
  reply.granted = (new_here || members.votes(message.from)) && is_complete(request.last) &&
                  (request.pre_vote || may_vote_for(message.from));
  if (reply.granted && !request.pre_vote) {
    if (hard_.voted_for != message.from) promise(hard_.term, message.from);
    election_at_ = now_ + patience() + up_to(patience());
  }
  answer(message, reply);
}

void Core::handle(Message& message, VoteReply& reply) {
  const std::uint64_t asked = hard_.term + (reply.pre_vote ? 1 : 0);
  if (message.term > asked) return follow(message.term, {});
  const Role asker = reply.pre_vote ? Role::kPreCandidate : Role::kCandidate;
  if (!reply.granted || message.term != asked || role_ != asker) return;
  if (std::find(votes_.begin(), votes_.end(), message.from) != votes_.end()) return;
  votes_.push_back(message.from);
  count_votes();
}

void Core::handle(Message& message, TimeoutNow& /*request*/) {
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
