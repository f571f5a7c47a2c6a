#include "lib/frontend/dataplane/service.h"

#include <memory>
#include <optional>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/net/grpc/request_handler.h"

namespace discovery::dataplane {
namespace {

grpc::StatusCode status_code(const Status& status) {
  using grpc::StatusCode;
  if (status.message().ends_with("ACL support disabled") ||
      status.message().ends_with("must be enabled in order to use this endpoint"))
    return StatusCode::kFailedPrecondition;
  switch (status.code()) {
    case Code::kInvalidArgument:
      return StatusCode::kInvalidArgument;
    case Code::kNotFound:
      return StatusCode::kNotFound;
    case Code::kPermissionDenied:
      return StatusCode::kPermissionDenied;
    case Code::kUnauthenticated:
      return StatusCode::kUnauthenticated;
    case Code::kResourceExhausted:
      return StatusCode::kResourceExhausted;
    case Code::kFailedPrecondition:
      return StatusCode::kFailedPrecondition;
    case Code::kInternal:
      return StatusCode::kInternal;
    default:
      return StatusCode::kUnavailable;
  }
}

}  // namespace

class Service::Handler final : public grpc::RequestHandler {
 public:
  Handler(const Service& service, const Method& method, grpc::ServerCall& served)
      : RequestHandler(service.env_, served), service_(service), method_(method) {}

 private:
  void on_request(std::string_view message) override {
    request_ = {std::string(message), std::string(call().metadata("x-consul-token"))};
    method_.token == Method::Token::kIgnored ? evaluate() : authenticate();
  }

  void authenticate() {
    model::Read read;
    read.call.token = request_.token;
    service_.tokens_.query(model::GetIdentity{}, std::move(read))
        .then(lifetime_.guard([this](const Result<model::Answer>& answer) {
          if (!answer.ok()) return respond(answer.status());
          for (const acl::IdentityPtr& caller : std::get<model::Identities>(answer->value()))
            request_.caller = caller;
          if (method_.token == Method::Token::kNotAnonymous && request_.caller &&
              request_.caller->accessor == acl::kAnonymous)
            return respond(Status(Code::kUnauthenticated,
                                  "this method needs an ACL token in the metadata x-consul-token"));
          evaluate();
        }));
  }

  void evaluate() {
    method_.evaluate(service_.context_, request_)
        .then(lifetime_.guard([this](const Result<std::string>& response) { respond(response); }));
  }

  void respond(const Result<std::string>& response) {
    if (!response.ok()) return call().finish(status_code(response.status()), response.status().message());
    if (sent_ != *response && call().writable()) call().send(sent_.emplace(*response));
    if (!method_.streams) return call().finish(grpc::StatusCode::kOk, {});
    timer_->start(kStreamInterval, [this] { authenticate(); });
  }

  const Service& service_;
  const Method& method_;
  Request request_;
  std::optional<std::string> sent_;
  const std::unique_ptr<env::Timer> timer_ = service_.env_.make_timer();
  base::Lifetime lifetime_;
};

Service::Service(env::Env& env, grpc::Server& server, model::Backend& tokens, Context context)
    : env_(env), server_(server), tokens_(tokens), context_(std::move(context)) {
  for (const Method& method : server_methods())
    server_.add_method(std::string(method.path), [this, &method](grpc::ServerCall& call) {
      return std::make_unique<Handler>(*this, method, call);
    });
}

Service::~Service() {
  for (const Method& method : server_methods()) server_.remove_method(method.path);
}

}  // namespace discovery::dataplane
