#include "lib/frontend/dataplane/dns_service.h"

#include <span>
#include <string>
#include <utility>

#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/frontend/dns/message.h"
#include "lib/frontend/dns/tcp_server.h"
#include "lib/model/mesh/public_grpc.h"
#include "lib/net/grpc/request_handler.h"

namespace discovery::dataplane {
namespace {

constexpr std::string_view kDnsMethod = "/hashicorp.consul.dns.DNSService/Query";

}  // namespace

class DnsService::Handler final : public grpc::RequestHandler {
 public:
  Handler(DnsService& service, grpc::ServerCall& served)
      : RequestHandler(service.env_, served), service_(service) {}
  ~Handler() override { service_.waiting_.erase(ticket_); }
  Handler(const Handler&) = delete;
  Handler& operator=(const Handler&) = delete;

  void respond(std::span<const std::uint8_t> answer) {
    if (answer.empty())
      return call().finish(grpc::StatusCode::kInvalidArgument, "the message is not a DNS query");
    std::string out;
    codec::ProtobufWriter(out).bytes(1, std::string(answer.begin(), answer.end()));
    call().send(out);
    call().finish(grpc::StatusCode::kOk, {});
  }

 private:
  void on_request(std::string_view message) override {
    constexpr std::uint64_t kTcp = 1, kUdp = 2;
    std::string_view query;
    std::uint64_t protocol = 0;
    codec::ProtobufReader reader(message, model::public_grpc::kMaxFields);
    reader.field(1, query);
    reader.field(2, protocol);
    if (!reader.ok() || query.size() > dns::TcpServer::kMaxQueryBytes) return respond({});
    if (protocol != kTcp && protocol != kUdp)
      return call().finish(grpc::StatusCode::kInvalidArgument, "the protocol must be TCP or UDP");
    const auto client = base::IpAddress::parse(call().remote_address());
    dns::Responder& responder = service_.responder();
    const dns::Responder::Outcome outcome =
        responder.respond(std::vector<std::uint8_t>(query.begin(), query.end()),
                          protocol == kTcp ? dns::Transport::kTcp : dns::Transport::kUdp, service_.buffer_,
                          client ? client->bytes() : std::span<const std::uint8_t>());
    if (outcome.ticket == 0) return respond(std::span(service_.buffer_).first(outcome.size));
    ticket_ = outcome.ticket;
    service_.waiting_[ticket_] = this;
  }

  DnsService& service_;
  dns::Responder::Ticket ticket_ = 0;
};

DnsService::DnsService(env::Env& env, grpc::Server& server, Setup setup)
    : env_(env), server_(server), setup_(std::move(setup)) {
  server_.add_method(std::string(kDnsMethod),
                     [this](grpc::ServerCall& call) { return std::make_unique<Handler>(*this, call); });
}

DnsService::~DnsService() { server_.remove_method(kDnsMethod); }

dns::Responder& DnsService::responder() {
  const dns::ResponderSetup setup = setup_();
  if (!responder_) {
    responder_.emplace(setup,
                       [&env = env_, task = lifetime_.guard([this] { collect(); })] { env.post(task); });
    buffer_.resize(dns::kMaxMessageBytes);
  }
  if (std::exchange(zone_, setup.zone) != setup.zone) responder_->set_zone(zone_);
  return *responder_;
}

void DnsService::collect() {
  responder_->collect(buffer_, [this](dns::Responder::Ticket ticket, std::span<const std::uint8_t> answer) {
    if (const auto waiting = waiting_.extract(ticket)) waiting.mapped()->respond(answer);
  });
}

}  // namespace discovery::dataplane
