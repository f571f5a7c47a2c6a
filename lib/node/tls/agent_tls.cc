#include "lib/node/tls/agent_tls.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/trial.h"
#include "lib/node/settings.h"
#include "lib/node/tls/certificates.h"

namespace discovery::node {
namespace {

constexpr std::string_view kHttpsOnlyReply =
    "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

enum class TlsRole : std::uint8_t { kClient, kUnverifiedClient, kRpcServer, kHttpsServer, kGrpcServer };

/// OpenSSL refuses a list that repeats a name.
std::vector<std::string> curves_of(const agent::TlsStanza& stanza) {
  std::vector<std::string> curves;
  for (const std::string_view item : base::split(stanza.tls_ecdh_curves, ',')) {
    const std::string_view curve = base::trim(item);
    if (!curve.empty() && std::find(curves.begin(), curves.end(), curve) == curves.end())
      curves.emplace_back(curve);
  }
  return curves;
}

void warn_of_missing_curves(env::Env& env, const std::vector<agent::TlsStanza>& stanzas) {
  std::set<std::string> curves;
  for (const agent::TlsStanza& stanza : stanzas) {
    for (std::string& curve : curves_of(stanza)) curves.insert(std::move(curve));
  }
  for (const std::string& curve : curves) {
    if (!tls::Context::has_group(curve))
      env.log().write(
          Level::kWarn, "agent.tls",
          "tls_ecdh_curves: " + curve + " is not offered, because the installed OpenSSL lacks it");
  }
}

Status load_context(const agent::TlsStanza& stanza, TlsRole role, const AgentTls::Issued& issued,
                    std::shared_ptr<const tls::Context>& context) {
  const bool serves = role != TlsRole::kClient && role != TlsRole::kUnverifiedClient;
  tls::Context::Options options{
      .verify = serves ? *stanza.verify_incoming : role == TlsRole::kClient,
      .ca_file = stanza.ca_file,
      .ca_path = stanza.ca_path,
      .ca_text = stanza.ca_text + issued.roots,
      .cert_file = stanza.cert_file,
      .key_file = stanza.key_file,
      .identity_text = issued.identity.empty() ? stanza.identity_text : issued.identity,
      .only_1_3 = stanza.tls_min_version.ends_with('3'),
      .serves = serves};
  if (role == TlsRole::kGrpcServer) options.protocols = "h2";
  if (role == TlsRole::kHttpsServer) {
    options.plaintext_reply = kHttpsOnlyReply;
    // Browsers abort an HTTP/2 connection with a CBC suite (RFC 9113, section 9.2.2).
    options.protocols =
        stanza.tls_cipher_suites.find("_CBC_") == std::string::npos ? "h2,http/1.1" : "http/1.1";
  }
  for (const std::string_view suite : base::split(stanza.tls_cipher_suites, ','))
    if (!suite.empty()) options.cipher_suites.emplace_back(base::trim(suite));
  for (const std::string& curve : curves_of(stanza)) {
    if (tls::Context::has_group(curve)) options.groups += (options.groups.empty() ? "" : ":") + curve;
  }
  if (options.groups.empty() && !curves_of(stanza).empty())
    return invalid_argument("tls_ecdh_curves: the installed OpenSSL has none of " +
                            base::go_quote(stanza.tls_ecdh_curves) + "; X25519MLKEM768 needs OpenSSL 3.5");
  auto made = tls::Context::create(options);
  if (!made.ok()) return made.status();
  context = *std::move(made);
  return {};
}

Status load_peering_context(const agent::Config& config, const std::string& identity,
                            std::shared_ptr<const tls::Context>& context) {
  const agent::TlsStanza for_grpc = config.tls.complete(config.tls.grpc);
  agent::TlsStanza stanza;
  stanza.verify_incoming = false;
  stanza.tls_min_version = for_grpc.tls_min_version;
  stanza.tls_cipher_suites = for_grpc.tls_cipher_suites;
  stanza.tls_ecdh_curves = for_grpc.tls_ecdh_curves;
  return load_context(stanza, TlsRole::kGrpcServer, {.identity = identity}, context);
}

std::string server_name(const std::string& datacenter, const std::string& domain) {
  return "server." + datacenter + "." + domain.substr(0, domain.find_last_not_of('.') + 1);
}

bool can_try(const agent::Config& config, const agent::TlsStanza& rpc) {
  const bool is_issued = config.auto_encrypt.tls || config.auto_config.enabled;
  if (is_issued || !has_certificate(rpc) || !has_ca(rpc) || !(*rpc.verify_outgoing || *rpc.verify_incoming))
    return false;
  for (const std::string* path : {&rpc.ca_file, &rpc.ca_path, &rpc.cert_file, &rpc.key_file}) {
    if (std::error_code ignored;
        !path->empty() && (::access(path->c_str(), R_OK) != 0 || std::filesystem::is_other(*path, ignored)))
      return false;
  }
  return true;
}

AgentTls::RpcTrial run_trial(const agent::Config& config) {
  AgentTls::RpcTrial trial;
  agent::TlsStanza rpc = config.tls.complete(config.tls.internal_rpc);
  if (!can_try(config, rpc)) return trial;
  if (!config.server) rpc.verify_incoming = true;  // the servers' setting is not known
  const std::string name =
      config.server && *rpc.verify_server_hostname ? server_name(config.datacenter, config.domain) : "";
  std::shared_ptr<const tls::Context> client, server, open_server;
  Status status =
      load_context(rpc, config.server ? TlsRole::kClient : TlsRole::kUnverifiedClient, {}, client);
  if (status.ok()) status = load_context(rpc, TlsRole::kRpcServer, {}, server);
  rpc.verify_incoming = false;
  if (status.ok() && config.server) status = load_context(rpc, TlsRole::kRpcServer, {}, open_server);
  if (status.ok()) {
    trial.presenter = config.server ? open_server : client;
    trial.verifier = config.server ? client : server;
    trial.presenter_serves = config.server;
    trial.certificates = stanza_certificates(rpc);
    status = tls::try_handshake(*client, *server, name);
  }
  if (!status.ok())
    trial.result = invalid_argument("agents with this CA would refuse the certificate" +
                                    (rpc.cert_file.empty() ? "" : " " + rpc.cert_file) +
                                    (name.empty() ? "" : " for " + name) + ": " + status.message());
  return trial;
}

/// Checks the certificate of `holder` against the CAs of `peer`.
Status present_to(const AgentTls::RpcTrial& holder, const AgentTls::RpcTrial& peer) {
  return holder.presenter_serves ? tls::try_handshake(*peer.verifier, *holder.presenter, "")
                                 : tls::try_handshake(*holder.presenter, *peer.verifier, "");
}

bool is_out_of_date(const diagnosis::Certificate& certificate) {
  // OpenSSL uses the system's clock, not the environment's.
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  return certificate.kind != diagnosis::Symptom::kIssuedCertificate &&
         (now < certificate.not_before || now >= certificate.not_after);
}

bool stays_out_of_date(const diagnosis::Certificate& next,
                       const std::vector<diagnosis::Certificate>& in_use) {
  return is_out_of_date(next) && std::ranges::any_of(in_use, [&](const diagnosis::Certificate& old) {
           return old.kind == next.kind && old.source == next.source && is_out_of_date(old);
         });
}

/// Running peers are assumed to have the CAs that this agent has in use, and certificates like its own.
Status check_rpc_replacement(const AgentTls::RpcTrial& in_use, const AgentTls::RpcTrial& next) {
  if (!next.result.ok()) {
    // An expired certificate in use must not block other changes. If both trials fail, peers may trust other
    // CAs.
    const bool keeps_expired = std::ranges::any_of(
        next.certificates,
        [&](const diagnosis::Certificate& each) { return stays_out_of_date(each, in_use.certificates); });
    return in_use.result.ok() && !keeps_expired ? next.result : Status();
  }
  if (!in_use.verifier || !next.verifier) return {};
  const auto has_expired = [&](diagnosis::Symptom kind) {
    return std::ranges::any_of(in_use.certificates, [kind](const diagnosis::Certificate& each) {
      return each.kind == kind && is_out_of_date(each);
    });
  };
  const bool leaf_expired = has_expired(diagnosis::Symptom::kAgentCertificate);
  if (has_expired(diagnosis::Symptom::kAgentCa) || (!in_use.result.ok() && !leaf_expired)) return {};
  if (const Status status = present_to(next, in_use); !status.ok())
    return invalid_argument(
        "agents with the CA in use would refuse the new certificate: " + status.message() +
        "; to replace the CA, first add the new one to every agent's CAs and reload");
  if (const Status status = leaf_expired ? Status() : present_to(in_use, next); !status.ok())
    return invalid_argument("the new CAs would refuse agents with a certificate like the one in use: " +
                            status.message() + "; remove the old CA in a later reload");
  return {};
}

Status check_dates(const AgentTls::Setup& in_use, const AgentTls::Setup& next) {
  for (const diagnosis::Certificate& each : next.certificates) {
    if (is_out_of_date(each) && !stays_out_of_date(each, in_use.certificates))
      return invalid_argument("a certificate" + (each.source.empty() ? "" : " in " + each.source) +
                              " has expired or is not valid yet");
  }
  return {};
}

}  // namespace

bool accepts_peers(const agent::Config& config) {
  return config.server && config.connect_enabled && config.peering_enabled &&
         config.ports.grpc_tls != agent::kPortOff;
}

Status try_rpc_certificate(const agent::Config& config) { return run_trial(config).result; }

Result<AgentTls::Setup> AgentTls::load(const agent::Config& config) const {
  const agent::TlsStanza https = config.tls.complete(config.tls.https);
  const agent::TlsStanza rpc = config.tls.complete(config.tls.internal_rpc);
  const agent::TlsStanza for_grpc = config.tls.complete(config.tls.grpc);
  for (const std::string& version : {https.tls_min_version, for_grpc.tls_min_version, rpc.tls_min_version}) {
    if (!version.ends_with('0') && !version.ends_with('1')) continue;
    env_.log().write(Level::kWarn, "agent.tls",
                     "tls_min_version " + version + " is not supported: peers must speak TLS 1.2 or later");
    break;
  }
  warn_of_missing_curves(env_, {https, rpc, for_grpc});
  Setup setup;
  setup.verify_incoming = *rpc.verify_incoming;
  setup.verify_server_hostname = *rpc.verify_server_hostname;
  setup.https_handshake_timeout = config.limits.https_handshake_timeout;
  setup.datacenter = config.datacenter;
  setup.domain = config.domain;
  setup.awaits_certificate = config.auto_encrypt.tls && issued_.identity.empty();
  Status status;
  const Issued own{.identity = issued_.identity};
  if (config.ports.https != agent::kPortOff && (has_certificate(https) || !own.identity.empty()))
    status = load_context(https, TlsRole::kHttpsServer, has_certificate(https) ? Issued() : own, setup.https);
  const bool grpc_auto = config.tls.grpc_use_auto_cert && !has_certificate(for_grpc);
  setup.grpc_awaits_certificate = grpc_auto && setup.awaits_certificate;
  if (status.ok() && config.ports.grpc_tls != agent::kPortOff &&
      (grpc_auto ? !own.identity.empty() : has_certificate(for_grpc)))
    status = load_context(for_grpc, TlsRole::kGrpcServer, grpc_auto ? own : Issued(), setup.grpc);
  if (status.ok() && !peering_identity_.empty())
    status = load_peering_context(config, peering_identity_, setup.peering);
  if (status.ok() && config.server && has_certificate(rpc))
    status = load_context(rpc, TlsRole::kRpcServer, issued_, setup.incoming);
  if (status.ok() && (config.auto_encrypt.allow_tls || config.auto_config.authorizes)) {
    agent::TlsStanza open = rpc;
    open.verify_incoming = false;
    status = load_context(open, TlsRole::kRpcServer, {}, setup.enrolling);
  }
  // Who demands TLS of others is among those who demand it of him. Never is a server believed by the mesh's
  // roots.
  if (status.ok() &&
      (*rpc.verify_outgoing || *rpc.verify_incoming || config.auto_encrypt.tls || config.auto_config.enabled))
    status = load_context(rpc, TlsRole::kClient, own, setup.outgoing);
  if (status.ok() && config.enable_agent_tls_for_checks)
    status = load_for_checks(config, config.server_name, setup.checks);
  refusal_ = status;
  if (!status.ok()) return status;
  setup.rpc = run_trial(config);
  setup.certificates = configured_certificates(config);
  if (auto issued = read_validity(diagnosis::Symptom::kIssuedCertificate, issued_.identity))
    setup.certificates.push_back(*std::move(issued));
  return setup;
}

Status AgentTls::load_for_checks(const agent::Config& config, const std::string& server_name,
                                 ForChecks& checks) const {
  const agent::TlsStanza rpc = config.tls.complete(config.tls.internal_rpc);
  checks.server_name = server_name.empty() ? config.node_name : server_name;
  if (Status status = load_context(rpc, TlsRole::kClient, issued_, checks.verified); !status.ok())
    return status;
  return load_context(rpc, TlsRole::kUnverifiedClient, issued_, checks.unverified);
}

Status AgentTls::check_replacement(const Setup& next) const {
  Status status = check_rpc_replacement(setup_.rpc, next.rpc);
  if (status.ok()) status = check_dates(setup_, next);
  refusal_ =
      status.ok() ? status : invalid_argument(status.message() + "; the previous TLS settings stay in use");
  return refusal_;
}

void AgentTls::use(Setup setup) {
  if (!setup.rpc.result.ok() && setup.rpc.result != setup_.rpc.result)
    env_.log().write(Level::kWarn, "agent.tls", setup.rpc.result.message());
  setup_ = std::move(setup);
  if (checks_listener_) checks_listener_(setup_.checks);
}

std::optional<std::chrono::system_clock::time_point> AgentTls::certificate_expiry() const {
  const auto& context = setup_.incoming ? setup_.incoming : setup_.outgoing;
  return context ? context->certificate_expiry() : std::nullopt;
}

Status AgentTls::take(const agent::Config& config, Issued issued) {
  std::swap(issued_, issued);
  Result<Setup> setup = load(config);
  // The files were read again, and may be those that a reload has refused.
  Status status = setup.ok() && setup_.rpc.verifier ? check_replacement(*setup) : setup.status();
  status.ok() ? use(*setup) : std::swap(issued_, issued);
  return status;
}

Status AgentTls::set_peering_identity(const agent::Config& config, std::string name, std::string identity) {
  if (Status status = load_peering_context(config, identity, setup_.peering); !status.ok()) return status;
  peering_name_ = std::move(name);
  peering_identity_ = std::move(identity);
  return {};
}

PortTls AgentTls::https() const { return {setup_.https, timeout_or_none(setup_.https_handshake_timeout)}; }

void AgentTls::secure(std::unique_ptr<env::Stream> stream, rpc::Protocol protocol, rpc::Port::Take secured) {
  const bool enrols = protocol == rpc::Protocol::kEnrolment;
  if (enrols && !setup_.enrolling)
    return complain(
        stream->remote(),
        "it requests a certificate, and neither auto_encrypt.allow_tls nor auto_config.authorization is set");
  acceptor_.accept(std::move(stream), {enrols ? setup_.enrolling : setup_.incoming, kHandshakeTimeout},
                   [secured = std::move(secured)](std::unique_ptr<env::Stream> ready, bool) {
                     secured(std::move(ready));
                   });
}

bool AgentTls::admits(const env::Stream& stream, rpc::Protocol protocol, bool secured) {
  if (!setup_.verify_incoming) return true;
  if (!secured) {
    complain(stream.remote(), "it does not use TLS, and verify_incoming is set");
    return false;
  }
  if (protocol != rpc::Protocol::kRaft) return true;
  // The mesh's authority signs whatever host names it is asked for (CVE-2021-37219), but always with an ID.
  for (const std::string& uri : tls::peer_uris(stream)) {
    if (!model::parse_spiffe_id(uri)) continue;
    complain(stream.remote(), "it opens a Raft connection with a mesh certificate");
    return false;
  }
  // Else any client agent's certificate would be good for writing the log.
  const std::string name = server_name(setup_.datacenter, setup_.domain);
  if (!setup_.verify_server_hostname || tls::peer_is(stream, name)) return true;
  complain(stream.remote(), "it opens a Raft connection, and its certificate is not for " + name);
  return false;
}

rpc::ServerConnection::Dial AgentTls::dial(std::string datacenter, Duration timeout, rpc::Protocol greeting) {
  return [this, datacenter = std::move(datacenter), timeout, greeting](const std::string& address,
                                                                       rpc::ServerConnection::Opened done) {
    const auto to = env::Endpoint::parse(address, 0);
    if (!to) return done(invalid_argument("invalid server address: " + address));
    env_.connect(
        *to, timeout,
        lifetime_.guard([this, datacenter, greeting,
                         done = std::move(done)](Result<std::unique_ptr<env::Stream>> stream) mutable {
          if (setup_.awaits_certificate && greeting == rpc::Protocol::kTls)
            return done(Status(Code::kUnavailable, "this agent has not received its certificate yet"));
          if (!stream.ok() || !setup_.outgoing) return done(std::move(stream));
          greet({*std::move(stream), std::move(done), static_cast<char>(greeting)}, datacenter);
        }));
  };
}

void AgentTls::greet(Dialling dialling, const std::string& datacenter) {
  const std::uint64_t number = ++last_number_;
  Dialling& own = dialling_[number] = std::move(dialling);
  const auto end = [this, number, peer = own.stream->remote()](Result<std::unique_ptr<env::Stream>> result) {
    if (!result.ok()) complain(peer, result.status().message());
    dialling_.extract(number).mapped().done(std::move(result));
  };
  const std::string_view pieces[] = {{&own.greeting, 1}};
  own.stream->write(pieces, [this, &own, end, context = setup_.outgoing,
                             name = setup_.verify_server_hostname ? server_name(datacenter, setup_.domain)
                                                                  : ""](const Status& written) {
    if (!written.ok()) return end(written);
    own.handshake = tls::connect(env_, std::move(own.stream), context, {name}, kHandshakeTimeout, end);
  });
}

}  // namespace discovery::node
