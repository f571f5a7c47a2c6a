#include "lib/cluster/raft/wire.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "lib/foundation/codec/msgpack.h"

namespace discovery::raft {
namespace {

constexpr std::int64_t kProtocol = 3;
constexpr std::int64_t kOldestProtocol = 2;
constexpr std::string_view kUnsupported = "operation not supported with current protocol version";
constexpr std::string_view kUnexpected = "unexpected command";
/// Enough for a reply, with a node ID and an address.
constexpr std::size_t kUsualReplyBytes = 208;
/// Go's time.Time{} in its binary form.
constexpr std::string_view kNoTime("\1\0\0\0\0\0\0\0\0\0\0\0\0\xff\xff", 15);

// --- writing: names in their order, nil for what is empty, as Go's encoder does -------------------------

class MapWriter {
 public:
  explicit MapWriter(std::string& out, std::size_t fields) : writer_(out) { writer_.map(fields); }

  MapWriter& bytes(std::string_view name, std::string_view value) {
    writer_.raw(name);
    value.empty() ? writer_.null() : writer_.raw(value);
    return *this;
  }
  MapWriter& number(std::string_view name, std::uint64_t value) {
    writer_.raw(name);
    writer_.integer(value);
    return *this;
  }
  MapWriter& truth(std::string_view name, bool value) {
    writer_.raw(name);
    writer_.boolean(value);
    return *this;
  }
  codec::MsgpackWriter& value(std::string_view name) {
    writer_.raw(name);
    return writer_;
  }

 private:
  codec::MsgpackWriter writer_;
};

/// Adds a field that Consul ignores to a finished message. REQUIRES: its map starts at the second byte, and
/// has fewer than 15 fields, so that this byte holds their count.
void add_extension(std::string& message, std::string_view name, std::uint64_t value) {
  if (value == 0 || message.size() < 2) return;
  ++message[1];
  codec::MsgpackWriter writer(message);
  writer.raw(name);
  writer.integer(value);
}

void add_claim(std::string& message, const ClusterClaim& claim) {
  add_extension(message, claim.committed ? "Cluster" : "ProposedCluster", claim.id);
}

struct SentEntry {
  const Entry& entry;
};
void describe(codec::MsgpackWriter& writer, const SentEntry& sent) {
  const Entry& entry = sent.entry;
  writer.bytes("AppendedAt", kNoTime);
  writer.bytes("Data", entry.data, {.null_if_empty = true});
  writer.bytes("Extensions", entry.extensions, {.null_if_empty = true});
  writer.field("Index", entry.index);
  writer.field("Term", entry.term);
  writer.field("Type", static_cast<std::uint64_t>(entry.type));
}

/// Writes the message of one kind behind what is in `out`.
struct RequestWriter {
  std::string& out;
  const Message& message;
  std::string_view address;
  std::uint64_t state_bytes;

  void begin(Rpc kind) const { out += static_cast<char>(kind); }

  void operator()(const AppendRequest& request) const {
    // Growing would copy a large entry a second time, on the loop.
    constexpr std::size_t kFieldBytes = 128;
    std::size_t size = 3 * kFieldBytes + 2 * address.size() + message.from.size();
    for (const Entry& entry : request.entries)
      size += kFieldBytes + entry.data.size() + entry.extensions.size();
    out.reserve(size);
    begin(Rpc::kAppendEntries);
    MapWriter map(out, 9);
    map.bytes("Addr", address);
    codec::MsgpackWriter& entries = map.value("Entries");
    request.heartbeat() ? entries.null() : entries.array(request.entries.size());
    for (const Entry& entry : request.entries) entries.value(SentEntry{entry});
    map.bytes("ID", message.from)
        .bytes("Leader", address)
        .number("LeaderCommitIndex", request.commit)
        .number("PrevLogEntry", request.previous.index)
        .number("PrevLogTerm", request.previous.term)
        .number("ProtocolVersion", kProtocol)
        .number("Term", message.term);
    add_extension(out, "CurrentIndex", request.current);
    add_extension(out, "Echo", request.echo);
  }
  void operator()(const VoteRequest& request) const {
    begin(request.pre_vote ? Rpc::kRequestPreVote : Rpc::kRequestVote);
    MapWriter map(out, request.pre_vote ? 6 : 8);
    map.bytes("Addr", address);
    if (!request.pre_vote) map.bytes("Candidate", address);
    map.bytes("ID", message.from)
        .number("LastLogIndex", request.last.index)
        .number("LastLogTerm", request.last.term);
    if (!request.pre_vote) map.truth("LeadershipTransfer", request.transfer);
    map.number("ProtocolVersion", kProtocol).number("Term", message.term);
  }
  void operator()(const SnapshotRequest& request) const {
    begin(request.piece ? Rpc::kSnapshotPiece : Rpc::kInstallSnapshot);
    std::vector<std::string> voters;
    for (const Server& server : request.mark.configuration.servers)
      if (server.votes()) voters.push_back(server.address);
    MapWriter map(out, (request.piece ? 13U : 12U) + (request.checksum ? 1U : 0U));
    if (request.checksum) map.number("Checksum", *request.checksum);
    if (request.piece) map.number("Offset", request.piece->offset).number("Total", request.piece->total);
    map.bytes("Addr", address)
        .bytes("Configuration", encode(request.mark.configuration))
        .number("ConfigurationIndex", request.mark.configuration_index)
        .bytes("ID", message.from)
        .number("LastLogIndex", request.mark.last.index)
        .number("LastLogTerm", request.mark.last.term)
        .bytes("Leader", address);
    if (!request.piece) map.bytes("Peers", codec::to_msgpack(voters));  // only Consul reads it
    map.number("ProtocolVersion", kProtocol)
        .number("Size", state_bytes)
        .number(request.piece ? "Edition" : "SnapshotVersion", request.piece ? request.edition : 1)
        .number("Term", message.term);
  }
  void operator()(const TimeoutNow& /*request*/) const {
    begin(Rpc::kTimeoutNow);
    MapWriter(out, 3).bytes("Addr", address).bytes("ID", message.from).number("ProtocolVersion", kProtocol);
    add_extension(out, "Term", message.term);
  }
  void operator()(const ReadRequest& request) const {
    begin(Rpc::kReadIndex);
    MapWriter(out, 5)
        .bytes("Addr", address)
        .bytes("ID", message.from)
        .number("ProtocolVersion", kProtocol)
        .number("Read", request.id)
        .number("Term", message.term);
  }
  void operator()(const CommandRequest& request) const {
    const bool plain = request.kind == CommandRequest::Kind::kCommand && !request.resent;
    begin(plain ? Rpc::kCommand : Rpc::kRouted);
    MapWriter(out, 10)
        .bytes("Addr", address)
        .bytes("Command", request.command)
        .number("Floor", request.floor)
        .bytes("ID", message.from)
        .number("Kind", static_cast<std::uint64_t>(request.kind))
        .number("ProtocolVersion", kProtocol)
        .truth("Resent", request.resent)
        .number("Sequence", request.sequence)
        .number("Session", request.session)
        .number("Term", message.term);
  }
  template <class Answer>
  void operator()(const Answer& /*answer*/) const {}
};

struct AnswerWriter {
  std::string& out;
  const Message& message;
  std::string_view address;

  void operator()(const AppendReply& reply) const {
    MapWriter(out, 7)
        .bytes("Addr", address)
        .bytes("ID", message.from)
        .number("LastLog", reply.last)
        .truth("NoRetryBackoff", reply.outcome == AppendReply::Outcome::kMismatch)
        .number("ProtocolVersion", kProtocol)
        .truth("Success", reply.outcome == AppendReply::Outcome::kAccepted)
        .number("Term", message.term);
    add_extension(out, "Restoring", reply.restoring ? 1 : 0);
    add_extension(out, "Stamp", reply.stamp);
  }
  void operator()(const VoteReply& reply) const {
    MapWriter map(out, reply.pre_vote ? 5 : 6);
    map.bytes("Addr", address).truth("Granted", reply.granted).bytes("ID", message.from);
    if (!reply.pre_vote) map.bytes("Peers", {});
    map.number("ProtocolVersion", kProtocol).number("Term", message.term);
  }
  void operator()(const SnapshotReply& reply) const {
    MapWriter map(out, reply.received ? 6 : 5);
    if (reply.received) map.number("Received", *reply.received);
    map.bytes("Addr", {})
        .bytes("ID", {})
        .number("ProtocolVersion", 0)
        .truth("Success", reply.outcome == AppendReply::Outcome::kAccepted)
        .number("Term", message.term);
  }
  void operator()(const TimeoutNow& /*request*/) const {
    MapWriter(out, 3).bytes("Addr", {}).bytes("ID", {}).number("ProtocolVersion", 0);
  }
  void operator()(const ReadReply& reply) const {
    MapWriter(out, 2).number("Index", reply.index).number("Term", message.term);
  }
  void operator()(const CommandReply& reply) const {
    MapWriter(out, 3)
        .number("Outcome", static_cast<std::uint64_t>(reply.outcome))
        .truth("Recorded", reply.recorded)
        .bytes("Text", reply.text);
  }
  template <class Request>
  void operator()(const Request& /*request*/) const {}
};

// --- reading --------------------------------------------------------------------------------------------

/// What any request may have.
struct RequestFields {
  std::string id, address, leader, candidate, configuration;
  std::int64_t protocol = 0, size = 0;
  std::uint64_t term = 0, previous = 0, previous_term = 0, commit = 0, last = 0, last_term = 0;
  std::uint64_t configuration_index = 0, read = 0, offset = 0, total = 0, edition = 0;
  std::optional<std::uint64_t> checksum;
  std::uint64_t kind = 0, session = 0, sequence = 0, floor = 0;
  std::uint64_t current = 0, echo = 0, cluster = 0, proposed_cluster = 0;
  bool transfer = false, resent = false;
  base::Text command;
  std::vector<Entry> entries;
};
template <class Archive>
void describe(Archive& archive, RequestFields& request) {
  archive.field("Addr", request.address);
  archive.field("Candidate", request.candidate);
  archive.field("Command", request.command);
  archive.field("Configuration", request.configuration);
  archive.field("ConfigurationIndex", request.configuration_index);
  archive.field("Entries", request.entries);
  archive.field("Floor", request.floor);
  archive.field("ID", request.id);
  archive.field("Kind", request.kind);
  archive.field("LastLogIndex", request.last);
  archive.field("LastLogTerm", request.last_term);
  archive.field("Leader", request.leader);
  archive.field("LeaderCommitIndex", request.commit);
  archive.field("LeadershipTransfer", request.transfer);
  archive.field("Offset", request.offset);
  archive.field("PrevLogEntry", request.previous);
  archive.field("PrevLogTerm", request.previous_term);
  archive.field("ProtocolVersion", request.protocol);
  archive.field("Read", request.read);
  archive.field("Resent", request.resent);
  archive.field("Sequence", request.sequence);
  archive.field("Session", request.session);
  archive.field("Size", request.size);
  archive.field("Term", request.term);
  archive.field("Total", request.total);
  archive.field("Checksum", request.checksum);
  archive.field("Edition", request.edition);
  archive.field("CurrentIndex", request.current);
  archive.field("Echo", request.echo);
  archive.field("Cluster", request.cluster);
  archive.field("ProposedCluster", request.proposed_cluster);
}

/// And any answer.
struct AnswerFields {
  std::uint64_t term = 0, last = 0, index = 0;
  bool success = false, mismatch = false, granted = false, recorded = false;
  std::uint64_t outcome = 0, cluster = 0, restoring = 0, stamp = 0;
  std::optional<std::uint64_t> received;
  std::string_view text, id;
};
template <class Archive>
void describe(Archive& archive, AnswerFields& answer) {
  archive.ignore("Addr");
  archive.field("Granted", answer.granted);
  archive.field("ID", answer.id);
  archive.field("Index", answer.index);
  archive.field("LastLog", answer.last);
  archive.field("NoRetryBackoff", answer.mismatch);
  archive.field("Outcome", answer.outcome);
  archive.ignore("ProtocolVersion");
  archive.field("Received", answer.received);
  archive.field("Restoring", answer.restoring);
  archive.field("Stamp", answer.stamp);
  archive.field("Recorded", answer.recorded);
  archive.field("Success", answer.success);
  archive.field("Term", answer.term);
  archive.field("Text", answer.text);
  archive.field("Cluster", answer.cluster);
}

Result<ReceivedRequest> to_request(Rpc kind, RequestFields& fields) {
  ReceivedRequest received;
  Message& message = received.message;
  message.from = std::move(fields.id);
  message.term = fields.term;
  message.cluster = {fields.cluster != 0 ? fields.cluster : fields.proposed_cluster, fields.cluster != 0};
  received.address = std::move(fields.address);
  const Position last{fields.last_term, fields.last};
  switch (kind) {
    case Rpc::kAppendEntries:
      message.body = AppendRequest{{fields.previous_term, fields.previous},
                                   fields.commit,
                                   std::move(fields.entries),
                                   fields.current,
                                   fields.echo};
      return received;
    case Rpc::kRequestVote:
    case Rpc::kRequestPreVote:
      message.body = VoteRequest{last, kind == Rpc::kRequestPreVote, fields.transfer};
      return received;
    case Rpc::kSnapshotPiece:
    case Rpc::kInstallSnapshot: {
      Result<Configuration> members = decode_configuration(fields.configuration);
      if (!members.ok()) return members.status();
      if (fields.size < 0) return invalid_argument("invalid snapshot size");
      received.state_bytes = static_cast<std::uint64_t>(fields.size);
      SnapshotRequest request{{last, *std::move(members), fields.configuration_index}};
      if (kind == Rpc::kSnapshotPiece) request.piece = {fields.offset, fields.total};
      request.checksum = fields.checksum;
      request.edition = fields.edition;
      message.body = std::move(request);
      return received;
    }
    case Rpc::kTimeoutNow:
      message.body = TimeoutNow{};
      return received;
    case Rpc::kReadIndex:
      message.body = ReadRequest{fields.read};
      return received;
    case Rpc::kCommand:
    case Rpc::kRouted:
      if (fields.kind > static_cast<std::uint64_t>(CommandRequest::Kind::kStatus)) break;
      message.body = CommandRequest{std::move(fields.command),
                                    static_cast<CommandRequest::Kind>(fields.kind),
                                    fields.resent,
                                    fields.session,
                                    fields.sequence,
                                    fields.floor};
      return received;
  }
  return invalid_argument(std::string(kUnexpected));
}

void fill_in(AppendReply& reply, const AnswerFields& fields) {
  using Outcome = AppendReply::Outcome;
  reply.outcome = fields.success    ? Outcome::kAccepted
                  : fields.mismatch ? Outcome::kMismatch
                                    : Outcome::kRefused;
  reply.last = fields.last;
  reply.restoring = fields.restoring != 0;
  reply.stamp = fields.stamp;
}
void fill_in(SnapshotReply& reply, const AnswerFields& fields) {
  reply.received = fields.received;
  reply.outcome = fields.success ? AppendReply::Outcome::kAccepted : AppendReply::Outcome::kRefused;
}
void fill_in(VoteReply& reply, const AnswerFields& fields) { reply.granted = fields.granted; }
void fill_in(ReadReply& reply, const AnswerFields& fields) { reply.index = fields.index; }
void fill_in(CommandReply& reply, const AnswerFields& fields) {
  using Outcome = CommandReply::Outcome;
  const auto last = static_cast<std::uint64_t>(Outcome::kUnknown);
  reply.outcome = static_cast<Outcome>(std::min(fields.outcome, last));
  reply.text = fields.text;
  reply.recorded = fields.recorded;
}
template <class Request>
void fill_in(Request& /*request*/, const AnswerFields& /*fields*/) {}

}  // namespace

/// How an entry is read; it is written as a SentEntry.
template <class Archive>
void describe(Archive& archive, Entry& entry) {
  auto type = static_cast<std::uint8_t>(entry.type);
  archive.ignore("AppendedAt");
  archive.field("Data", entry.data);
  archive.field("Extensions", entry.extensions);
  archive.field("Index", entry.index);
  archive.field("Term", entry.term);
  archive.field("Type", type);
  entry.type = static_cast<EntryType>(type);
}

// https://github.com/msgpack/msgpack/blob/master/spec.md, without extensions, which nobody sends here. What a
// container holds is added to what is to be passed over.
Result<std::size_t> ValueScanner::scan(std::string_view stream) {
  const auto number = [&](std::size_t at, std::size_t bytes) {
    std::uint64_t value = 0;
    for (; bytes > 0; --bytes, ++at) value = value << 8 | static_cast<unsigned char>(stream[at]);
    return value;
  };
  while (left_ > 0) {
    if (at_ >= stream.size()) return std::size_t{1};
    const auto head = static_cast<unsigned char>(stream[at_]);
    std::size_t length = 0;    // of the number behind the head that says how much there is
    std::uint64_t bytes = 0;   // that belong to the value, behind that
    std::uint64_t values = 0;  // within it
    if (head >= 0x80 && head < 0x90) values = std::uint64_t{2} * (head & 0x0FU);
    if (head >= 0x90 && head < 0xA0) values = head & 0x0FU;
    if (head >= 0xA0 && head < 0xC0) bytes = head & 0x1FU;
    if (head == 0xC1 || (head >= 0xC7 && head <= 0xC9) || (head >= 0xD4 && head <= 0xD8))
      return invalid_argument("msgpack: unknown value type");
    if (head >= 0xC4 && head <= 0xC6) length = std::size_t{1} << (head - 0xC4);
    if (head == 0xCA || head == 0xCB) bytes = 4U << (head - 0xCA);
    if (head >= 0xCC && head <= 0xD3) bytes = 1U << (head & 3U);
    if (head >= 0xD9 && head <= 0xDB) length = std::size_t{1} << (head - 0xD9);
    if (head >= 0xDC && head <= 0xDF) length = 2U << (head & 1U);
    if (at_ + 1 + length > stream.size()) return at_ + 1 + length - stream.size();
    if (length > 0) (head >= 0xDC ? values : bytes) = number(at_ + 1, length);
    if (head == 0xDE || head == 0xDF) values *= 2;
    const std::uint64_t end = at_ + 1 + length + bytes;
    if (end + values > kMaxMessageBytes) return invalid_argument("the message is too long");
    if (end > stream.size()) return static_cast<std::size_t>(end - stream.size());
    at_ = static_cast<std::size_t>(end);
    left_ += values - 1;
  }
  return std::size_t{0};
}

std::string encode_request(const Message& request, std::string_view address, std::uint64_t state_bytes) {
  std::string out;
  std::visit(RequestWriter{out, request, address, state_bytes}, request.body);
  add_claim(out, request.cluster);
  return out;
}

std::string encode_answer(const Message& answer, std::string_view address) {
  std::string out;
  out.reserve(kUsualReplyBytes);
  codec::MsgpackWriter(out).raw("");
  std::visit(AnswerWriter{out, answer, address}, answer.body);
  add_claim(out, answer.cluster);
  return out;
}

std::string encode_error(std::string_view error) {
  std::string out;
  codec::MsgpackWriter(out).raw(error);
  codec::MsgpackWriter(out).null();
  return out;
}

Result<ReceivedRequest> decode_request(Rpc kind, std::string_view body) {
  RequestFields fields;
  if (Status status = codec::from_msgpack(body, fields); !status.ok()) return status;
  if (fields.protocol < kOldestProtocol || fields.protocol > kProtocol)
    return invalid_argument(std::string(kUnsupported));
  if (fields.address.empty()) fields.address = std::move(fields.leader);
  if (fields.address.empty()) fields.address = std::move(fields.candidate);
  return to_request(kind, fields);
}

Status decode_answer(std::string_view bytes, Message& answer, const std::set<std::string>& members) {
  std::string error;
  if (Status status = codec::take_msgpack(bytes, error); !status.ok()) return status;
  // Who does not know what a pre-vote is has nothing against it.
  auto* vote = std::get_if<VoteReply>(&answer.body);
  if (vote != nullptr && vote->pre_vote && error.find(kUnexpected) != std::string::npos) {
    vote->granted = true;
    return {};
  }
  if (!error.empty()) return {Code::kUnavailable, std::move(error)};
  AnswerFields fields;
  if (Status status = codec::from_msgpack(bytes, fields); !status.ok()) return status;
  if (!fields.id.empty() && fields.id != answer.from) {
    if (const std::string id(fields.id); members.contains(id))
      return {Code::kUnavailable, "server " + id + " responded at the address of server " + answer.from};
  }
  answer.term = fields.term;
  answer.cluster = {fields.cluster, fields.cluster != 0};
  std::visit([&](auto& body) { fill_in(body, fields); }, answer.body);
  return {};
}

}  // namespace discovery::raft
