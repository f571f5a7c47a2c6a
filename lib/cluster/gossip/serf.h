#pragma once

/// \file
/// What Serf adds to SWIM: members that leave are told from those that fail, and both are remembered; user
/// events; queries with answers; keys that change everywhere; places in the network. Message for message as
/// Serf has it: https://github.com/hashicorp/serf/tree/master/docs

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/gossip/coordinate.h"
#include "lib/cluster/gossip/keyring.h"
#include "lib/cluster/gossip/swim.h"
#include "lib/cluster/gossip/user_events.h"
#include "lib/foundation/base/text.h"

namespace discovery::gossip {

/// A member as its pool's users see it.
struct Member {
  enum class Status : std::uint8_t { kNone = 0, kAlive = 1, kLeaving = 2, kLeft = 3, kFailed = 4 };

  base::Text name{}, meta{};
  Address address{};
  Versions versions{};
  Status status = Status::kNone;
  std::uint64_t status_ltime = 0;  ///< of the last intent that concerned it
  Time gone_at{};                  ///< since when it is left or failed

  base::Labels tags() const;
};

/// Tags as a member's meta, and back. A text of another kind is the tag "role", as once it was.
std::string encode_tags(const base::Labels& tags);
base::Labels decode_tags(std::string_view meta);

/// How a member behaves above SWIM. The defaults are Serf's.
struct SerfOptions {
  SwimOptions swim{};  ///< without its meta, which is made of the tags
  base::Labels tags{};

  Duration reap_interval = std::chrono::seconds(15);
  Duration reconnect_interval = std::chrono::seconds(30);
  Duration reconnect_timeout = std::chrono::hours(24);  ///< how long a failed member is remembered
  std::string reconnect_tag{};  ///< the tag by which a member says this of itself; empty: none does
  Duration tombstone_timeout = std::chrono::hours(24);  ///< how long one that left is
  Duration broadcast_timeout = std::chrono::seconds(5);
  Duration leave_propagate_delay = std::chrono::seconds(1);
  bool resolve_conflicts = false;  ///< asks the pool who may keep a name that two have
  bool remember_places = false;    ///< where others are in the network, for place_of()

  /// What members may ask to be changed; null: the pool is not encrypted. It outlives the member.
  Keyring* keyring = nullptr;
  std::function<Status(const Keyring&)> save_keys{};  ///< called after each change

  /// What a former life had seen: events and queries up to there are not new.
  std::uint64_t clock = 0, event_clock = 0, query_clock = 0;
};

/// \name What comes out of Serf
/// @{
struct MemberEvent {
  enum class Kind : std::uint8_t { kJoin, kLeave, kFailed, kUpdate, kReap };
  Kind kind;
  Member member;
};
/// A question to this member. Serf::respond() answers it.
struct Query {
  std::uint64_t ltime = 0;
  std::uint32_t id = 0;
  std::string name{}, payload{}, source{};
  Address from{};
  std::uint8_t relay_factor = 0;
  Time deadline{};
};
struct QueryAnswer {
  std::uint64_t query;  ///< what Serf::query() has returned
  std::string from, payload;
  bool is_ack;  ///< it has come there, and no more
};
/// No more answers come.
struct QueryDone {
  std::uint64_t query;
};
/// What came of a change of keys, or of the question for them.
struct KeyReport {
  std::uint64_t query = 0;
  std::size_t nodes = 0, responses = 0, errors = 0;
  std::map<std::string, std::string> messages{};   ///< by member
  std::map<std::string, std::size_t> keys{};       ///< in base64, with how many members have them
  std::map<std::string, std::size_t> primaries{};  ///< alike
  /// Ok if all members have done it; else as Serf says it.
  Status status() const;
};
/// It has left, and may go.
struct HasLeft {};
/// Another one has this member's name, and most others know that one by it.
struct NameLost {};

using SerfEvent = std::variant<MemberEvent, UserEventMessage, Query, QueryAnswer, QueryDone, KeyReport,
                               HasLeft, NameLost, NameConflict, Refuted>;
/// @}

/// Whom a query is for, and what is wanted of them.
struct QueryOptions {
  std::vector<std::string> nodes{};  ///< by name; empty: all
  base::Labels tags{};               ///< regular expressions (RE2) that their tags must match
  bool ack = false;
  std::uint8_t relay_factor = 0;  ///< over so many others answers come as well
  Duration timeout{};             ///< 0: what a pool of this size needs
};

/// What to do with a key. The names are Serf's.
enum class KeyChange : std::uint8_t { kInstall, kUse, kRemove, kList };

/// One member of a pool. Pure, as Swim is, and driven alike; what is to be sent comes out of swim().output().
/// Threads: not shared.
class Serf {
 public:
  Serf(SerfOptions options, std::uint64_t seed, Time now);

  /// \name What happens
  /// As with Swim; all that it says of them holds.
  /// @{
  void receive(Time now, const Address& from, std::string_view packet);
  void wake(Time now);
  Time next_wake() const;
  Status merge(Time now, const PushPull& remote);
  void stream_acked(std::uint32_t seq_no) { swim_.stream_acked(seq_no); }
  /// @}

  /// What to send to whom merge() is to be called at.
  std::string local_state(bool join) const;
  /// Tries to become a member of the pool that somebody is in. Events that are over are not heard of then,
  /// if `ignore_old_events`.
  void join(const Address& at, base::Text node, bool ignore_old_events);
  /// Joining has worked at least once: says so to all.
  void joined(Time now);
  /// Says to all that it leaves; HasLeft comes once they had time to hear it.
  void leave(Time now);
  /// Says of a failed member that it has left, and with `prune` forgets it at once.
  void force_leave(Time now, std::string_view node, bool prune);
  /// kInvalidArgument if they take more than SwimOptions::kMaxMeta bytes.
  Status set_tags(Time now, const base::Labels& tags);

  /// Fires a user event, which this member hears of as well. kInvalidArgument with Serf's text.
  Result<std::uint64_t> fire(Time now, std::string name, std::string payload, bool coalesce);
  /// Asks members something, this one among them. The number that its answers bear. kInvalidArgument,
  /// kResourceExhausted.
  Result<std::uint64_t> query(Time now, std::string_view name, std::string_view payload,
                              const QueryOptions& options);
  /// Answers a query. kInvalidArgument if the answer is too large, kDeadlineExceeded.
  Status respond(Time now, const Query& query, std::string_view payload);
  /// Changes a key (its bytes; none to list them) at all members; a KeyReport tells what came of it.
  Result<std::uint64_t> change_keys(Time now, KeyChange change, std::string_view key,
                                    std::uint8_t relay_factor);

  std::vector<SerfEvent>& events() noexcept { return events_; }
  Swim& swim() noexcept { return swim_; }
  const Swim& swim() const noexcept { return swim_; }
  /// All that are remembered, by name. Valid until the next call.
  const std::map<base::Text, Member, std::less<>>& members() const noexcept { return members_; }
  const Member& self() const { return members_.find(options_.swim.name)->second; }
  const model::Coordinate& coordinate() const noexcept { return place_.coordinate(); }
  std::size_t coordinate_resets() const noexcept { return place_.resets(); }
  /// Where a member has last said that it is; null: not known. Valid until the next call.
  const model::Coordinate* place_of(std::string_view name) const;
  std::uint64_t clock() const noexcept { return clock_.time(); }
  std::uint64_t event_clock() const noexcept { return events_seen_.time(); }
  std::uint64_t query_clock() const noexcept { return query_clock_.time(); }
  const SerfOptions& options() const noexcept { return options_; }

  /// The most bytes of a query and of an answer, as they are sent.
  static constexpr std::size_t kMaxQueryBytes = 1024;
  /// Queries of this member that run at a time.
  static constexpr std::size_t kMaxQueries = 256;
  /// Intents about members that are not known yet.
  static constexpr std::size_t kMaxIntents = 4096;

 private:
  /// What was said of somebody before he was heard of.
  struct Intent {
    bool leave = false;
    std::uint64_t ltime = 0;
    Time at{};
  };
  enum class Leaving : std::uint8_t { kNo, kIntent, kMembership, kPropagating, kDone };
  /// A query of this member's.
  struct Running {
    enum class Purpose : std::uint8_t { kUser, kKeys, kConflict };
    std::uint32_t id = 0;
    Purpose purpose = Purpose::kUser;
    Time deadline{};
    std::set<std::string, std::less<>> acks{}, responses{};
    KeyReport report{};
    std::size_t votes = 0;  // of those that know this member by its name
  };
  /// Queries that were seen at one time.
  struct SeenQueries {
    std::uint64_t ltime = 0;
    std::vector<std::uint32_t> ids{};
  };

  void settle();
  void tell_place();
  void take(const NodeJoined& event);
  void take(const NodeGone& event);
  void take(const NodeUpdated& event);
  void take(const NameConflict& event);
  void take(const UserMessage& event);
  void take(const Acked& event);
  void take(const Refuted& event) { events_.emplace_back(event); }
  void tell(MemberEvent::Kind kind, const Member& member) { events_.emplace_back(MemberEvent{kind, member}); }
  void set_leaving(Member& member);
  void cancel_leaving(Member& member);
  void set_gone(Member& member, Member::Status status);

  bool take_intent(const JoinIntent& intent);
  bool take_intent(const LeaveIntent& intent);
  bool remember_intent(std::string_view node, bool leave, std::uint64_t ltime);
  void forget(const base::Text& name);
  bool take_event(const UserEventMessage& event);
  void merge_state(const SerfState& state, bool join);
  void advance_leave();
  void reap(bool all);
  void reconnect();

  bool take_query(const QueryMessage& query);
  bool is_for_me(const std::vector<std::string_view>& filters) const;
  void answer_internally(const Query& query);
  void answer_keys(const Query& query, std::string_view change);
  void send_response(const Query& query, const QueryResponse& response);
  void relay(std::string_view bytes);
  void take_response(const QueryResponse& response);
  void take_key_response(KeyReport& report, const QueryResponse& response);
  void take_vote(Running& running, const QueryResponse& response);
  void finish_query(std::uint64_t ltime);
  void finish_queries();

  const SerfOptions options_;
  Time now_;
  Swim swim_;
  std::vector<SerfEvent> events_;
  base::Labels tags_;
  std::map<base::Text, Member, std::less<>> members_;
  std::map<base::Text, Intent, std::less<>> intents_;
  std::map<base::Text, Time, std::less<>> prunes_;  // who is to be forgotten once he has left, and when
  LamportClock clock_, query_clock_;
  UserEvents events_seen_;
  Vivaldi place_;
  std::map<base::Text, model::Coordinate, std::less<>> places_;  // of others
  Leaving leaving_ = Leaving::kNo;
  Time leave_step_at_ = kNever;
  Time reap_at_, reconnect_at_;
  bool ignore_old_events_ = false;

  std::uint64_t first_query_ = 0;
  std::array<SeenQueries, 512> queries_seen_{};
  std::map<std::uint64_t, Running> queries_;  // by the times that they bear
};

}  // namespace discovery::gossip
