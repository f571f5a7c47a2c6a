#include "lib/node/tls/enrolment.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "lib/agent/cloud/entry.h"
#include "lib/audit/entry.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/net/tls/certificate.h"

namespace discovery::node {
namespace {

constexpr std::size_t kLongestPem = std::size_t{1} << 20;

/// Who is admitted by auto_config.
struct Introductions {
  model::AuthMethodPtr method;
  std::vector<std::string> assertions;
};

/// The stanza has the keys of a jwt auth method, with underscores, and durations as texts.
Introductions read_authorizer(const hcl::Value& stanza) {
  Introductions read;
  hcl::Value::Object config = stanza.as_object() != nullptr ? *stanza.as_object() : hcl::Value::Object();
  for (hcl::Member& member : config) {
    std::erase(member.key, '_');
    if (member.key.ends_with("leeway") && member.value.as_string() != nullptr) {
      if (const auto leeway = base::parse_go_duration(*member.value.as_string()); leeway.ok())
        member.value = hcl::Value(std::int64_t{leeway->count()});
    }
  }
  std::erase_if(config, [&](const hcl::Member& member) {
    if (member.key != "claimassertions" || member.value.as_list() == nullptr)
      return member.key == "allowreuse";
    for (const hcl::Value& one : *member.value.as_list()) auth::to_text(one, read.assertions.emplace_back());
    return true;
  });
  read.method = std::make_shared<const model::AuthMethod>(model::AuthMethod{
      .type = std::string(auth::kJwt), .config = {hcl::to_json(hcl::Value(std::move(config)))}});
  return read;
}

/// It will be signed by the servers' own right.
Status check_applicant(const rpc::Application& application) {
  const Result<tls::RequestedNames> names = tls::read_signing_request(application.request);
  if (!names.ok()) return names.status();
  const auto id = names->uris.size() == 1 ? model::parse_spiffe_id(names->uris[0]) : std::nullopt;
  if (id && id->kind == model::SpiffeId::Kind::kAgent && id->name == application.node) return {};
  return invalid_argument("the certificate signing request is not for the agent " +
                          base::go_quote(application.node));
}

model::Command signing(std::string request) {
  return model::AuthorityCommand{std::make_shared<const model::AuthorityChange>(
      model::AuthorityChange{.verb = model::AuthorityVerb::kSign, .request = std::move(request)})};
}

std::vector<std::string> configured_roots(env::Files& files, const agent::Config& config) {
  const agent::TlsStanza tls = config.tls.complete(config.tls.internal_rpc);
  std::vector<std::string> paths = {tls.ca_file}, roots;
  if (const auto names = files.list(tls.ca_path); names.ok() && !tls.ca_path.empty()) {
    for (const std::string& name : *names) paths.push_back(tls.ca_path + "/" + name);
  }
  // Certificates only: a key may lie beside them.
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----", kEnd = "-----END CERTIFICATE-----";
  std::vector<Result<std::string>> texts = {tls.ca_text};
  for (const std::string& path : paths) texts.push_back(base::decode_pem_file(files.read(path, kLongestPem)));
  for (const Result<std::string>& text : texts) {
    for (std::size_t end = 0; text.ok();) {
      const std::size_t begin = text->find(kBegin, end);
      end = text->find(kEnd, begin);
      if (end == std::string::npos) break;
      roots.push_back(text->substr(begin, end + kEnd.size() - begin) + "\n");
    }
  }
  return roots;
}

std::string agent_path(const agent::Config& config) {
  return "/agent/client/dc/" + config.datacenter + "/id/" + base::percent_encode(config.node_name);
}

/// Whoever signs it fills in the trust domain.
Result<tls::SigningRequest> own_request(const agent::Config& config) {
  std::vector<std::string> hosts = {"localhost", "127.0.0.1", "::1"};
  for (const auto* more : {&config.auto_encrypt.dns_san, &config.auto_encrypt.ip_san,
                           &config.auto_config.dns_sans, &config.auto_config.ip_sans})
    hosts.insert(hosts.end(), more->begin(), more->end());
  return tls::make_signing_request("spiffe://unknown" + agent_path(config), hosts);
}

std::string issued_folder(const agent::Config& config) { return config.data_dir + "/auto-config"; }
/// The names differ because auto_config takes its file as proof that it has stored the settings too.
std::string identity_file(const agent::Config& config) {
  return issued_folder(config) + (config.auto_config.enabled ? "/agent.pem" : "/auto-encrypt.pem");
}

Status store_identity(env::Files& files, const agent::Config& config, const std::string& identity) {
  if (config.data_dir.empty()) return {};
  const Status status = files.make_directory(issued_folder(config));
  return status.ok() ? files.replace(identity_file(config), identity) : status;
}

/// Whether a stored certificate is unexpired and names this agent.
bool is_own_and_unexpired(env::Env& env, const agent::Config& config, const std::string& identity) {
  const auto facts = tls::inspect_certificate(identity);
  return facts.ok() && facts->not_after > std::chrono::floor<std::chrono::seconds>(env.clock().wall()) &&
         facts->uris.size() == 1 && facts->uris[0].ends_with(agent_path(config));
}

constexpr base::Backoff kEnrolmentBackoff{std::chrono::milliseconds(250), IssuedCertificate::kSpread};

}  // namespace

// --- a server's part ---------------------------------------------------------------------------------------

Status Admissions::check(const agent::Config& config) {
  if (!config.auto_config.authorizes) return {};
  const Status status = auth::check_method(*read_authorizer(config.auto_config.authorizer).method);
  return status.ok() ? status : invalid_argument("auto_config.authorization.static: " + status.message());
}

Admissions::Admissions(Parts parts)
    : parts_(std::move(parts)),
      calls_(parts_.env, parts_.count_unknown_field),
      retry_(parts_.env.make_timer()) {
  model::Read read;
  read.consistency = Consistency::kStale;
  roots_ = parts_.server.watch(model::GetAuthority{}, read, *this);
}

void Admissions::on_answer(const model::Answer& authority) {
  roots_index_ = authority.meta.index;
  AgentTls::Issued issued;
  for (const model::AuthorityPtr& one : std::get<model::Authorities>(authority.value())) {
    for (const model::CaRoot& root : one->roots) issued.roots += root.root_cert + "\n";
  }
  const Status status = parts_.tls.take(parts_.config, std::move(issued));
  task_.report(status);
  if (status.ok()) return retry_->cancel();
  parts_.env.log().write(Level::kError, "agent.tls",
                         "failed to load the service mesh CA roots, will retry: " + status.message());
  retry_->start(IssuedCertificate::kSpread, [this, authority] { on_answer(authority); });
}

void Admissions::accept(std::unique_ptr<env::Stream> stream) {
  auto admit_recorded = [this, source = stream->remote().address](const rpc::Application& application) {
    if (parts_.audit == nullptr) return admit(application);
    // The proof of auto_config is a JWT, and no token.
    const auto token = application.configures ? std::nullopt : std::optional(application.proof);
    const auto entry = std::make_shared<audit::Entry>(audit::Origin{parts_.audit, "rpc", source}, token);
    entry->describe({application.configures ? "agent.auto-config" : "agent.auto-encrypt", application.node});
    if (application.configures) entry->activity().changes.push_back({"grant.node", application.node});
    const auto name_holder = [entry](rpc::Admission admission) {
      entry->note_certificate(admission.certificate);
      return admission;
    };
    return audit::recorded(entry, base::and_then<rpc::Admission>(admit(application), name_holder));
  };
  calls_.answer(std::move(stream), std::move(admit_recorded));
}

template <class T, class Next>
Async<rpc::Admission> Admissions::then(Async<T> first, Next next) {
  return base::and_then<rpc::Admission>(
      std::move(first),
      [life = lifetime_.token(), next = std::move(next)](T value) mutable -> Async<rpc::Admission> {
        if (life.expired()) return Status(Code::kCancelled, "the server is stopping");
        return next(std::move(value));
      });
}

Async<rpc::Admission> Admissions::admit(const rpc::Application& application) {
  const agent::Config& config = parts_.config;
  if (!application.datacenter.empty() && application.datacenter != config.datacenter)
    return invalid_argument("this server is in datacenter " + config.datacenter +
                            "; configure the agent with the same datacenter");
  if (!application.configures) {
    if (config.auto_encrypt.allow_tls) return certify(application, application.proof);
    return invalid_argument("AutoEncrypt.AllowTLS must be enabled in order to use this endpoint");
  }
  if (!config.auto_config.authorizes) return invalid_argument("Auto Config is disabled");
  const Introductions wanted = read_authorizer(config.auto_config.authorizer);
  return then(parts_.server.logins().prove(wanted.method, application.proof),
              [this, application, wanted](const auth::Proven& who) -> Async<rpc::Admission> {
                for (const std::string& assertion : wanted.assertions) {
                  if (!auth::holds(assertion, application.node, who))
                    return Status(Code::kPermissionDenied, "Permission denied: Failed JWT claim assertion");
                }
                if (Status status = check_applicant(application); !status.ok()) return status;
                return then(certify(application, parts_.server.access().server_token()),
                            std::bind_front(&Admissions::add_token, this));
              });
}

Async<rpc::Admission> Admissions::certify(const rpc::Application& application, const std::string& token) {
  return then(parts_.server.apply(signing(application.request), {.token = token}),
              [this, node = application.node](const model::Outcome& issued) {
                return then(parts_.server.query(model::GetAuthority{}, {}), [this, node, issued](
                                                                                model::Answer authority) {
                  // Trust the certificate before handing it out: the watch may lag.
                  if (authority.meta.index > roots_index_) on_answer(authority);
                  return rpc::Admission{settings(node), std::get<model::Names>(issued.details->value()).at(0),
                                        issued.index, std::move(authority),
                                        configured_roots(parts_.env.files(), parts_.config)};
                });
              });
}

Async<rpc::Admission> Admissions::add_token(rpc::Admission admission) {
  if (!parts_.config.acl.enabled) return admission;
  const std::string& node = admission.settings.node_name;
  auto change = std::make_shared<model::AclChange>();
  change->records = {std::make_shared<const model::AclToken>(
      model::AclToken{.description = "Auto Config Token for Node " + base::go_quote(node),
                      .node_identities = {{node, parts_.config.datacenter}},
                      .local = true})};
  auto made = parts_.server.apply(model::AclCommand{std::move(change)},
                                  {.token = parts_.server.access().server_token()});
  return then(std::move(made), [admission = std::move(admission)](const model::Outcome& outcome) mutable {
    admission.settings.acl.tokens.agent =
        std::get<model::AclTokenPtr>(std::get<model::AclRecords>(outcome.details->value()).at(0))->secret;
    return std::move(admission);
  });
}

rpc::AgentSettings Admissions::settings(const std::string& node) const {
  const agent::Config& config = parts_.config;
  const agent::TlsStanza tls = config.tls.complete(config.tls.internal_rpc);
  rpc::AgentSettings settings{config.datacenter, config.primary_datacenter, node};
  settings.acl = {config.acl.enabled, config.acl.enable_key_list_policy,
                  base::format_go_duration(config.acl.token_ttl), config.acl.down_policy,
                  config.acl.default_policy};
  settings.acl.conceal = config.acl.conceal;
  settings.tls = {true, *tls.verify_server_hostname, tls.tls_cipher_suites,
                  tls.tls_min_version.ends_with('3') ? "tls13" : "tls12"};
  if (parts_.pools.encrypted())
    settings.gossip.encryption =
        rpc::AgentSettings::Encryption{base::encode_base64(parts_.pools.primary_key()),
                                       config.encrypt_verify_incoming, config.encrypt_verify_outgoing};
  for (const auto& [name, member] : parts_.pools.lan_members()) {
    if (member.status == gossip::Member::Status::kAlive && gossip::read_server(member))
      settings.gossip.retry_join.push_back(gossip::to_endpoint(member.address).to_string());
  }
  return settings;
}

// --- a client agent's part ---------------------------------------------------------------------------------

Status IssuedCertificate::start() {
  const agent::Config& config = parts_.config;
  if (!config.auto_config.enabled && config.data_dir.empty()) return {};
  const Result<std::string> kept = parts_.env.files().read(identity_file(config), kLongestPem);
  if (config.auto_config.enabled) return kept.ok() && !kept->empty() ? use(*kept) : kept.status();
  // It serves only until hurry() gets another, since the settings or the cluster may have changed.
  if (!kept.ok() || !is_own_and_unexpired(parts_.env, config, *kept)) return {};
  if (const Status status = use(*kept); !status.ok())
    parts_.env.log().write(Level::kWarn, "agent.tls",
                           "ignoring the stored agent certificate: " + status.message());
  return {};
}

void IssuedCertificate::hurry() {
  if (!parts_.config.auto_encrypt.tls || renewed_) return;
  failures_ = 0;
  renew_in(Duration::zero());
}

void IssuedCertificate::renew_in(Duration pause) {
  timer_->start(pause, [this] { renew(); });
}

void IssuedCertificate::renew() {
  const agent::Config& config = parts_.config;
  const Result<tls::SigningRequest> made = own_request(config);
  if (!made.ok()) return take(made.status());
  const std::string token = agent_token(config.acl.tokens).secret();
  if (config.auto_encrypt.tls) {  // which works with one that has expired, too
    return calls_.ask(
        parts_.tls.dial(config.datacenter, AgentTls::kHandshakeTimeout, rpc::Protocol::kEnrolment),
        parts_.server(), {.datacenter = config.datacenter, .proof = token, .request = made->request},
        [this, key = made->private_key](const Result<rpc::Admission>& admission) {
          admission.ok() ? take(key + admission->certificate) : take(admission.status());
        });
  }
  parts_.backend.apply(signing(made->request), {.token = token})
      .then([this, life = lifetime_.token(), key = made->private_key](const Result<model::Outcome>& issued) {
        if (life.expired()) return;
        issued.ok() ? take(key + std::get<model::Names>(issued->details->value()).at(0))
                    : take(issued.status());
      });
}

void IssuedCertificate::take(const Result<std::string>& identity) {
  Status status = identity.ok() ? use(*identity) : identity.status();
  if (const Status stored =
          status.ok() ? store_identity(parts_.env.files(), parts_.config, *identity) : Status();
      !stored.ok()) {
    parts_.env.log().write(Level::kWarn, "agent.tls",
                           "failed to store this agent's certificate: " + stored.message());
    if (parts_.config.auto_config.enabled) status = stored;  // its next start depends on the file
  }
  task_.report(status);
  if (!status.ok()) {
    parts_.env.log().write(Level::kWarn, "agent.tls",
                           "failed to renew this agent's certificate: " + status.message());
    return renew_in(kEnrolmentBackoff.delay(failures_++));
  }
  failures_ = 0;
  parts_.env.log().write(Level::kInfo, "agent.tls", "obtained a new agent certificate");
  if (!std::exchange(renewed_, true)) parts_.certified();
}

Status IssuedCertificate::use(const std::string& identity) {
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(identity);
  if (!facts.ok()) return facts.status();
  if (Status status = parts_.tls.take(parts_.config, {.identity = identity}); !status.ok()) return status;
  issuer_ = facts->issuer_key_id;
  const Duration tenth = (facts->not_after - facts->not_before) / 10;
  const auto due = facts->not_before + 6 * tenth + parts_.env.random().below(3 * tenth);
  renew_in(std::max<Duration>(due - parts_.env.clock().wall(), kSpread));  // its clock may be far ahead
  if (!roots_) roots_ = parts_.backend.watch(model::GetAuthority{}, {}, *this);
  return {};
}

void IssuedCertificate::on_answer(const model::Answer& authority) {
  for (const model::AuthorityPtr& one : std::get<model::Authorities>(authority.value())) {
    const model::CaRoot* const root = one->active_root();
    if (root == nullptr || root->signing_key_id == root_) continue;
    root_ = root->signing_key_id;
    if (root_ != issuer_) renew_in(parts_.env.random().below(kSpread));
  }
}

// --- before its start --------------------------------------------------------------------------------------

namespace {

std::string as_file(const rpc::AgentSettings& settings) {
  const codec::FieldOptions optional{.omit_empty = true};
  std::string json;
  codec::JsonWriter writer(json, codec::JsonStyle::kPretty);
  const auto stanza = [&](std::string_view name) {
    writer.key(name);
    writer.begin_object();
  };
  writer.begin_object();
  writer.field("primary_datacenter", settings.primary_datacenter, optional);
  writer.field("retry_join", settings.gossip.retry_join);
  if (const auto& encryption = settings.gossip.encryption) {
    writer.field("encrypt", encryption->key);
    writer.field("encrypt_verify_incoming", encryption->verify_incoming);
    writer.field("encrypt_verify_outgoing", encryption->verify_outgoing);
  }
  stanza("acl");
  writer.field("enabled", settings.acl.enabled);
  writer.field("default_policy", settings.acl.default_policy, optional);
  writer.field("down_policy", settings.acl.down_policy, optional);
  writer.field("token_ttl", settings.acl.token_ttl, optional);
  writer.field("enable_key_list_policy", settings.acl.enable_key_list_policy);
  writer.field("conceal", settings.acl.conceal);
  writer.field("tokens", base::Labels{{"agent", settings.acl.tokens.agent}});
  writer.end_object();
  stanza("tls");
  stanza("defaults");
  writer.field("verify_server_hostname", settings.tls.verify_server_hostname);
  writer.field("tls_cipher_suites", settings.tls.cipher_suites, optional);
  writer.field("tls_min_version", settings.tls.min_version, optional);
  for (int open = 3; open > 0; --open) writer.end_object();
  return json;
}

/// Runs the loop until `begin(done)` is done.
template <class T, class Begin>
Result<T> run_until(env::AsioEnv& loop, Begin begin) {
  std::optional<Result<T>> result;
  loop.post([&] { begin([&result](Result<T> value) { result = std::move(value); }); });
  while (!result) loop.run_some(std::chrono::milliseconds(100));
  return *std::move(result);
}

/// Each address of each server once.
Result<rpc::Admission> ask_servers(env::AsioEnv& loop, const agent::Config& config, AgentTls& tls,
                                   const rpc::Application& application) {
  rpc::Enrolments calls(loop);
  const auto dial = tls.dial(config.datacenter, AgentTls::kHandshakeTimeout, rpc::Protocol::kEnrolment);
  std::string why;
  for (const std::string& server : config.auto_config.server_addresses) {
    auto where = base::split_host_port(server);
    if (!where.ok()) where = std::pair(server, static_cast<std::uint16_t>(config.ports.server));
    const auto found =
        run_until<std::vector<std::string>>(loop, [&](auto done) { loop.resolve(where->first, done); });
    if (!found.ok()) why += "; " + server + ": " + found.status().message();
    for (const std::string& address : found.ok() ? *found : std::vector<std::string>()) {
      auto admission = run_until<rpc::Admission>(loop, [&](auto done) {
        calls.ask(dial, env::Endpoint{address, where->second}.to_string(), application, done);
      });
      const Status usable = admission.ok()
                                ? cloud::check_only_addresses(admission->settings.gossip.retry_join)
                                : admission.status();
      if (usable.ok()) return admission;
      why += "; " + address + ": " + usable.message();
    }
  }
  return Status(Code::kUnavailable, "no server has admitted this agent yet" + why);
}

bool is_still_valid(env::Env& env, const agent::Config& config) {
  const Result<std::string> kept = env.files().read(identity_file(config), kLongestPem);
  if (!kept.ok() || kept->empty()) return kept.ok();
  const auto facts = tls::inspect_certificate(*kept);
  return facts.ok() && facts->not_after > env.clock().wall() + 2 * IssuedCertificate::kSpread;
}

}  // namespace

Result<std::string> fetch_configuration(const agent::Config& config, const Environment& environment) {
  const auto made = env::AsioEnv::create(environment);
  if (!made.ok()) return made.status();
  env::AsioEnv& loop = **made;
  env::Files& files = loop.files();
  std::string file = issued_folder(config) + "/agent.json";
  if (is_still_valid(loop, config)) return file;

  const agent::AutoConfig& wanted = config.auto_config;
  if (wanted.intro_token.empty() && wanted.intro_token_file.empty())
    return invalid_argument("auto_config needs intro_token, intro_token_file or CONSUL_INTRO_TOKEN");
  if (Status status = files.make_directory(issued_folder(config)); !status.ok()) return status;
  AgentTls tls(loop);
  if (Status status = tls.take(config, {}); !status.ok()) return status;
  const Result<tls::SigningRequest> own = own_request(config);
  if (!own.ok()) return own.status();
  for (std::uint64_t retry = 0;; ++retry) {
    const auto proof = wanted.intro_token.empty()
                           ? base::decode_token_file(wanted.intro_token_file,
                                                     files.read(wanted.intro_token_file, auth::kMaxToken))
                           : wanted.intro_token;
    if (!proof.ok()) return proof.status();
    const auto admission = ask_servers(
        loop, config, tls,
        {true, config.datacenter, config.node_name, std::string(base::trim(*proof)), own->request});
    if (admission.ok()) {
      Status status =
          files.replace(file, as_file(admission->settings));  // first: the other one says that both are there
      if (status.ok())
        status =
            files.replace(identity_file(config),
                          admission->certificate.empty() ? "" : own->private_key + admission->certificate);
      if (!status.ok()) return status;
      return file;
    }
    loop.log().write(Level::kWarn, "agent.auto_config", admission.status().message());
    const auto timer = loop.make_timer();
    (void)run_until<Unit>(
        loop, [&](auto done) { timer->start(kEnrolmentBackoff.delay(retry), [done] { done(Unit()); }); });
  }
}

}  // namespace discovery::node
