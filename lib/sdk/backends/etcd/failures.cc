#include "lib/sdk/backends/etcd/failures.h"

#include <array>
#include <string_view>

#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends::etcd {
namespace {

struct KnownError {
  std::string_view prefix;
  Effect effect;
  Code code;
  base::Reason reason = base::Reason::kNone;
};

/// Older versions pass on some errors of their package auth untranslated.
constexpr auto kKnownErrors = std::to_array<KnownError>({
    {"etcdserver: invalid auth token", Effect::kStaleToken, Code::kUnauthenticated},
    {"auth: invalid auth token", Effect::kStaleToken, Code::kUnauthenticated},
    {"etcdserver: revision of auth store is old", Effect::kStaleToken, Code::kUnavailable},
    {"auth: revision in header is old", Effect::kStaleToken, Code::kUnavailable},
    {"etcdserver: authentication failed", Effect::kRefused, Code::kUnauthenticated},
    {"etcdserver: authentication is not enabled", Effect::kRefused, Code::kFailedPrecondition,
     base::Reason::kAclsDisabled},
    {"etcdserver: no leader", Effect::kWrongMember, Code::kUnavailable, base::Reason::kNoLeader},
    {"etcdserver: not leader", Effect::kWrongMember, Code::kUnavailable, base::Reason::kNoLeader},
    {"etcdserver: not capable", Effect::kWrongMember, Code::kUnavailable},
    {"etcdserver: rpc not supported for learner", Effect::kWrongMember, Code::kUnavailable},
    {"etcdserver: too many requests", Effect::kRefused, Code::kUnavailable},
    {"etcdserver: too many operations", Effect::kRefused, Code::kResourceExhausted, base::Reason::kTooLarge},
    {"etcdserver: request is too large", Effect::kRefused, Code::kResourceExhausted, base::Reason::kTooLarge},
    {"grpc: received message larger than max", Effect::kRefused, Code::kResourceExhausted,
     base::Reason::kTooLarge},
    {"trying to send message larger than max", Effect::kRefused, Code::kResourceExhausted,
     base::Reason::kTooLarge},
    {"etcdserver: mvcc: required revision has been compacted", Effect::kRefused, Code::kUnavailable,
     base::Reason::kCompacted},
    // The gRPC proxy replaces the status codes of these with UNKNOWN.
    {"etcdserver: permission denied", Effect::kRefused, Code::kPermissionDenied},
    {"etcdserver: requested lease not found", Effect::kRefused, Code::kNotFound},
    {"etcdserver: mvcc: database space exceeded", Effect::kRefused, Code::kResourceExhausted},
});

Failure classify_transport(const Status& cause) {
  if (cause.code() == Code::kResourceExhausted) return {Effect::kRefused, cause};
  if (cause.code() == Code::kFailedPrecondition)
    return {Effect::kMaybeApplied, {Code::kUnavailable, cause.message() + "; does it expect TLS?"}};
  return {base::reason_of(cause) == base::Reason::kNotBegun ? Effect::kWrongMember : Effect::kMaybeApplied,
          with_code(Code::kUnavailable, cause)};
}

}  // namespace

Failure classify(const Result<http2::Response>& response) {
  if (!response.ok()) return classify_transport(response.status());
  const grpc::CallStatus status = grpc::status_of(*response);
  const auto as = [&](Effect effect, Code code) { return Failure{effect, {code, status.message}}; };
  if (status.message == "etcdserver: user name is empty")
    return {Effect::kStaleToken,
            {Code::kUnauthenticated, "etcd requires a user: etcd://USER:PASSWORD@HOST:PORT/PREFIX"}};
  for (const KnownError& known : kKnownErrors) {
    if (status.message.starts_with(known.prefix))
      return {known.effect, base::failure(known.code, known.reason, status.message)};
  }
  switch (status.code) {
    case grpc::StatusCode::kOk:
      return {Effect::kMaybeApplied,
              {Code::kUnavailable, "the call has ended without the expected response"}};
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
