#include "lib/cluster/ca/vault_client.h"

#include <algorithm>
#include <cctype>
#include <functional>
#include <iterator>
#include <utility>

#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/computed_by.h"

namespace discovery::mesh {
namespace {

constexpr int kForbidden = 403;
/// The node has not yet seen an earlier write, and has not processed the request.
constexpr int kNotReplicated = 412;
constexpr std::uint64_t kMaxReplicationRetries = 4;
constexpr base::Backoff kReplicationBackoff{std::chrono::milliseconds(250), std::chrono::seconds(1)};
/// After a timeout, callers fail at once while another request has been unanswered for this long.
constexpr Duration kHangsAfter = std::chrono::seconds(1);
constexpr Duration kTokenRetry = std::chrono::seconds(2);
constexpr Duration kMinTokenPause = std::chrono::milliseconds(500);
constexpr Duration kCredentialPoll = std::chrono::milliseconds(500);

void replace_all(std::string& text, std::string_view part, std::string_view by) {
  if (part.empty()) return;
  for (auto at = text.find(part); at != std::string::npos; at = text.find(part, at + by.size()))
    text.replace(at, part.size(), by);
}

bool is_credential(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-._~+/=:@").find(c) != std::string_view::npos;
  });
}

/// The path comes from an API caller, so a file that is not a single credential is never sent. Blocks.
Result<hcl::Value::Object> read_login_parameters(env::Files& files, const model::VaultLogin& login) {
  hcl::Value::Object parameters = login.parameters;
  for (const model::VaultLogin::File& file : login.files) {
    const std::string name = "the " + file.parameter + " file " + base::go_quote(file.path);
    const Result<std::string> content = files.read(file.path, VaultClient::kMaxCredentialBytes);
    if (!content.ok()) return invalid_argument("cannot read " + name + ": " + content.status().message());
    const std::string value(base::trim(*content));
    if (value.empty() && file.optional) continue;
    if (value.empty() || !is_credential(value))
      return invalid_argument(name + " must hold one word of letters, digits and -._~+/=:@");
    parameters.push_back({file.parameter, hcl::Value(value)});
  }
  return parameters;
}

/// Changes when a login would present something else. Blocks.
std::string credentials_of(env::Files& files, const model::VaultConfig& config,
                           const hcl::Value::Object& parameters) {
  std::string text = hcl::to_json(hcl::Value(parameters));
  if (config.cert_file.empty()) return text;
  const Result<std::string> certificate = files.read(config.cert_file, VaultClient::kMaxCredentialBytes);
  return certificate.ok() ? text + *certificate : text;
}

struct LoginAttempt {
  hcl::Value::Object parameters;
  std::string credentials;
};

Async<LoginAttempt> prepare_login(env::Workers& readers, env::Files& files,
                                  const model::VaultConfig& config) {
  return env::computed_by<LoginAttempt>(readers, [&files, config]() -> Result<LoginAttempt> {
    const Result<hcl::Value::Object> parameters = read_login_parameters(files, *config.login);
    if (!parameters.ok()) return parameters.status();
    return LoginAttempt{*parameters, credentials_of(files, config, *parameters)};
  });
}

/// 412 and 429 ask for a retry.
bool is_refusal(const Result<VaultReply>& reply) {
  return reply.ok() && reply->status / 100 == 4 && reply->status != kNotReplicated && reply->status != 429;
}

/// Vault locks out an AppRole or a user after five failures, and resets the count after 15 minutes without
/// one.
Duration pause_after_refusal(const VaultRequest& login) {
  const bool can_lock = std::any_of(login.body.begin(), login.body.end(), [](const hcl::Member& parameter) {
    return parameter.key == "role_id" || parameter.key == "password";
  });
  return std::chrono::minutes(can_lock ? 16 : 2);
}

/// The time after a refused login.
struct LoginPause {
  Status refusal;
  std::string credentials;
  Duration until{};  ///< monotonic
  std::unique_ptr<env::Timer> timer;
  std::function<void()> poll{};
};

Duration lease_in(const VaultReply& reply, std::string_view section, std::string_view name) {
  constexpr std::int64_t kMaxSeconds = std::int64_t{3650} * 24 * 3600;
  const hcl::Value* const value = reply.find(section, name);
  if (value == nullptr || value->as_int() == nullptr) return {};
  return std::chrono::seconds(std::clamp<std::int64_t>(*value->as_int(), 0, kMaxSeconds));
}

bool is_renewable(const VaultReply& reply, std::string_view section) {
  const hcl::Value* const value = reply.find(section, "renewable");
  return value != nullptr && value->as_bool() != nullptr && *value->as_bool();
}

}  // namespace

const hcl::Value* VaultReply::find(std::string_view section, std::string_view name) const {
  const hcl::Value* const object = json.find(section);
  return object == nullptr ? nullptr : object->find(name);
}

std::string VaultReply::text(std::string_view section, std::string_view name) const {
  const hcl::Value* const value = find(section, name);
  return value == nullptr || value->as_string() == nullptr ? std::string() : *value->as_string();
}

struct VaultClient::Exchange {
  std::string name;  ///< for errors
  health::WebTarget target;
  std::string body;
  Duration began{};
  int redirects_left = 2;
  std::uint64_t retries = 0;
  std::unique_ptr<env::Timer> retry;
  Done done;
  std::unique_ptr<health::WebRequest> request;
};

VaultClient::VaultClient(env::Env& env, model::VaultConfig config, http1::ProxySettings proxies)
    : env_(env),
      config_(std::move(config)),
      address_(health::parse_url(config_.address)),
      dialer_(env),
      world_{.env = env, .dialer = dialer_, .proxies = std::move(proxies)},
      token_(config_.token),
      renewal_(env.make_timer()),
      readers_(env.make_waiting_workers(2)) {}

VaultClient::~VaultClient() = default;

Status VaultClient::error(std::string what) const {
  constexpr std::size_t kMaxErrorBytes = 600;
  std::vector<std::string_view> secrets(secrets_.begin(), secrets_.end());
  secrets.push_back(token_);
  if (config_.login) {
    for (const hcl::Member& parameter : config_.login->parameters) {
      const bool is_name = parameter.key == "role" || parameter.key == "name" || parameter.key == "username";
      if (!is_name && parameter.value.as_string() != nullptr) secrets.push_back(*parameter.value.as_string());
    }
  }
  // One secret may contain another.
  std::sort(secrets.begin(), secrets.end(), [](auto a, auto b) { return a.size() > b.size(); });
  for (const std::string_view secret : secrets) replace_all(what, secret, "***");
  // Agents take this text for a refusal by the cluster's own ACLs.
  replace_all(what, "Permission denied", "permission denied");
  what.resize(std::min(what.size(), kMaxErrorBytes));
  std::replace_if(
      what.begin(), what.end(), [](char c) { return c < ' ' || c > '~'; }, ' ');
  return {Code::kInternal, "Vault" + (address_.ok() ? " at " + address_->authority : "") + ": " + what};
}

void VaultClient::keep_secret(const std::string& secret) {
  constexpr std::size_t kKept = 16;
  std::erase(secrets_, secret);
  if (secrets_.size() == kKept) secrets_.erase(secrets_.begin());
  secrets_.push_back(secret);
}

Async<VaultReply> VaultClient::send(VaultRequest request) {
  return Async<VaultReply>::pending(
      [this, request = std::make_shared<const VaultRequest>(std::move(request))](Done done) {
        if (!address_.ok()) return done(error("Address is not a valid URL"));
        if (!hanging_.ok() && !exchanges_.empty() &&
            env_.clock().monotonic() - exchanges_.front().began >= kHangsAfter)
          return done(hanging_);
        ++pending_;
        attempt(request, true, [this, done = std::move(done)](Result<VaultReply> reply) mutable {
          --pending_;
          done(std::move(reply));
        });
      });
}

/// Vault answers 403 both for a dead token and for a missing permission; only a lookup tells them apart.
void VaultClient::attempt(const std::shared_ptr<const VaultRequest>& request, bool may_retry, Done done) {
  authenticate([this, request, may_retry, done = std::move(done)](const Status& status) mutable {
    if (!status.ok()) return done(status);
    exchange(
        *request, true,
        [this, request, may_retry, used = token_, done = std::move(done)](Result<VaultReply> reply) mutable {
          if (!may_retry || !config_.login || !reply.ok() || reply->status != kForbidden)
            return done(judge(*request, std::move(reply)));
          if (used == token_) ready_ = false;
          attempt(request, false, std::move(done));
        });
  });
}

void VaultClient::authenticate(Next next) {
  if (ready_ && !reload_tls_) return next({});
  waiting_.push_back(std::move(next));
  if (waiting_.size() == 1) load_tls();
}

/// The files are read again after a failed connection, since they may have been replaced.
void VaultClient::load_tls() {
  using ContextPtr = std::shared_ptr<const tls::Context>;
  if (!reload_tls_) return check_token();
  const tls::Context::Options options{.verify = !config_.tls_skip_verify,
                                      .ca_file = config_.ca_file,
                                      .ca_path = config_.ca_path,
                                      .cert_file = config_.cert_file,
                                      .key_file = config_.key_file};
  env::computed_by<ContextPtr>(*readers_, [options] {
    return tls::Context::create(options);
  }).then([this](const Result<ContextPtr>& context) {
    if (!context.ok()) return authenticated(error(context.status().message()));
    world_.tls = *context;
    reload_tls_ = false;
    check_token();
  });
}

void VaultClient::check_token() {
  if (ready_) return authenticated({});
  if (token_.empty()) return log_in();
  const VaultRequest lookup = token_lookup();
  exchange(lookup, true, [this, lookup](Result<VaultReply> reply) {
    if (config_.login && reply.ok() && reply->status == kForbidden) return log_in();
    reply = judge(lookup, std::move(reply));
    if (!reply.ok()) return authenticated(reply.status());
    const Duration ttl = lease_in(*reply, "data", "ttl");
    if (!config_.login) full_ttl_ = ttl;
    plan_renewal(ttl, is_renewable(*reply, "data"));
    if (!config_.login && !renewable_ && ttl > Duration::zero())
      env_.log().write(Level::kWarn, "connect.ca",
                       "the Vault token is not renewable and expires in " + base::format_go_duration(ttl));
    authenticated({});
  });
}

/// After a refusal, authentication stays in progress: the pause is the first element of `waiting_`, and
/// callers that queue behind it get the refusal until the credentials change or the time is over.
void VaultClient::log_in() {
  const auto pause_logins = [this](const std::shared_ptr<LoginPause>& owner) {
    owner->poll = [this, pause = owner.get()] {
      std::vector<Next> callers(std::make_move_iterator(waiting_.begin() + 1),
                                std::make_move_iterator(waiting_.end()));
      waiting_.resize(1);
      pause->timer->start(kCredentialPoll, [this, pause] {
        prepare_login(*readers_, env_.files(), config_).then([this, pause](const Result<LoginAttempt>& next) {
          const bool unchanged = next.ok() && next->credentials == pause->credentials;
          if (unchanged && !reload_tls_ && env_.clock().monotonic() < pause->until) return pause->poll();
          reload_tls_ = true;
          load_tls();
        });
      });
      for (Next& caller : callers) caller(pause->refusal);
    };
    waiting_.emplace(waiting_.begin(), [owner](const Status&) {});
    owner->poll();
  };
  prepare_login(*readers_, env_.files(), config_).then([this, pause_logins](Result<LoginAttempt> next) {
    if (!next.ok()) return authenticated(error(next.status().message()));
    for (std::size_t at = config_.login->parameters.size(); at < next->parameters.size(); ++at)
      keep_secret(*next->parameters[at].value.as_string());
    const VaultRequest login{"POST", config_.login->path, config_.vault_namespace,
                             std::move(next->parameters)};
    exchange(login, false, [this, login, pause_logins, sent = next->credentials](Result<VaultReply> reply) {
      const bool refused = is_refusal(reply);
      reply = judge(login, std::move(reply));
      if (!refused) return reply.ok() ? accept_login(*reply) : authenticated(reply.status());
      const Duration pause = pause_after_refusal(login);
      const Status refusal(Code::kInternal,
                           reply.status().message() + " (logins pause for " +
                               base::format_go_duration(pause) +
                               ", or until a credential file changes or the CA configuration is set)");
      pause_logins(std::make_shared<LoginPause>(
          LoginPause{refusal, sent, env_.clock().monotonic() + pause, env_.make_timer()}));
    });
  });
}

void VaultClient::accept_login(const VaultReply& reply) {
  const std::string token = reply.text("auth", "client_token");
  if (token.empty() || !is_credential(token)) return authenticated(error("the login returned no token"));
  keep_secret(token_ = token);
  full_ttl_ = lease_in(reply, "auth", "lease_duration");
  plan_renewal(full_ttl_, is_renewable(reply, "auth"));
  env_.log().write(Level::kInfo, "connect.ca", "logged in to Vault at " + config_.login->path);
  authenticated({});
}

void VaultClient::authenticated(const Status& status) {
  ready_ = ready_ || status.ok();
  for (Next& next : std::exchange(waiting_, {})) next(status);
}

/// A lease that is shorter than an earlier one has reached the token's maximum TTL.
void VaultClient::plan_renewal(Duration ttl, bool renewable) {
  renewable_ = renewable;
  renewal_failure_ = {};
  const bool at_maximum = !config_.login && ttl < std::exchange(full_ttl_, ttl);
  constexpr Duration kNotice = std::chrono::days(7);
  if (at_maximum && ttl <= kNotice) renewal_failure_ = error("the token has reached its maximum TTL");
  if (config_.login) {
    wants_login_ = !renewable || ttl <= full_ttl_ / 2;
  } else if (at_maximum && !std::exchange(wants_login_, true)) {
    env_.log().write(Level::kWarn, "connect.ca",
                     "the Vault token has reached its maximum TTL and expires in " +
                         base::format_go_duration(ttl) +
                         "; replace it with a periodic token or an auth method");
  }
  if (ttl == Duration::zero()) return renewal_->cancel();
  if (!renewable && !config_.login)
    return renewal_->start(std::max(ttl - kNotice, Duration::zero()), [this] {
      renewal_failure_ = error("the token is not renewable, and expires within a week");
    });
  renewal_->start(std::max(ttl / 2, kMinTokenPause), [this] { renew(); });
}

void VaultClient::renew() {
  if (!waiting_.empty()) return renewal_->start(kMinTokenPause, [this] { renew(); });
  if (config_.login && wants_login_ && ready_ && !reload_tls_) {
    // Requests keep using the current token meanwhile.
    waiting_.emplace_back([this](const Status& status) {
      if (!status.ok()) renewal_failed(status);
    });
    return log_in();
  }
  authenticate([this, used = token_](const Status& status) {
    if (!status.ok()) return renewal_failed(status);
    if (used != token_) return;
    const VaultRequest request{"POST", "auth/token/renew-self", config_.vault_namespace};
    exchange(request, true, [this, request, used](Result<VaultReply> reply) {
      if (used != token_) return;
      const bool refused = is_refusal(reply);
      reply = judge(request, std::move(reply));
      if (!reply.ok()) {
        if (config_.login) wants_login_ = refused;
        return renewal_failed(reply.status());
      }
      plan_renewal(lease_in(*reply, "auth", "lease_duration"), is_renewable(*reply, "auth"));
    });
  });
}

void VaultClient::renewal_failed(const Status& why) {
  if (std::exchange(renewal_failure_, why).message() != why.message())
    env_.log().write(Level::kWarn, "connect.ca", "failed to renew the Vault token: " + why.message());
  renewal_->start(kTokenRetry, [this] { renew(); });
}

/// `done` gets the reply whatever its status, never inside this call.
void VaultClient::exchange(const VaultRequest& request, bool with_token, Done done) {
  Exchange& exchange = exchanges_.emplace_back();
  exchange.name = request.method + " " + request.path;
  exchange.target = {.url = *address_,
                     .method = request.method,
                     .headers = {{"X-Vault-Request", "true"}},
                     .timeout = request.timeout,
                     .max_answer = kMaxReplyBytes,
                     .tls_server_name = config_.tls_server_name};
  std::string& target = exchange.target.url.target;
  target += (target.ends_with('/') ? "v1/" : "/v1/") + request.path;
  auto& headers = exchange.target.headers;
  if (with_token) headers.emplace_back("X-Vault-Token", token_);
  if (!request.vault_namespace.empty()) headers.emplace_back("X-Vault-Namespace", request.vault_namespace);
  if (request.method == "POST") {
    headers.emplace_back("Content-Type", "application/json");
    exchange.body = hcl::to_json(hcl::Value(request.body));
  }
  exchange.began = env_.clock().monotonic();
  exchange.done = std::move(done);
  transmit(std::prev(exchanges_.end()));
}

void VaultClient::transmit(std::list<Exchange>::iterator exchange) {
  exchange->request = std::make_unique<health::WebRequest>(
      world_, exchange->target, http1::HeaderBlock(), exchange->body,
      [this, exchange](Result<http1::ClientResponse> response) { receive(exchange, std::move(response)); });
}

void VaultClient::receive(std::list<Exchange>::iterator exchange, Result<http1::ClientResponse> response) {
  const bool timed_out = response.status().code() == Code::kDeadlineExceeded;
  if (!response.ok() && !timed_out && exchange->target.url.tls) reload_tls_ = true;
  if (response.ok() && response->truncated) response = invalid_argument("the response is too large");
  // A standby node redirects to the active one.
  if (response.ok() && response->status == 307 && exchange->redirects_left-- > 0) {
    Result<health::Url> next = health::resolve_url(exchange->target.url, response->header("Location"));
    if (next.ok() && (next->tls || !exchange->target.url.tls)) {
      exchange->target.url = *std::move(next);
      return transmit(exchange);
    }
    response = invalid_argument("refused a redirect that is malformed or leads from https to http");
  }
  if (response.ok() && response->status == kNotReplicated && exchange->retries < kMaxReplicationRetries) {
    exchange->retry = env_.make_timer();
    return exchange->retry->start(kReplicationBackoff.delay(exchange->retries++),
                                  [this, exchange] { transmit(exchange); });
  }
  Status failure;
  if (!response.ok()) failure = error(exchange->name + ": " + response.status().message());
  hanging_ = timed_out ? failure : Status();
  Done done = std::move(exchange->done);
  exchanges_.erase(exchange);
  if (!failure.ok()) return done(failure);
  Result<hcl::Value> json = hcl::parse_json(response->body);
  done(VaultReply{response->status, std::move(response->body), json.ok() ? *std::move(json) : hcl::Value()});
}

/// Only Vault's own error list is quoted: the page of a proxy could repeat the request's headers.
Result<VaultReply> VaultClient::judge(const VaultRequest& request, Result<VaultReply> reply) const {
  if (!reply.ok() || reply->status / 100 == 2) return reply;
  std::string what = request.method + " " + request.path + ": status " + std::to_string(reply->status);
  if (const hcl::Value* errors = reply->json.find("errors");
      errors != nullptr && errors->as_list() != nullptr) {
    for (const hcl::Value& each : *errors->as_list()) {
      if (each.as_string() != nullptr) what.append(": ").append(base::trim(*each.as_string()));
    }
  }
  reply->error = error(std::move(what));
  if (std::count(request.tolerated.begin(), request.tolerated.end(), reply->status) == 0) return reply->error;
  return reply;
}

}  // namespace discovery::mesh
