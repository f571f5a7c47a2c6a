#include "lib/cluster/peering/service.h"

#include <memory>
#include <utility>

#include "lib/audit/audited_backend.h"
#include "lib/cluster/peering/channel.h"
#include "lib/cluster/peering/importer.h"
#include "lib/cluster/peering/manager.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/net/grpc/request_handler.h"

namespace discovery::peering {
namespace {

using grpc::StatusCode;

constexpr Duration kFirstMessageTimeout = std::chrono::seconds(10);
constexpr std::size_t kMaxFirstMessageBytes = 4096;

/// Shared by a call's handler and a Stream, since either may end first.
class AcceptedChannel final : public Channel {
 public:
  explicit AcceptedChannel(grpc::ServerCall& call) : call_(&call) {}

  void send(std::string_view message) override {
    if (call_ != nullptr) call_->send(message);
  }
  void finish_sending() override {}  // a server cannot half-close
  bool writable() const override { return call_ != nullptr && call_->writable(); }
  void set_paused(bool paused) override {
    if (call_ != nullptr) call_->set_paused(paused);
  }
  void close(StatusCode code, std::string_view reason) override {
    close_code_ = code;
    if (call_ != nullptr) call_->finish(code, reason);
  }
  /// kOk while it is open.
  StatusCode close_code() const { return close_code_; }

  void set_authorized() {
    if (call_ != nullptr) call_->set_authorized();
  }

  void on_call_ended() {
    call_ = nullptr;
    if (handler() != nullptr) handler()->on_end(StatusCode::kUnavailable, "the dialer has disconnected");
  }

 private:
  grpc::ServerCall* call_;
  StatusCode close_code_ = StatusCode::kOk;
};

std::unique_ptr<env::Timer> limit_wait(env::Env& env, grpc::ServerCall& call) {
  std::unique_ptr<env::Timer> timer = env.make_timer();
  timer->start(kFirstMessageTimeout,
               [&call] { call.finish(StatusCode::kDeadlineExceeded, "timed out waiting for the request"); });
  return timer;
}

class StreamHandler final : public grpc::CallHandler {
 public:
  StreamHandler(env::Env& env, grpc::ServerCall& call, Service::FindManager manager, audit::Log* log)
      : manager_(std::move(manager)),
        origin_{log, "grpc", call.remote_address(), call.path()},
        channel_(std::make_shared<AcceptedChannel>(call)),
        waiting_(limit_wait(env, call)) {}
  ~StreamHandler() override { channel_->on_call_ended(); }
  StreamHandler(const StreamHandler&) = delete;
  StreamHandler& operator=(const StreamHandler&) = delete;

  void on_message(std::string_view bytes) override {
    if (channel_->handler() != nullptr) return channel_->handler()->on_message(bytes);
    waiting_->cancel();
    Manager* const manager = manager_();
    if (manager == nullptr)
      return channel_->close(StatusCode::kFailedPrecondition, "this server is not the leader");
    const Result<Message> message = decode_message(bytes.size() > kMaxFirstMessageBytes ? "" : bytes);
    const Open* const open = message.ok() ? std::get_if<Open>(&*message) : nullptr;
    if (open == nullptr)
      return channel_->close(StatusCode::kInvalidArgument, "the first message must be Open");
    manager->accept(*open, channel_);
    if (origin_.log != nullptr) record(open->peering_id);
    channel_->set_authorized();  // without effect if the manager has closed it
  }
  void on_half_close() override { channel_->close(StatusCode::kOk, {}); }
  void on_writable() override {
    if (channel_->handler() != nullptr) channel_->handler()->on_writable();
  }

 private:
  /// A peer logs in with the secret of its stream.
  void record(const std::string& peering_id) const {
    audit::Entry entry(origin_, std::nullopt);
    entry.describe({"peering.connect", peering_id});
    const StatusCode code = channel_->close_code();
    entry.finish_as(code == StatusCode::kOk                 ? "ok"
                    : code == StatusCode::kPermissionDenied ? "denied"
                                                            : "failed",
                    {});
  }

  const Service::FindManager manager_;
  const audit::Origin origin_;
  const std::shared_ptr<AcceptedChannel> channel_;
  const std::unique_ptr<env::Timer> waiting_;
};

class ExchangeHandler final : public grpc::RequestHandler {
 public:
  ExchangeHandler(env::Env& env, grpc::ServerCall& served, model::Backend& backend, audit::Log* log)
      : RequestHandler(env, served),
        backend_(backend, {log, "grpc", served.remote_address(), served.path()}) {}

 private:
  void on_request(std::string_view bytes) override {
    const Result<model::SecretStep> step = decode_exchange(bytes);
    if (!step.ok()) return call().finish(StatusCode::kInvalidArgument, step.status().message());
    backend_.apply(peering_command(model::PeeringVerb::kExchangeSecret, {}, *step), {})
        .then(lifetime_.guard([this](const Result<model::Outcome>& outcome) {
          if (!outcome.ok()) {
            const bool denied = outcome.status().code() == Code::kPermissionDenied;
            return call().finish(denied ? StatusCode::kPermissionDenied : StatusCode::kUnavailable,
                                 outcome.status().message());
          }
          call().send(encode_names({outcome->id.str()}));
          call().finish(StatusCode::kOk, {});
        }));
  }

  audit::AuditedBackend backend_;
  base::Lifetime lifetime_;
};

}  // namespace

Service::Service(env::Env& env, grpc::Server& server, model::Backend& backend, const FindManager& manager,
                 audit::Log* audit)
    : server_(server) {
  server_.add_method(std::string(kStreamMethod), [&env, manager, audit](grpc::ServerCall& call) {
    return std::make_unique<StreamHandler>(env, call, manager, audit);
  });
  server_.add_method(std::string(kExchangeMethod), [&env, &backend, audit](grpc::ServerCall& call) {
    return std::make_unique<ExchangeHandler>(env, call, backend, audit);
  });
}

Service::~Service() {
  server_.remove_method(kStreamMethod);
  server_.remove_method(kExchangeMethod);
}

}  // namespace discovery::peering
