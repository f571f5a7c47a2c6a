#include "lib/backends/etcd/failures.h"

namespace discovery::backends::etcd {

Failure classify(const grpc::CallStatus& status) {
  const auto says = [&](const char* text) { return status.message.find(text) != std::string::npos; };
  const auto as = [&](Effect effect, Code code) { return Failure{effect, {code, status.message}}; };
  if (says("user name is empty"))
    return {Effect::kStaleToken,
            {Code::kUnauthenticated, "etcd requires a user: etcd://USER:PASSWORD@HOST:PORT/PREFIX"}};
  if (says("invalid auth token") || says("revision of auth store is old"))
    return as(Effect::kStaleToken, Code::kUnauthenticated);
  if (says("authentication failed")) return as(Effect::kRefused, Code::kUnauthenticated);
  if (says("no leader") || says("not capable") || says("not supported for learner"))
    return as(Effect::kWrongMember, Code::kUnavailable);
  if (says("too many operations") || says("too large")) return as(Effect::kRefused, Code::kResourceExhausted);
  if (says("too many requests")) return as(Effect::kRefused, Code::kUnavailable);
  switch (status.code) {
    case grpc::StatusCode::kInvalidArgument:
      return as(Effect::kRefused, Code::kInvalidArgument);
    case grpc::StatusCode::kNotFound:
      return as(Effect::kRefused, Code::kNotFound);
    case grpc::StatusCode::kPermissionDenied:
      return as(Effect::kRefused, Code::kPermissionDenied);
    case grpc::StatusCode::kUnauthenticated:
      return as(Effect::kRefused, Code::kUnauthenticated);
    case grpc::StatusCode::kResourceExhausted:
      return as(Effect::kRefused, Code::kResourceExhausted);
    case grpc::StatusCode::kFailedPrecondition:
      return as(Effect::kRefused, Code::kFailedPrecondition);
    case grpc::StatusCode::kUnimplemented:
      return {Effect::kRefused,
              {Code::kFailedPrecondition, "the server does not have etcd's v3 API: " + status.message}};
    default:
      return as(Effect::kMaybeApplied, Code::kUnavailable);
  }
}

}  // namespace discovery::backends::etcd
