#include "lib/cluster/gossip/serf.h"

#include <algorithm>
#include <utility>

namespace discovery::gossip {
namespace {

constexpr char kTagMark = '\xFF';
constexpr char kCoordinateVersion = 1;
constexpr auto kIntentTimeout = std::chrono::minutes(5);
/// A member that is still alive this long after a leave intent is not leaving: the intent was about an
/// earlier run of it, and it has not heard of it.
constexpr auto kLeavingTimeout = std::chrono::minutes(1);
/// By it the queue knows that this member leaves.
constexpr std::string_view kLeaveKey = "leave";

}  // namespace

base::Labels Member::tags() const { return decode_tags(meta); }

std::string encode_tags(const base::Labels& tags) {
  std::string out(1, kTagMark);
  codec::append_msgpack(out, tags);
  return out;
}

base::Labels decode_tags(std::string_view meta) {
  base::Labels tags;
  if (!meta.starts_with(kTagMark)) {
    tags.set("role", meta);
    return tags;
  }
  std::vector<std::pair<std::string_view, std::string_view>> pairs;
  decode(meta.substr(1), pairs);
  for (const auto& [name, value] : pairs) tags.set(name, value);
  return tags;
}

Serf::Serf(SerfOptions options, std::uint64_t seed, Time now)
    : options_([&options] {
        options.swim.meta = encode_tags(options.tags);
        return std::move(options);
      }()),
      now_(now),
      swim_(options_.swim, seed, now),
      tags_(options_.tags),
      place_(seed + 1),
      reap_at_(now + options_.reap_interval),
      reconnect_at_(now + options_.reconnect_interval) {
  clock_.witness(options_.clock);
  events_seen_.witness(options_.event_clock);
  events_seen_.ignore_before(options_.event_clock + 1);
  query_clock_.witness(options_.query_clock);
  first_query_ = options_.query_clock + 1;
  take(NodeJoined{*swim_.find(options_.swim.name)});
  tell_place();
}

// --- what SWIM reports --------------------------------------------------------------------------------

void Serf::receive(Time now, const Address& from, std::string_view packet) {
  now_ = now;
  swim_.receive(now, from, packet);
  settle();
}

Time Serf::next_wake() const {
  Time next = std::min({swim_.next_wake(), reap_at_, reconnect_at_, leave_step_at_});
  for (const auto& [ltime, query] : queries_) next = std::min(next, query.deadline);
  return next;
}

void Serf::wake(Time now) {
  now_ = now;
  if (swim_.next_wake() <= now) swim_.wake(now);
  if (reap_at_ <= now) reap(false);
  if (reconnect_at_ <= now) reconnect();
  finish_queries();
  settle();
}

/// Events may bring further ones about.
void Serf::settle() {
  auto& reported = swim_.output().events;
  while (!reported.empty()) {
    for (const SwimEvent& event : std::exchange(reported, {}))
      std::visit([this](const auto& what) { take(what); }, event);
  }
  advance_leave();
}

void Serf::take(const NodeJoined& event) {
  const Node& node = event.node;
  const auto [place, is_new] = members_.try_emplace(node.name);
  Member& member = place->second;
  member.name = node.name;
  member.meta = node.meta;
  member.address = node.address;
  member.versions = node.versions;
  member.status = Member::Status::kAlive;
  if (const auto intent = intents_.find(node.name); is_new && intent != intents_.end()) {
    member.status_ltime = intent->second.ltime;
    if (intent->second.leave) set_leaving(member);
  }
  tell(MemberEvent::Kind::kJoin, member);
}

void Serf::set_leaving(Member& member) {
  member.status = Member::Status::kLeaving;
  member.gone_at = now_;
}

void Serf::cancel_leaving(Member& member) {
  member.status = Member::Status::kAlive;
  tell(MemberEvent::Kind::kUpdate, member);
}

void Serf::set_gone(Member& member, Member::Status status) {
  member.status = status;
  member.gone_at = now_;
  tell(status == Member::Status::kLeft ? MemberEvent::Kind::kLeave : MemberEvent::Kind::kFailed, member);
}

/// Who says itself that it is gone has left, even if its intent never counted: a state that overtakes the
/// intent brings its time as that of a join. HashiCorp's Serf takes such a member for failed.
void Serf::take(const NodeGone& event) {
  const auto known = members_.find(event.node.name);
  if (known == members_.end()) return;
  Member& member = known->second;
  if (member.status != Member::Status::kAlive && member.status != Member::Status::kLeaving) return;
  const bool left = member.status == Member::Status::kLeaving || event.node.state == Node::State::kLeft;
  set_gone(member, left ? Member::Status::kLeft : Member::Status::kFailed);
}

void Serf::take(const NodeUpdated& event) {
  const auto member = members_.find(event.node.name);
  if (member == members_.end()) return;
  member->second.meta = event.node.meta;
  member->second.address = event.node.address;
  member->second.versions = event.node.versions;
  tell(MemberEvent::Kind::kUpdate, member->second);
}

void Serf::take(const NameConflict& event) {
  const bool resolve = event.node.name == options_.swim.name && options_.resolve_conflicts &&
                       std::none_of(queries_.begin(), queries_.end(), [](const auto& query) {
                         return query.second.purpose == Running::Purpose::kConflict;
                       });
  events_.emplace_back(event);
  if (!resolve) return;
  const auto number = query(now_, "_serf_conflict", options_.swim.name, {});
  if (number.ok()) queries_[*number].purpose = Running::Purpose::kConflict;
}

void Serf::take(const Acked& event) {
  CoordinateRecord theirs;
  if (!event.payload.starts_with(kCoordinateVersion)) return;
  if (!decode(std::string_view(event.payload).substr(1), theirs)) return;
  const model::Coordinate place{.vec = std::move(theirs.vec),
                                .error = theirs.error,
                                .adjustment = theirs.adjustment,
                                .height = theirs.height};
  if (!place_.update(event.node, place, event.rtt)) return;
  if (options_.remember_places && members_.contains(event.node)) places_[event.node] = place;
  tell_place();
}

const model::Coordinate* Serf::place_of(std::string_view name) const {
  if (name == options_.swim.name) return &place_.coordinate();
  const auto known = places_.find(name);
  return known == places_.end() ? nullptr : &known->second;
}

/// Whoever probes this member learns where it is.
void Serf::tell_place() {
  const model::Coordinate& own = place_.coordinate();
  const CoordinateRecord record{
      .adjustment = own.adjustment, .error = own.error, .height = own.height, .vec = own.vec};
  swim_.set_ack_payload(encode(kCoordinateVersion, record));
}

/// What everybody is to hear goes on as it came.
void Serf::take(const UserMessage& event) {
  const std::string_view message = event.bytes;
  if (message.empty()) return;
  const auto pass_on = [&](Queue queue) {
    std::string copy(1, static_cast<char>(MessageType::kUser));
    swim_.broadcast(queue, copy.append(message));
  };
  const auto read = [&](auto record, auto act) { return decode(message.substr(1), record) && act(record); };
  const auto act = [this](const auto& intent) { return take_intent(intent); };
  switch (static_cast<SerfType>(message.front())) {
    case SerfType::kLeave:
      if (read(LeaveIntent(), act)) pass_on(Queue::kIntents);
      return;
    case SerfType::kJoin:
      if (read(JoinIntent(), act)) pass_on(Queue::kIntents);
      return;
    case SerfType::kUserEvent:
      if (read(UserEventMessage(), [this](const auto& what) { return take_event(what); }))
        pass_on(Queue::kEvents);
      return;
    case SerfType::kQuery:
      if (read(QueryMessage(), [this](const auto& query) { return take_query(query); }))
        pass_on(Queue::kQueries);
      return;
    case SerfType::kQueryResponse:
      read(QueryResponse(), [this](const auto& response) { return take_response(response), true; });
      return;
    case SerfType::kRelay:
      return relay(message.substr(1));
    default:
      return;
  }
}

// --- intents ------------------------------------------------------------------------------------------

bool Serf::remember_intent(std::string_view node, bool leave, std::uint64_t ltime) {
  const auto known = intents_.find(node);
  if (known != intents_.end() && ltime <= known->second.ltime) return false;
  if (known == intents_.end() && intents_.size() >= kMaxIntents) return false;
  if (node.size() > SwimOptions::kMaxName) return false;
  intents_[node] = {.leave = leave, .ltime = ltime, .at = now_};
  return true;
}

/// Both tell whether the intent was news.
bool Serf::take_intent(const JoinIntent& intent) {
  if (!clock_.witness(intent.ltime)) return false;
  const auto known = members_.find(intent.node);
  if (known == members_.end()) return remember_intent(intent.node, false, intent.ltime);
  Member& member = known->second;
  if (intent.ltime <= member.status_ltime) return false;
  member.status_ltime = intent.ltime;
  if (member.status == Member::Status::kLeaving) cancel_leaving(member);
  return true;
}

bool Serf::take_intent(const LeaveIntent& intent) {
  if (!clock_.witness(intent.ltime)) return false;
  const auto known = members_.find(intent.node);
  if (known == members_.end()) return remember_intent(intent.node, true, intent.ltime);
  Member& member = known->second;
  if (intent.ltime <= member.status_ltime) return false;
  if (intent.node == options_.swim.name && leaving_ == Leaving::kNo) {
    joined(now_);  // of a former life, or of somebody who thought it dead
    return false;
  }
  member.status_ltime = intent.ltime;
  if (member.status == Member::Status::kFailed) set_gone(member, Member::Status::kLeft);
  if (member.status == Member::Status::kAlive) set_leaving(member);
  if (!intent.prune) return true;
  if (member.status == Member::Status::kLeaving) {
    prunes_[member.name] = now_ + options_.broadcast_timeout + options_.leave_propagate_delay;
  } else {
    forget(base::Text(member.name));
  }
  return true;
}

void Serf::forget(const base::Text& name) {
  const auto member = members_.find(name);
  if (member == members_.end() || name == options_.swim.name) return;  // whatever others say
  tell(MemberEvent::Kind::kReap, member->second);
  members_.erase(member);
  place_.forget(name);
  places_.erase(name);
}

void Serf::join(const Address& at, base::Text node, bool ignore_old_events) {
  ignore_old_events_ = ignore_old_events;
  swim_.join(at, std::move(node));
}

void Serf::joined(Time now) {
  now_ = now;
  const JoinIntent intent{.ltime = clock_.time(), .node = options_.swim.name};
  take_intent(intent);
  swim_.broadcast(Queue::kIntents, encode_user(SerfType::kJoin, intent));
}

void Serf::force_leave(Time now, std::string_view node, bool prune) {
  now_ = now;
  const LeaveIntent intent{.ltime = clock_.tick(), .node = node, .prune = prune};
  const std::string message = encode_user(SerfType::kLeave, intent);  // `node` may go with the member
  take_intent(intent);
  swim_.broadcast(Queue::kIntents, message);
}

void Serf::leave(Time now) {
  if (leaving_ != Leaving::kNo) return;
  now_ = now;
  leaving_ = Leaving::kIntent;
  leave_step_at_ = now + options_.broadcast_timeout;
  const LeaveIntent intent{.ltime = clock_.tick(), .node = options_.swim.name};
  take_intent(intent);
  swim_.broadcast(Queue::kIntents, encode_user(SerfType::kLeave, intent), kLeaveKey);
  settle();
}

/// First all hear that it is going to leave, so that then nobody thinks that it has failed.
void Serf::advance_leave() {
  const bool late = leave_step_at_ <= now_;
  if (leaving_ == Leaving::kIntent && (late || !swim_.pending(Queue::kIntents, kLeaveKey))) {
    leaving_ = Leaving::kMembership;
    leave_step_at_ = now_ + options_.broadcast_timeout;
    swim_.leave(now_);
    return settle();
  }
  if (leaving_ == Leaving::kMembership && (late || !swim_.pending(Queue::kMembership, options_.swim.name))) {
    leaving_ = Leaving::kPropagating;
    leave_step_at_ = now_ + (swim_.has_company() ? options_.leave_propagate_delay : Duration::zero());
  } else if (leaving_ == Leaving::kPropagating && late) {
    leaving_ = Leaving::kDone;
    leave_step_at_ = kNever;
    events_.emplace_back(HasLeft());
  }
}

Status Serf::set_tags(Time now, const base::Labels& tags) {
  const std::string meta = encode_tags(tags);
  if (meta.size() > SwimOptions::kMaxMeta) {
    return invalid_argument("Encoded length of tags exceeds limit of " +
                            std::to_string(SwimOptions::kMaxMeta) + " bytes");
  }
  now_ = now;
  tags_ = tags;
  swim_.set_meta(now, meta);
  settle();
  return {};
}

// --- states -------------------------------------------------------------------------------------------

std::string Serf::local_state(bool join) const {
  SerfState state{
      .event_ltime = events_seen_.time(), .ltime = clock_.time(), .query_ltime = query_clock_.time()};
  events_seen_.each_remembered([&](std::uint64_t ltime, const auto& contents) {
    EventsAt& at = state.events.emplace_back();
    at.ltime = ltime;
    for (const auto& content : contents) at.events.push_back({content.name, content.payload});
  });
  for (const auto& [name, member] : members_) {
    state.status_ltimes.emplace_back(name, member.status_ltime);
    if (member.status == Member::Status::kLeft) state.left_members.emplace_back(name);
  }
  return swim_.local_state(join, encode(SerfType::kPushPull, state));
}

Status Serf::merge(Time now, const PushPull& remote) {
  now_ = now;
  if (Status status = swim_.merge(now, remote); !status.ok()) return status;
  settle();
  constexpr auto kState = static_cast<char>(SerfType::kPushPull);
  SerfState state;
  if (remote.user_state.starts_with(kState) && decode(remote.user_state.substr(1), state))
    merge_state(state, remote.join);
  settle();
  return {};
}

void Serf::merge_state(const SerfState& state, bool join) {
  // The remote clock stands at what it would say next.
  if (state.ltime > 0) clock_.witness(state.ltime - 1);
  if (state.event_ltime > 0) events_seen_.witness(state.event_ltime - 1);
  if (state.query_ltime > 0) query_clock_.witness(state.query_ltime - 1);
  const std::set<std::string_view> left(state.left_members.begin(), state.left_members.end());
  for (const auto& [name, ltime] : state.status_ltimes) {
    if (left.contains(name)) {
      // The sender may not know yet that the member is back, and the member could not refute this intent,
      // which is not broadcast. If it has really left, SWIM or a later exchange will tell.
      const auto known = members_.find(name);
      if (known != members_.end() && known->second.status == Member::Status::kAlive &&
          name != options_.swim.name)
        continue;
      take_intent(LeaveIntent{.ltime = ltime + 1, .node = name});
    } else {
      take_intent(JoinIntent{.ltime = ltime, .node = name});
    }
  }
  if (join && ignore_old_events_) events_seen_.ignore_before(state.event_ltime);
  for (const EventsAt& at : state.events) {
    for (const EventsAt::Event& event : at.events)
      take_event({.ltime = at.ltime, .name = std::string(event.name), .payload = std::string(event.payload)});
  }
}

bool Serf::take_event(const UserEventMessage& event) {
  if (!events_seen_.receive(event)) return false;
  events_.emplace_back(event);
  return true;
}

Result<std::uint64_t> Serf::fire(Time now, std::string name, std::string payload, bool coalesce) {
  now_ = now;
  Result<UserEventMessage> event = events_seen_.make(std::move(name), std::move(payload));
  if (!event.ok()) return event.status();
  event->coalesce = coalesce;
  take_event(*event);
  swim_.broadcast(Queue::kEvents, encode_user(SerfType::kUserEvent, *event));
  return event->ltime;
}

// --- those that are gone ------------------------------------------------------------------------------

/// Forgets who has been gone for long; with `all`, everybody who is gone.
void Serf::reap(bool all) {
  reap_at_ = now_ + options_.reap_interval;
  std::vector<base::Text> due;
  for (auto& [name, member] : members_) {
    if (member.status == Member::Status::kLeaving && now_ - member.gone_at > kLeavingTimeout) {
      const Node* const node = swim_.find(name);
      if (node != nullptr && node->state == Node::State::kAlive && name != options_.swim.name)
        cancel_leaving(member);
    }
    const bool failed = member.status == Member::Status::kFailed;
    if (!failed && member.status != Member::Status::kLeft) continue;
    Duration limit = failed ? options_.reconnect_timeout : options_.tombstone_timeout;
    if (failed && !options_.reconnect_tag.empty()) {
      const base::Labels tags = member.tags();
      const base::Text* wish = tags.find(options_.reconnect_tag);
      if (const auto own = base::parse_go_duration(wish != nullptr ? wish->view() : ""); own.ok())
        limit = *own;
    }
    if (all || now_ - member.gone_at > limit) due.push_back(name);
  }
  for (const auto& [name, at] : prunes_) {
    const auto member = members_.find(name);
    const bool back = member != members_.end() && member->second.status == Member::Status::kAlive;
    if (at <= now_ && !back) due.push_back(name);
  }
  std::erase_if(prunes_, [this](const auto& prune) { return prune.second <= now_; });
  for (const base::Text& name : due) forget(name);
  std::erase_if(intents_, [this](const auto& intent) { return now_ - intent.second.at > kIntentTimeout; });
  // Whoever makes up members makes up more than can be remembered.
  if (!all && members_.size() > 2 * options_.swim.max_nodes) reap(true);
}

/// Tries to reach one of the failed again: the more often the larger a part of the pool they are.
void Serf::reconnect() {
  reconnect_at_ = now_ + options_.reconnect_interval;
  std::vector<const Member*> failed;
  std::size_t present = 0;
  for (const auto& [name, member] : members_) {
    if (member.status == Member::Status::kFailed) failed.push_back(&member);
    if (member.status == Member::Status::kAlive || member.status == Member::Status::kLeaving) ++present;
  }
  if (failed.empty() || swim_.draw(std::max<std::size_t>(present, 1)) >= failed.size()) return;
  const Member& chosen = *failed[swim_.draw(failed.size())];
  swim_.join(chosen.address, chosen.name);
}

}  // namespace discovery::gossip
