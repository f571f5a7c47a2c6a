#pragma once

/// \file
/// What is said in a pool: the messages of memberlist (SWIM) and, inside its user messages, those of Serf.
/// One list of fields for each (lib/foundation/codec/describe.h), in the order in which Go's encoder sorts
/// them. Texts are views into the packet that was read: nothing is copied, and nothing outlives it. A view
/// without an address is Go's nil.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/cluster/gossip/user_events.h"
#include "lib/foundation/codec/describe.h"

namespace discovery::gossip {

/// The first byte of memberlist's messages.
enum class MessageType : std::uint8_t {
  kPing = 0,
  kIndirectPing = 1,
  kAck = 2,
  kSuspect = 3,
  kAlive = 4,
  kDead = 5,
  kPushPull = 6,
  kCompound = 7,
  kUser = 8,
  kCompress = 9,
  kEncrypt = 10,
  kNack = 11,
  kHasCrc = 12,
  kError = 13,
  kHasLabel = 244,
};

/// The first byte of Serf's messages.
enum class SerfType : std::uint8_t {
  kLeave = 0,
  kJoin = 1,
  kPushPull = 2,
  kUserEvent = 3,
  kQuery = 4,
  kQueryResponse = 5,
  kConflictResponse = 6,
  kKeyRequest = 7,
  kKeyResponse = 8,
  kRelay = 9,
};

/// \name memberlist
/// @{

/// "Are you there?" The answer goes to the source, if it is named.
struct Ping {
  std::string_view node{};
  std::uint32_t seq_no = 0;
  std::string_view source_address{}, source_node{};
  std::uint16_t source_port = 0;
};
template <class Archive, codec::Described<Ping> R>
void describe(Archive& archive, R& ping) {
  archive.field("Node", ping.node);
  archive.field("SeqNo", ping.seq_no);
  archive.bytes("SourceAddr", ping.source_address);
  archive.field("SourceNode", ping.source_node);
  archive.field("SourcePort", ping.source_port);
}

/// "Please ping this one for me"; `nack` asks for a word also if it does not answer.
struct IndirectPing {
  bool nack = false;
  std::string_view node{};
  std::uint16_t port = 0;
  std::uint32_t seq_no = 0;
  std::string_view source_address{}, source_node{};
  std::uint16_t source_port = 0;
  std::string_view target{};
};
template <class Archive, codec::Described<IndirectPing> R>
void describe(Archive& archive, R& ping) {
  archive.field("Nack", ping.nack);
  archive.field("Node", ping.node);
  archive.field("Port", ping.port);
  archive.field("SeqNo", ping.seq_no);
  archive.bytes("SourceAddr", ping.source_address);
  archive.field("SourceNode", ping.source_node);
  archive.field("SourcePort", ping.source_port);
  archive.bytes("Target", ping.target);
}

struct Ack {
  std::string_view payload{};
  std::uint32_t seq_no = 0;
};
template <class Archive, codec::Described<Ack> R>
void describe(Archive& archive, R& ack) {
  archive.bytes("Payload", ack.payload);
  archive.field("SeqNo", ack.seq_no);
}

struct Nack {
  std::uint32_t seq_no = 0;
};
template <class Archive, codec::Described<Nack> R>
void describe(Archive& archive, R& nack) {
  archive.field("SeqNo", nack.seq_no);
}

/// A suspicion or a death, by the message's type. Who says it of itself has left.
struct Accusation {
  std::string_view from{};
  std::uint32_t incarnation = 0;
  std::string_view node{};
};
template <class Archive, codec::Described<Accusation> R>
void describe(Archive& archive, R& accusation) {
  archive.field("From", accusation.from);
  archive.field("Incarnation", accusation.incarnation);
  archive.field("Node", accusation.node);
}

struct Alive {
  std::string_view address{};
  std::uint32_t incarnation = 0;
  std::string_view meta{}, node{};
  std::uint16_t port = 0;
  std::string_view versions{};
};
template <class Archive, codec::Described<Alive> R>
void describe(Archive& archive, R& alive) {
  archive.bytes("Addr", alive.address);
  archive.field("Incarnation", alive.incarnation);
  archive.bytes("Meta", alive.meta);
  archive.field("Node", alive.node);
  archive.field("Port", alive.port);
  archive.bytes("Vsn", alive.versions);
}

/// What a push/pull begins with; the members' states and the user's state follow.
struct PushPullHeader {
  bool join = false;
  std::uint32_t nodes = 0, user_state_size = 0;
};
template <class Archive, codec::Described<PushPullHeader> R>
void describe(Archive& archive, R& header) {
  archive.field("Join", header.join);
  archive.field("Nodes", header.nodes);
  archive.field("UserStateLen", header.user_state_size);
}

/// A member in a push/pull.
struct NodeState {
  std::string_view address{};
  std::uint32_t incarnation = 0;
  std::string_view meta{}, name{};
  std::uint16_t port = 0;
  std::uint8_t state = 0;
  std::string_view versions{};
};
template <class Archive, codec::Described<NodeState> R>
void describe(Archive& archive, R& node) {
  archive.bytes("Addr", node.address);
  archive.field("Incarnation", node.incarnation);
  archive.bytes("Meta", node.meta);
  archive.field("Name", node.name);
  archive.field("Port", node.port);
  archive.field("State", node.state);
  archive.bytes("Vsn", node.versions);
}

/// A user message on a stream: so many bytes follow.
struct UserHeader {
  std::uint32_t size = 0;
};
template <class Archive, codec::Described<UserHeader> R>
void describe(Archive& archive, R& header) {
  archive.field("UserMsgLen", header.size);
}

struct Compressed {
  std::uint8_t algorithm = 0;  ///< 0: LZW
  std::string_view buffer{};
};
template <class Archive, codec::Described<Compressed> R>
void describe(Archive& archive, R& compressed) {
  archive.field("Algo", compressed.algorithm);
  archive.bytes("Buf", compressed.buffer);
}

struct StreamError {
  std::string_view error{};
};
template <class Archive, codec::Described<StreamError> R>
void describe(Archive& archive, R& error) {
  archive.field("Error", error.error);
}

/// @}
/// \name Serf
/// @{

/// What a member is going to do, or what an operator has said of it.
struct JoinIntent {
  std::uint64_t ltime = 0;
  std::string_view node{};
};
template <class Archive, codec::Described<JoinIntent> R>
void describe(Archive& archive, R& intent) {
  archive.field("LTime", intent.ltime);
  archive.field("Node", intent.node);
}

struct LeaveIntent {
  std::uint64_t ltime = 0;
  std::string_view node{};
  bool prune = false;
};
template <class Archive, codec::Described<LeaveIntent> R>
void describe(Archive& archive, R& intent) {
  archive.field("LTime", intent.ltime);
  archive.field("Node", intent.node);
  archive.field("Prune", intent.prune);
}

template <class Archive, codec::Described<UserEventMessage> R>
void describe(Archive& archive, R& event) {
  archive.field("CC", event.coalesce);
  archive.field("LTime", event.ltime);
  archive.field("Name", event.name);
  archive.bytes("Payload", event.payload);
}

/// Events that bear one time, in a push/pull. Serf sends a nil for each time that had none.
struct EventsAt {
  struct Event {
    std::string_view name{}, payload{};
  };
  std::vector<Event> events{};
  std::uint64_t ltime = 0;
  bool empty() const noexcept { return ltime == 0 && events.empty(); }
};
template <class Archive, codec::Described<EventsAt::Event> R>
void describe(Archive& archive, R& event) {
  archive.field("Name", event.name);
  archive.bytes("Payload", event.payload);
}
template <class Archive, codec::Described<EventsAt> R>
void describe(Archive& archive, R& events) {
  archive.field("Events", events.events);
  archive.field("LTime", events.ltime);
}

/// Serf's part of a push/pull.
struct SerfState {
  std::uint64_t event_ltime = 0;
  std::vector<EventsAt> events{};
  std::uint64_t ltime = 0;
  std::vector<std::string_view> left_members{};
  std::uint64_t query_ltime = 0;
  std::vector<std::pair<std::string_view, std::uint64_t>> status_ltimes{};
};
template <class Archive, codec::Described<SerfState> R>
void describe(Archive& archive, R& state) {
  archive.field("EventLTime", state.event_ltime);
  archive.field("Events", state.events);
  archive.field("LTime", state.ltime);
  archive.field("LeftMembers", state.left_members);
  archive.field("QueryLTime", state.query_ltime);
  archive.field("StatusLTimes", state.status_ltimes);
}

/// A question to all members, or to those that pass all filters. Answers go to the address.
struct QueryMessage {
  static constexpr std::uint32_t kAck = 1, kNoBroadcast = 2;  // flags

  std::string_view address{};
  std::vector<std::string_view> filters{};
  std::uint32_t flags = 0, id = 0;
  std::uint64_t ltime = 0;
  std::string_view name{}, payload{};
  std::uint16_t port = 0;
  std::uint8_t relay_factor = 0;
  std::string_view source_node{};
  std::int64_t timeout_ns = 0;
};
template <class Archive, codec::Described<QueryMessage> R>
void describe(Archive& archive, R& query) {
  archive.bytes("Addr", query.address);
  archive.field("Filters", query.filters, {.null_if_empty = true});
  archive.field("Flags", query.flags);
  archive.field("ID", query.id);
  archive.field("LTime", query.ltime);
  archive.field("Name", query.name);
  archive.bytes("Payload", query.payload);
  archive.field("Port", query.port);
  archive.field("RelayFactor", query.relay_factor);
  archive.field("SourceNode", query.source_node);
  archive.field("Timeout", query.timeout_ns);
}

/// The kind of a query's filter, its first byte; a list of names or a TagFilter follows.
enum class FilterType : std::uint8_t { kNodes = 0, kTag = 1 };
struct TagFilter {
  std::string_view expression{}, tag{};
};
template <class Archive, codec::Described<TagFilter> R>
void describe(Archive& archive, R& filter) {
  archive.field("Expr", filter.expression);
  archive.field("Tag", filter.tag);
}

struct QueryResponse {
  std::uint32_t flags = 0;  ///< QueryMessage::kAck: the query has come, and no more
  std::string_view from{};
  std::uint32_t id = 0;
  std::uint64_t ltime = 0;
  std::string_view payload{};
};
template <class Archive, codec::Described<QueryResponse> R>
void describe(Archive& archive, R& response) {
  archive.field("Flags", response.flags);
  archive.field("From", response.from);
  archive.field("ID", response.id);
  archive.field("LTime", response.ltime);
  archive.bytes("Payload", response.payload);
}

/// What a relayed message begins with; the message itself follows.
struct RelayHeader {
  struct Destination {
    std::string_view ip{};
    std::uint16_t port = 0;
    std::string_view zone{};
  };
  Destination address{};
  std::string_view name{};
};
template <class Archive, codec::Described<RelayHeader::Destination> R>
void describe(Archive& archive, R& address) {
  archive.bytes("IP", address.ip);
  archive.field("Port", address.port);
  archive.field("Zone", address.zone);
}
template <class Archive, codec::Described<RelayHeader> R>
void describe(Archive& archive, R& header) {
  archive.field("DestAddr", header.address);
  archive.field("DestName", header.name);
}

/// Whom a member knows by a name that two claim.
struct ConflictResponse {
  std::string_view address{};
  std::uint8_t delegate_current = 0, delegate_max = 0, delegate_min = 0;
  std::string_view name{};
  std::uint16_t port = 0;
  std::uint8_t protocol_current = 0, protocol_max = 0, protocol_min = 0;
  std::uint32_t status = 0;
  std::vector<std::pair<std::string_view, std::string_view>> tags{};
};
template <class Archive, codec::Described<ConflictResponse> R>
void describe(Archive& archive, R& member) {
  archive.bytes("Addr", member.address);
  archive.field("DelegateCur", member.delegate_current);
  archive.field("DelegateMax", member.delegate_max);
  archive.field("DelegateMin", member.delegate_min);
  archive.field("Name", member.name);
  archive.field("Port", member.port);
  archive.field("ProtocolCur", member.protocol_current);
  archive.field("ProtocolMax", member.protocol_max);
  archive.field("ProtocolMin", member.protocol_min);
  archive.field("Status", member.status);
  archive.field("Tags", member.tags);
}

struct KeyRequest {
  std::string_view key{};
};
template <class Archive, codec::Described<KeyRequest> R>
void describe(Archive& archive, R& request) {
  archive.bytes("Key", request.key);
}

struct KeyResponse {
  std::vector<std::string> keys{};  ///< in base64
  std::string message{};
  std::string primary_key{};
  bool result = false;
};
template <class Archive, codec::Described<KeyResponse> R>
void describe(Archive& archive, R& response) {
  archive.field("Keys", response.keys, {.null_if_empty = true});
  archive.field("Message", response.message);
  archive.field("PrimaryKey", response.primary_key);
  archive.field("Result", response.result);
}

/// A coordinate in the payload of an ack, behind a byte 1.
struct CoordinateRecord {
  double adjustment = 0, error = 0, height = 0;
  std::vector<double> vec{};
};
template <class Archive, codec::Described<CoordinateRecord> R>
void describe(Archive& archive, R& coordinate) {
  archive.field("Adjustment", coordinate.adjustment);
  archive.field("Error", coordinate.error);
  archive.field("Height", coordinate.height);
  archive.field("Vec", coordinate.vec);
}

/// @}

}  // namespace discovery::gossip
