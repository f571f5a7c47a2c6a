#include "lib/model/errors.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/base/reason.h"

namespace discovery::model {
namespace {

using base::Reason;

/// The start of a clause in one of Consul's messages. kUnknownOutcome stands for kUnavailable in a read.
struct KnownClause {
  std::string_view start;
  Code code = Code::kInternal;
  Reason reason = Reason::kNone;
};

constexpr KnownClause kKnownClauses[] = {
    {"leadership lost", Code::kUnknownOutcome},
    {"timed out enqueuing", Code::kUnknownOutcome},
    {"raft is already shutdown", Code::kUnknownOutcome},
    {"No cluster leader", Code::kUnavailable, Reason::kNoLeader},
    {"No path to datacenter", Code::kUnavailable, Reason::kNoPath},
    {"No known Consul servers", Code::kUnavailable},
    {"Remote DC has no server currently reachable", Code::kUnavailable},
    {"rpc error getting client", Code::kUnavailable},
    {"node is not the leader", Code::kNotLeader},
    {"Not ready to serve consistent reads", Code::kNotLeader},
    {"please resubmit call for rechunking", Code::kInternal, Reason::kNotBegun},
    {"rate limit exceeded, try again later or against a different server", Code::kResourceExhausted,
     Reason::kNotBegun},
    {"rate limit", Code::kResourceExhausted},
    {"RPC rate limit", Code::kResourceExhausted},
    {"ACL system must be bootstrapped", Code::kUnauthenticated, Reason::kAclsNotReady},
    {"ACL not found: auth method", Code::kUnauthenticated, Reason::kNoAuthMethod},
    {"ACL not found", Code::kUnauthenticated, Reason::kAclNotFound},
    {"Permission denied: token with AccessorID 'primary-dc-down'", Code::kPermissionDenied,
     Reason::kAclDownPolicy},
    {"Permission denied", Code::kPermissionDenied},
    {"ACL support disabled", Code::kInternal, Reason::kAclsDisabled},
    {"Token replication is required", Code::kInternal, Reason::kTokensNotReplicated},
    {"Connect must be enabled", Code::kInternal, Reason::kConnectDisabled},
    {"peering must be enabled", Code::kInternal, Reason::kPeeringDisabled},
    {"Failed to create boolean expression", Code::kInvalidArgument},
    {"Invalid Session TTL", Code::kInvalidArgument, Reason::kInvalidTtl},
    {"Session TTL '", Code::kInvalidArgument, Reason::kInvalidTtl},
    {"Invalid Behavior", Code::kInvalidArgument},
    {"Missing node registration", Code::kInternal, Reason::kNodeNotRegistered},
    {"Missing check '", Code::kInternal, Reason::kCheckNotRegistered},
    {"Unknown check ", Code::kInternal, Reason::kUnknownCheck},
    {"CheckID \"", Code::kInternal, Reason::kUnknownCheck},
    {"Unknown service ", Code::kInternal, Reason::kUnknownService},
    {"unknown service ID", Code::kInternal, Reason::kUnknownService},
    {"ServiceID \"", Code::kInternal, Reason::kUnknownService},
    {"No service registered with ID", Code::kInternal, Reason::kUnknownService},
    {"unknown service", Code::kInternal, Reason::kNoSuchMethod},
    {"the servers cannot run the check", Code::kInvalidArgument},
    {"no leader is known, or a majority", Code::kUnavailable},
    {"this server has not yet applied", Code::kUnavailable},
    {"the leader has not reported", Code::kUnavailable},
    {"the caller stopped waiting", Code::kUnavailable},
    {"too many snapshots", Code::kResourceExhausted},
    {"the state is full", Code::kResourceExhausted},
    {"the state may be full", Code::kResourceExhausted},
    {"the change is too large", Code::kResourceExhausted, Reason::kTooLarge},
};

/// How Go and yamux describe a connection that broke after a request was sent.
constexpr std::string_view kBrokenConnection[] = {
    "EOF",           "unexpected EOF",    "i/o ",
    "connection ",   "broken pipe",       "read tcp",
    "write tcp",     "use of closed",     "session shutdown",
    "stream closed", "keepalive timeout", "msgpack decode error"};

/// What discoveryd says anywhere in the message of an unknown outcome.
constexpr std::string_view kUnknownOutcomePhrases[] = {"the change may have been made", "it may still commit",
                                                       "the write was committed"};

/// The text from the next clause on. Go joins an error and its cause with ": ", gRPC with "= ", and a list of
/// errors has bullets.
std::string_view next_clause(std::string_view text) {
  for (std::size_t at = 0; at + 1 < text.size(); ++at) {
    if (text[at] == '"') {
      for (++at; at < text.size() && text[at] != '"'; ++at) at += text[at] == '\\' ? 1U : 0U;
    } else if (text[at] == '\'' && (at == 0 || text[at - 1] == ' ')) {
      at = text.rfind('\'');  // nothing is escaped between these
    } else if (text[at + 1] == ' ' && (text[at] == ':' || text[at] == '=' || text[at] == '*')) {
      return text.substr(at + 2);
    }
  }
  return {};
}

/// The first known clause decides, since the later ones may repeat the request.
KnownClause classify_message(std::string_view text) {
  for (bool relayed = false; !text.empty(); text = next_clause(text)) {
    const auto* const known = std::ranges::find_if(
        kKnownClauses, [&](const KnownClause& each) { return text.starts_with(each.start); });
    if (known != std::end(kKnownClauses)) return *known;
    if (relayed &&
        std::ranges::any_of(kBrokenConnection, [&](std::string_view each) { return text.starts_with(each); }))
      return {text, Code::kUnknownOutcome};
    relayed |= text.starts_with("rpc error");
  }
  return {};
}

}  // namespace

Status no_leader() { return base::failure(Code::kUnavailable, Reason::kNoLeader, "No cluster leader"); }
Status no_path() { return base::failure(Code::kUnavailable, Reason::kNoPath, "No path to datacenter"); }

Status session_not_found(std::string_view id) {
  return {Code::kNotFound, "Session id '" + std::string(id) + "' not found"};
}
Status no_such_query(std::string_view id) {
  return invalid_argument("Cannot modify non-existent prepared query: '" + std::string(id) + "'");
}

Status parse_failure(std::string text, bool writes) {
  for (const std::string_view phrase : kUnknownOutcomePhrases)
    if (writes && text.find(phrase) != std::string::npos) return {Code::kUnknownOutcome, std::move(text)};
  auto [start, code, reason] = classify_message(text);
  if (code == Code::kNotLeader) code = writes ? Code::kInternal : Code::kUnavailable;
  if (code == Code::kUnknownOutcome && !writes) code = Code::kUnavailable;
  return base::failure(code, reason, std::move(text));
}

Status parse_failure(std::string text, Code code) {
  const Reason reason = classify_message(text).reason;
  return base::failure(code, reason, std::move(text));
}

}  // namespace discovery::model
