#include "lib/frontend/dataplane/service.h"

#include <memory>
#include <optional>
#include <utility>

#include "lib/audit/audited_backend.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/acl/share.h"
#include "lib/model/mesh/public_grpc.h"
#include "lib/net/grpc/request_handler.h"
#include "lib/net/grpc/status.h"

namespace discovery::dataplane {

class Service::Handler final : public grpc::RequestHandler {
 public:
  Handler(const Service& service, const Method& method, grpc::ServerCall& served)
      : RequestHandler(service.env_, served), service_(service), method_(method) {}

 private:
  void on_request(std::string_view message) override {
    request_ = {method_.path, std::string(message), std::string(call().metadata("x-consul-token"))};
    method_.token == Method::Token::kUnchecked ? evaluate() : authenticate(service_.context_.backend);
  }

  /// Only a call's first check counts toward the read rate limit.
  void authenticate(model::Backend& backend) {
    model::Read read;
    read.call.token = request_.token;
    backend.query(model::GetIdentity{}, std::move(read))
        .then(lifetime_.guard([this](const Result<model::Answer>& answer) {
          if (!answer.ok()) return respond(answer.status());
          for (const acl::IdentityPtr& caller : std::get<model::Identities>(answer->value()))
            request_.caller = caller;
          if (method_.token == Method::Token::kNotAnonymous && request_.caller &&
              request_.caller->accessor == acl::kAnonymous)
            return respond(Status(Code::kUnauthenticated,
                                  "this method needs an ACL token in the metadata x-consul-token"));
          if (acl::share_for(request_.caller) == acl::Share::kWhole) call().set_authorized();
          evaluate();
        }));
  }

  void evaluate() {
    method_.evaluate(model::public_grpc::is_write(method_.path) ? writing_ : service_.context_, request_)
        .then(lifetime_.guard([this](const Result<std::string>& response) { respond(response); }));
  }

  void respond(const Result<std::string>& response) {
    if (!response.ok() && origin_.log != nullptr && !model::public_grpc::is_write(method_.path))
      audit::Entry(origin_, request_.token).finish(response.status());
    if (!response.ok())
      return call().finish(grpc::failure_status(model::public_grpc::failure_code(response.status())),
                           response.status().message());
    if (sent_ != *response && call().writable()) call().send(sent_.emplace(*response));
    if (!method_.streams) return call().finish(grpc::StatusCode::kOk, {});
    timer_->start(kStreamInterval, [this] { authenticate(service_.tokens_); });
  }

  const Service& service_;
  const Method& method_;
  const audit::Origin origin_{service_.audit_, "grpc", call().remote_address(), method_.path};
  audit::AuditedBackend audited_{service_.context_.backend, origin_};
  const Context writing_{audited_, service_.context_.server, service_.context_.datacenter};
  Request request_;
  std::optional<std::string> sent_;
  const std::unique_ptr<env::Timer> timer_ = service_.env_.make_timer();
  base::Lifetime lifetime_;
};

Service::Service(env::Env& env, grpc::Server& server, model::Backend& tokens, Context context,
                 audit::Log* audit)
    : env_(env), server_(server), tokens_(tokens), context_(std::move(context)), audit_(audit) {
  for (const Method& method : server_methods())
    server_.add_method(std::string(method.path), [this, &method](grpc::ServerCall& call) {
      return std::make_unique<Handler>(*this, method, call);
    });
}

Service::~Service() {
  for (const Method& method : server_methods()) server_.remove_method(method.path);
}

}  // namespace discovery::dataplane
