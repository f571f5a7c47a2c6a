#include "lib/node/agent_tls.h"

#include <algorithm>
#include <utility>

#include "lib/base/strings.h"

namespace discovery::node {
namespace {

Status load_context(const agent::TlsStanza& stanza, bool serves,
                    std::shared_ptr<const tls::Context>& context) {
  tls::Context::Options options{.verify = !serves || *stanza.verify_incoming,
                                .ca_file = stanza.ca_file,
                                .ca_path = stanza.ca_path,
                                .cert_file = stanza.cert_file,
                                .key_file = stanza.key_file,
                                .only_1_3 = stanza.tls_min_version.ends_with('3'),
                                .serves = serves};
  for (const std::string_view suite : base::split(stanza.tls_cipher_suites, ','))
    if (!suite.empty()) options.cipher_suites.emplace_back(base::trim(suite));
  auto made = tls::Context::create(options);
  if (!made.ok()) return made.status();
  context = *std::move(made);
  return {};
}

}  // namespace

class AgentTls::HttpsListener final : public env::Listener {
 public:
  HttpsListener(AgentTls& owner, std::unique_ptr<env::Listener> plain)
      : owner_(owner), plain_(std::move(plain)) {}

  void start(Accepted accepted) override {
    accepted_ = std::make_shared<Accepted>(std::move(accepted));
    plain_->start([this](std::unique_ptr<env::Stream> stream) {
      owner_.accept(std::move(stream), owner_.setup_.https,
                    [weak = std::weak_ptr(accepted_)](std::unique_ptr<env::Stream> secured) {
                      if (const auto take = weak.lock()) (*take)(std::move(secured));
                    });
    });
  }
  const env::Endpoint& local() const override { return plain_->local(); }

 private:
  AgentTls& owner_;
  std::shared_ptr<Accepted> accepted_;
  const std::unique_ptr<env::Listener> plain_;
};

Result<AgentTls::Setup> AgentTls::load(const agent::Config& config) {
  const agent::TlsStanza https = config.tls.complete(config.tls.https);
  const agent::TlsStanza rpc = config.tls.complete(config.tls.internal_rpc);
  Setup setup;
  setup.verify_incoming = *rpc.verify_incoming;
  setup.verify_server_hostname = *rpc.verify_server_hostname;
  setup.datacenter = config.datacenter;
  setup.domain = config.domain.substr(0, config.domain.find_last_not_of('.') + 1);
  Status status;
  if (config.ports.https != agent::kPortOff && !https.cert_file.empty())
    status = load_context(https, true, setup.https);
  if (status.ok() && config.server && !rpc.cert_file.empty())
    status = load_context(rpc, true, setup.incoming);
  // Who demands TLS of others is among those who demand it of him.
  if (status.ok() && (*rpc.verify_outgoing || *rpc.verify_incoming))
    status = load_context(rpc, false, setup.outgoing);
  if (!status.ok()) return status;
  return setup;
}

std::unique_ptr<env::Listener> AgentTls::https(std::unique_ptr<env::Listener> plain) {
  return std::make_unique<HttpsListener>(*this, std::move(plain));
}

void AgentTls::secure(std::unique_ptr<env::Stream> stream, rpc::Port::Take secured) {
  accept(std::move(stream), setup_.incoming, std::move(secured));
}

void AgentTls::accept(std::unique_ptr<env::Stream> stream, const std::shared_ptr<const tls::Context>& context,
                      rpc::Port::Take secured) {
  const env::Endpoint peer = stream->remote();
  if (!context) return complain(peer, "it speaks TLS, and this agent has no cert_file");
  if (accepting_.size() >= kMostHandshakes) accepting_.erase(accepting_.begin());
  const std::uint64_t number = ++last_number_;
  accepting_[number] = tls::accept(
      env_, std::move(stream), context, kHandshakeTimeout,
      [this, number, peer, secured = std::move(secured)](Result<std::unique_ptr<env::Stream>> result) {
        accepting_.erase(number);
        result.ok() ? secured(*std::move(result)) : complain(peer, result.status().message());
      });
}

bool AgentTls::admits(const env::Stream& stream, rpc::Protocol protocol, bool secured) {
  if (!setup_.verify_incoming) return true;
  if (!secured) {
    complain(stream.remote(), "it speaks no TLS, and verify_incoming is set");
    return false;
  }
  // Else any client agent's certificate would be good for writing the log.
  const std::string name = server_name(setup_.datacenter);
  if (protocol != rpc::Protocol::kRaft || !setup_.verify_server_hostname || tls::peer_is(stream, name))
    return true;
  complain(stream.remote(), "it speaks Raft, and its certificate is not for " + name);
  return false;
}

rpc::ServerConnection::Dial AgentTls::dial(std::string datacenter, Duration timeout) {
  return [this, datacenter = std::move(datacenter), timeout](const std::string& address,
                                                             rpc::ServerConnection::Opened done) {
    const auto to = env::Endpoint::parse(address, 0);
    if (!to) return done(invalid_argument("no address of a server: " + address));
    env_.connect(*to, timeout,
                 [this, datacenter, life = std::weak_ptr(life_),
                  done = std::move(done)](Result<std::unique_ptr<env::Stream>> stream) mutable {
                   if (life.expired()) return;
                   if (!stream.ok() || !setup_.outgoing) return done(std::move(stream));
                   greet({*std::move(stream), std::move(done)}, datacenter);
                 });
  };
}

void AgentTls::greet(Dialling dialling, const std::string& datacenter) {
  static constexpr char kGreeting = static_cast<char>(rpc::Protocol::kTls);
  const std::uint64_t number = ++last_number_;
  Dialling& own = dialling_[number] = std::move(dialling);
  const auto end = [this, number, peer = own.stream->remote()](Result<std::unique_ptr<env::Stream>> result) {
    if (!result.ok()) complain(peer, result.status().message());
    dialling_.extract(number).mapped().done(std::move(result));
  };
  const std::string_view pieces[] = {{&kGreeting, 1}};
  own.stream->write(
      pieces, [this, &own, end, context = setup_.outgoing,
               name = setup_.verify_server_hostname ? server_name(datacenter) : ""](const Status& written) {
        if (!written.ok()) return end(written);
        own.handshake = tls::connect(env_, std::move(own.stream), context, {name}, kHandshakeTimeout, end);
      });
}

/// A flood of strangers is no flood of the log.
void AgentTls::complain(const env::Endpoint& peer, const std::string& why) {
  constexpr Duration kBurst = std::chrono::seconds(30);
  const Duration now = env_.clock().monotonic();
  if (complained_until_ > now + kBurst) return;
  complained_until_ = std::max(complained_until_, now) + std::chrono::seconds(1);
  env_.log().write(Level::kWarn, "agent.tls", "no connection with " + peer.to_string() + ": " + why);
}

}  // namespace discovery::node
