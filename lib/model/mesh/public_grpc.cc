#include "lib/model/mesh/public_grpc.h"

#include <memory>
#include <utility>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/acl/acl.h"
#include "lib/model/errors.h"
#include "lib/model/mesh/authority.h"

namespace discovery::model::public_grpc {
namespace {

using codec::ProtobufReader;
using codec::ProtobufWriter;

using Respond = Result<std::string> (*)(const Result<Outcome>& outcome);

Async<std::string> respond_to(Async<Outcome> write, Respond respond) {
  return Async<std::string>::pending(
      [applied = std::make_unique<Async<Outcome>>(std::move(write)), respond](auto done) {
        applied->then([respond, done = std::move(done)](const Result<Outcome>& outcome) mutable {
          done(respond(outcome));
        });
      });
}

Result<std::string> login_response(const Result<Outcome>& outcome) {
  const Status& status = outcome.status();
  if (base::reason_of(status) == base::Reason::kNoAuthMethod) return invalid_argument(status.message());
  if (status.code() == Code::kInternal || status.code() == Code::kInvalidArgument)
    return base::failure(Code::kUnauthenticated, base::reason_of(status), status.message());
  if (!status.ok()) return status;
  const auto& token = std::get<AclTokenPtr>(std::get<AclRecords>(outcome->details->value()).at(0));
  std::string out, record;
  ProtobufWriter(record).field(1, token->accessor);
  ProtobufWriter(record).field(2, token->secret);
  ProtobufWriter(out).bytes(1, record);
  return out;
}

Async<std::string> login(Backend& backend, ProtobufReader& reader) {
  auto change = std::make_shared<AclChange>(LoginRequest().change);
  Call call;
  reader.field(1, change->ids.front());
  reader.field(2, change->bearer);
  reader.field(3, change->meta);
  reader.field(6, call.datacenter);
  if (Status status = check_tenancy(reader); !status.ok()) return status;
  return respond_to(backend.apply(AclCommand{std::move(change)}, std::move(call)), login_response);
}

Result<std::string> logout_response(const Result<Outcome>& outcome) {
  if (outcome.ok() || base::reason_of(outcome.status()) == base::Reason::kAclNotFound) return std::string();
  return outcome.status();
}

Async<std::string> logout(Backend& backend, ProtobufReader& reader) {
  Call call;
  reader.field(1, call.token);
  reader.field(2, call.datacenter);
  if (!reader.ok()) return malformed();
  if (call.token.empty()) return invalid_argument("a token is required");
  auto change = std::make_shared<AclChange>();
  change->verb = AclVerb::kLogout;
  return respond_to(backend.apply(AclCommand{std::move(change)}, std::move(call)), logout_response);
}

Result<std::string> sign_response(const Result<Outcome>& outcome) {
  const Status& status = outcome.status();
  std::string_view message = status.message();
  while (message.starts_with(kRelayedFailure)) message.remove_prefix(kRelayedFailure.size());
  if (message.starts_with("Rate limit reached")) return Status(Code::kResourceExhausted, status.message());
  if (status.code() == Code::kInternal && !message.starts_with("CA is uninitialized"))
    return base::failure(Code::kInvalidArgument, base::reason_of(status), status.message());
  if (!status.ok()) return status;
  std::string out;
  ProtobufWriter(out).field(2, std::get<Names>(outcome->details->value()).at(0));
  return out;
}

Async<std::string> sign(Backend& backend, ProtobufReader& reader, std::string token) {
  auto change = std::make_shared<AuthorityChange>();
  change->verb = AuthorityVerb::kSign;
  reader.field(1, change->request);
  if (!reader.ok()) return malformed();
  if (change->request.empty()) return invalid_argument("a CSR is required");
  return respond_to(backend.apply(AuthorityCommand{std::move(change)}, {.token = std::move(token)}),
                    sign_response);
}

}  // namespace

Async<std::string> apply_write(Backend& backend, std::string_view path, std::string_view message,
                               std::string token) {
  ProtobufReader reader(message, kMaxFields);
  if (path == kLogin) return login(backend, reader);
  if (path == kLogout) return logout(backend, reader);
  return sign(backend, reader, std::move(token));
}

Code failure_code(const Status& failure) {
  using enum base::Reason;
  for (const base::Reason disabled :
       {kAclsDisabled, kConnectDisabled, kPeeringDisabled, kTokensNotReplicated}) {
    if (base::reason_of(failure) == disabled) return Code::kFailedPrecondition;
  }
  return failure.code();
}

Status malformed() { return invalid_argument("the request is malformed"); }

Status check_tenancy(ProtobufReader& reader) {
  for (const unsigned number : {4U, 5U}) {
    std::string name;
    reader.field(number, name);
    if (!name.empty() && !base::equal_ignoring_case(name, "default"))
      return invalid_argument("namespaces and partitions are Consul Enterprise features");
  }
  return reader.ok() ? Status() : malformed();
}

}  // namespace discovery::model::public_grpc
