#include "lib/agent/agentless/judge.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

#include "lib/agent/agentless/policy.h"

namespace discovery::agentless {
namespace {

using health::Health;

Health health_of(std::string_view status) {
  if (status == model::kPassing) return Health::kPassing;
  return status == model::kWarning ? Health::kWarning : Health::kCritical;
}

/// The first result of a new check counts at once. After an election, it must not.
std::optional<Health> measured_health(const model::HealthCheck& record) {
  if (record.index.modify == record.index.create && record.status == model::kCritical) return std::nullopt;
  if (is_unchecked(record)) return std::nullopt;
  return health_of(record.status);
}

}  // namespace

Judge::Judge(const model::CheckSpec& spec, const model::HealthCheck& record, Duration known_since)
    : tally_(spec, measured_health(record)), known_since_(known_since) {}

std::optional<Verdict> Judge::take(const model::CheckObservation& result, const std::string& server,
                                   const Context& context) {
  const Duration began = context.now - result.age;
  const Health health = health_of(result.status);
  const bool is_current = result.waited <= kMaxWait && began >= known_since_ && !is_overruled(health, began);
  const bool improves = health < health_of(context.record.status);
  if (result.confirms) requested_at_.erase(server);

  if (!improves && health != Health::kPassing) {
    // An outdated warning would win the vote as the better result.
    if (health == Health::kWarning && !is_current) return probe_again(result.key, context);
    if (is_interrupted(result, server, context)) {
      repeats_probe_ = true;
      context.round.note_lost_probe(context.roster.absent_until(server));
      return probe_again(result.key, context);
    }
    if (result.waited <= kMaxWait && may_vote(result, server, context)) {
      const bool abstains = result.status == kRefusedStatus && server != context.roster.leader();
      const bool is_restricted = result.status == kRefusedStatus || result.is_partial;
      add_vote({server, {result.status, result.output, is_restricted}, began, abstains});
    }
    return count_votes(result.key, context);
  }

  const bool predates_vote = !votes_.empty() && began < suspected_at_;
  if (improves && (!is_current || predates_vote || result.waited > kMaxImprovementWait))
    return probe_again(result.key, context);
  if (!is_current) return count_votes(result.key, context);
  if (result.confirms && health == Health::kPassing && !votes_.empty() && !predates_vote)
    context.roster.note_false_alarm(votes_.front().server, context.now);
  std::optional<Verdict> verdict = accept({result.status, result.output}, began, began, context);
  if (!votes_.empty()) request_probe(result.key, context);
  return verdict;
}

std::nullopt_t Judge::probe_again(const std::string& key, const Context& context) {
  awaits_result_ = true;
  request_probe(key, context);
  return std::nullopt;
}

bool Judge::is_overruled(Health health, Duration began) const {
  for (std::size_t other = 0; other < accepted_at_.size(); ++other) {
    if (other != static_cast<std::size_t>(health) && began < accepted_at_[other]) return true;
  }
  return false;
}

bool Judge::is_overruled(const Vote& vote) const {
  return is_overruled(health_of(vote.verdict.status), vote.began);
}

/// Whether the server's own absence may have caused a failure that would open a vote.
bool Judge::is_interrupted(const model::CheckObservation& result, const std::string& server,
                           const Context& context) const {
  return result.status == model::kCritical && context.record.status != model::kCritical && votes_.empty() &&
         (!result.confirms || repeats_probe_) &&
         context.now - result.age < context.roster.absent_until(server);
}

bool Judge::may_vote(const model::CheckObservation& result, const std::string& server,
                     const Context& context) const {
  const Duration began = context.now - result.age;
  const bool is_replacement = known_since_ > context.roster.began();
  if (is_replacement && began < known_since_) return false;
  // An overruled failure still opens a vote, in which it does not count. Otherwise, if its server's probes
  // time out, the confirmation of each would suppress that of the next.
  if (is_overruled(health_of(result.status), began) && (result.confirms || !votes_.empty())) return false;
  // A requested probe may take longer than a term, or than its server stays in contact.
  if (result.confirms) return (awaits_result_ || !votes_.empty()) && began >= known_since_;
  if (result.status == model::kCritical && began < context.roster.absent_until(server)) return false;
  // Failures from the outage before this term must not confirm each other.
  return votes_.empty() || began >= context.roster.began();
}

void Judge::add_vote(Vote vote) {
  if (votes_.empty())
    suspected_at_ = std::max(vote.began, accepted_at_[static_cast<std::size_t>(Health::kPassing)]);
  const auto earlier = std::ranges::find(votes_, vote.server, &Vote::server);
  if (earlier == votes_.end()) return votes_.push_back(std::move(vote));
  if (earlier->began <= vote.began && is_overruled(std::exchange(*earlier, std::move(vote)))) reopen_vote();
}

/// After votes have been removed or replaced.
void Judge::reopen_vote() {
  if (!votes_.empty()) suspected_at_ = std::ranges::min_element(votes_, {}, &Vote::began)->began;
}

/// The better result of two servers counts. While the allowed networks restrict them, further servers are
/// asked. If all others abstain, one result is enough.
std::optional<Verdict> Judge::count_votes(const std::string& key, const Context& context) {
  if (votes_.empty()) return std::nullopt;
  const auto overruled = [this](const Vote& vote) { return is_overruled(vote); };
  const auto results =
      std::ranges::count_if(votes_, [&](const Vote& vote) { return !vote.abstains && !overruled(vote); });
  const auto unrestricted = std::ranges::count_if(
      votes_, [&](const Vote& vote) { return !vote.verdict.is_restricted && !overruled(vote); });
  if (unrestricted < 2 && request_probe(key, context)) return std::nullopt;
  if (std::erase_if(votes_, overruled) > 0) {
    reopen_vote();
    if (results < 2) return probe_again(key, context);  // now its server may be asked
  }
  if (results == 0 || (votes_.size() < 2 && !context.decides_alone)) return std::nullopt;
  const auto rank = [](const Vote& vote) {  // an inherited vote has no output
    return std::tuple(vote.abstains, health_of(vote.verdict.status), vote.verdict.output.empty(),
                      vote.verdict.status == kRefusedStatus);
  };
  Verdict verdict = std::ranges::min_element(votes_, {}, rank)->verdict;
  verdict.is_restricted = unrestricted < (context.decides_alone ? 1 : 2);
  return accept(std::move(verdict), suspected_at_, std::ranges::max_element(votes_, {}, &Vote::began)->began,
                context);
}

bool Judge::request_probe(const std::string& key, const Context& context) {
  std::set<std::string> answered;
  for (const Vote& vote : votes_) answered.insert(vote.server);
  // A server runs one requested probe at a time, so avoid those that are busy with an earlier vote.
  std::set<std::string> avoided = answered;
  for (const auto& [server, time] : requested_at_) {
    if (time < suspected_at_) avoided.insert(server);
  }
  const auto ask_other_than = [&](std::set<std::string>& servers) {
    const std::string asked = context.roster.request_confirmation(key, context.record, servers);
    if (asked.empty()) return false;
    requested_at_.try_emplace(asked, context.now);
    servers.insert(asked);
    return true;
  };
  // Servers usually have the same restrictions, and asking them in turn would take a timeout for each.
  const auto restricted =
      std::ranges::count_if(votes_, [](const Vote& vote) { return vote.verdict.is_restricted; });
  if (restricted < 2 && ask_other_than(avoided)) return true;
  bool has_asked = false;
  while (ask_other_than(answered)) has_asked = true;  // one whose answer was lost only seems busy
  return has_asked;
}

std::optional<Verdict> Judge::accept(Verdict verdict, Duration first_began, Duration last_began,
                                     const Context& context) {
  const Health health = health_of(verdict.status);
  Duration& accepted_at = accepted_at_.at(static_cast<std::size_t>(health));
  accepted_at = std::max(accepted_at, last_began);
  awaits_result_ = repeats_probe_ = false;
  std::erase_if(votes_, [&](const Vote& vote) { return vote.began <= last_began; });
  reopen_vote();
  // Not before this term, or the rerun after an election would count too.
  const std::optional<Health> status = tally_.count(health, std::max(first_began, context.roster.began()));
  if (!status) return std::nullopt;
  verdict.status = health::to_string(*status);
  return verdict;
}

bool Judge::is_pending(const model::HealthCheck& record) const {
  return awaits_result_ || tally_.is_pending() || (!votes_.empty() && record.status != model::kCritical);
}

void Judge::save(PendingCheck& check, const model::HealthCheck& record, Duration now) const {
  check.modified = record.index.modify;
  check.known_for = now - std::max(known_since_, std::ranges::max(accepted_at_));
  tally_.save(check, now);
  // A refusal counts only while its server leads.
  const auto vote = std::ranges::find_if(votes_, [this](const Vote& each) {
    return each.verdict.status != kRefusedStatus && !is_overruled(each);
  });
  if (vote == votes_.end()) return;
  check.server = vote->server;
  check.status = vote->verdict.status;
  check.is_restricted = vote->verdict.is_restricted;
  check.suspected_for = now - suspected_at_;
}

void Judge::resume(const PendingCheck& check, const model::HealthCheck& record, Duration saved_at) {
  if (check.modified != record.index.modify) return;
  known_since_ = saved_at - check.known_for;
  awaits_result_ = true;
  tally_.resume(check, saved_at);
  if (!check.server.empty())
    add_vote({check.server, {check.status, {}, check.is_restricted}, saved_at - check.suspected_for, false});
}

}  // namespace discovery::agentless
