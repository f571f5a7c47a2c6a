#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>

#include "lib/auth/methods.h"
#include "lib/base/digest.h"
#include "lib/base/encoding.h"
#include "lib/base/strings.h"
#include "lib/codec/json_writer.h"
#include "lib/hcl/hcl.h"
#include "lib/health/web_request.h"
#include "lib/tls/connection.h"
#include "lib/tls/signature.h"

namespace discovery::auth {
namespace {

constexpr std::size_t kMaxAnswer = std::size_t{1} << 20;
/// Where the service of an account is called otherwise than the account.
constexpr std::string_view kNameAnnotation = "consul.hashicorp.com/service-name";

std::string text_in(const hcl::Value* value) {
  const std::string* text = value == nullptr ? nullptr : value->as_string();
  return text == nullptr ? std::string() : *text;
}
std::string text_in(const hcl::Value& object, std::string_view name) { return text_in(object.find(name)); }

/// base64 that is safe in URLs, without padding.
std::string bytes_in(const hcl::Value& key, std::string_view name) {
  std::string text = text_in(key, name);
  std::replace(text.begin(), text.end(), '-', '+');
  std::replace(text.begin(), text.end(), '_', '/');
  text.append((4 - text.size() % 4) % 4, '=');
  Result<std::string> bytes = base::decode_base64(text);
  return bytes.ok() ? *std::move(bytes) : std::string();
}

/// A key of a set (RFC 7517).
struct SetKey {
  std::string id;
  tls::PublicKeyPtr key;
};

std::vector<SetKey> read_key_set(const std::string& json) {
  std::vector<SetKey> keys;
  const Result<hcl::Value> set = hcl::parse_json(json);
  const hcl::Value* list = set.ok() ? set->find("keys") : nullptr;
  if (list == nullptr || list->as_list() == nullptr) return keys;
  for (const hcl::Value& one : *list->as_list()) {
    const std::string type = text_in(one, "kty");
    Result<tls::PublicKeyPtr> key = Status(Code::kInvalidArgument, "of another kind");
    if (type == "RSA") key = tls::rsa_public_key(bytes_in(one, "n"), bytes_in(one, "e"));
    if (type == "EC") key = tls::ec_public_key(text_in(one, "crv"), bytes_in(one, "x"), bytes_in(one, "y"));
    if (key.ok()) keys.push_back({text_in(one, "kid"), *std::move(key)});
  }
  return keys;
}

/// One question of HTTP after the other, with a certificate authority of its own.
class Questions {
 public:
  using Answered = UniqueFunction<void(Result<hcl::Value>)>;

  Questions(env::Env& env, health::Dialer& dialer, const std::string& ca) : world_{env, dialer} {
    if (auto context = tls::Context::create({.ca_text = ca}); context.ok()) world_.tls = *context;
  }

  /// Calls `answered` with a JSON answer, unless the status is none of success.
  /// `body` is JSON, or a form.
  void ask(const std::string& url, const std::string& authorization, std::string body, Answered answered) {
    Result<health::Url> parsed = health::parse_url(url);
    if (!parsed.ok()) return answered(parsed.status());
    target_ = {.url = *std::move(parsed), .method = body.empty() ? "GET" : "POST", .max_answer = kMaxAnswer};
    http1::HeaderBlock headers;
    headers.add("Accept", "application/json");
    if (!body.empty())
      headers.add("Content-Type",
                  body.front() == '{' ? "application/json" : "application/x-www-form-urlencoded");
    if (!authorization.empty()) headers.add("Authorization", authorization);
    answered_ = std::move(answered);
    request_ = std::make_unique<health::WebRequest>(
        world_, target_, std::move(headers), std::move(body),
        [this](const Result<http1::ClientResponse>& answer) {
          Answered done = std::move(answered_);
          if (!answer.ok()) return done(answer.status());
          if (answer->status / 100 != 2)
            return done(Status(Code::kUnavailable, std::to_string(answer->status) + " " + answer->reason +
                                                       ": " + answer->body.substr(0, 200)));
          done(hcl::parse_json(answer->body));
        });
  }

  /// Asks an issuer where its endpoints are (https://openid.net/specs/openid-connect-discovery-1_0.html).
  void discover(const std::string& issuer, Answered answered) {
    ask(issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration", "", "",
        [issuer, answered = std::move(answered)](Result<hcl::Value> answer) mutable {
          if (!answer.ok())
            return answered(Status(answer.status().code(),
                                   "error checking OIDCDiscoveryURL: " + answer.status().message()));
          const std::string said = text_in(*answer, "issuer");
          if (said == issuer) return answered(std::move(answer));
          answered(invalid_argument("oidc: issuer did not match the issuer returned by provider, expected " +
                                    base::go_quote(issuer) + " got " + base::go_quote(said)));
        });
  }

 private:
  health::WebWorld world_;
  health::WebTarget target_;
  Answered answered_;
  std::unique_ptr<health::WebRequest> request_;
};

/// What all steps of logins share.
template <class T>
class Step : public Login {
 public:
  Step(env::Env& env, UniqueFunction<void(Result<T>)> done)
      : env_(env), done_(std::move(done)), later_(env.make_timer()) {}

  /// Never inside of the call that began it, and nothing is touched behind it.
  void end(Result<T> result) {
    later_->start(Duration::zero(), [this, result = std::move(result)]() mutable {
      std::exchange(done_, nullptr)(std::move(result));
    });
  }

 protected:
  void fail(std::string_view what, const Status& why) {
    end(Status(why.code(), std::string(what) + ": " + why.message()));
  }

  env::Env& env_;

 private:
  UniqueFunction<void(Result<T>)> done_;
  const std::unique_ptr<env::Timer> later_;
};
using Proof = Step<Proven>;

/// Cannot even begin.
template <class T>
std::unique_ptr<Login> refused(env::Env& env, const Status& why, UniqueFunction<void(Result<T>)> done) {
  auto step = std::make_unique<Step<T>>(env, std::move(done));
  step->end(why);
  return step;
}

/// What is empty is left out.
std::string form_of(std::initializer_list<std::pair<std::string_view, std::string>> fields) {
  std::string form;
  for (const auto& [name, value] : fields) {
    if (!value.empty())
      form.append(form.empty() ? "" : "&").append(name).append("=" + base::percent_encode(value));
  }
  return form;
}

/// Finds out where a browser has to go.
class Directions final : public Step<std::string> {
 public:
  Directions(env::Env& env, health::Dialer& dialer, JwtConfig config, const OidcFlow& flow,
             UniqueFunction<void(Result<std::string>)> done)
      : Step(env, std::move(done)), questions_(env, dialer, config.discovery_ca) {
    config.scopes.insert(config.scopes.begin(), "openid");
    std::string form = form_of({{"response_type", "code"},
                                {"client_id", config.client_id},
                                {"redirect_uri", flow.redirect_uri},
                                {"scope", absl::StrJoin(config.scopes, " ")},
                                {"acr_values", absl::StrJoin(config.acr_values, " ")},
                                {"state", flow.state},
                                {"nonce", flow.nonce},
                                {"code_challenge", absl::WebSafeBase64Escape(base::sha256(flow.verifier))},
                                {"code_challenge_method", "S256"}});
    questions_.discover(
        config.discovery_url, [this, form = std::move(form)](const Result<hcl::Value>& provider) {
          if (!provider.ok()) return end(provider.status());
          const std::string url = text_in(*provider, "authorization_endpoint");
          if (!health::parse_url(url).ok())
            return end(invalid_argument("oidc: the provider names no authorization_endpoint"));
          end(url + (url.find('?') == std::string::npos ? "?" : "&") + form);
        });
  }

 private:
  Questions questions_;
};

class JwtLogin final : public Proof {
 public:
  JwtLogin(env::Env& env, env::Workers& workers, health::Dialer& dialer, JwtConfig config, Done done)
      : Proof(env, std::move(done)),
        workers_(workers),
        config_(std::make_shared<const JwtConfig>(std::move(config))),
        questions_(env, dialer, config_->jwks_ca.empty() ? config_->discovery_ca : config_->jwks_ca) {}

  void start(const std::string& bearer) {
    if (!take_token(bearer)) return;
    if (!config_->keys.empty()) return verify("");
    if (config_->discovery_url.empty()) return fetch_keys(config_->jwks_url);
    questions_.discover(config_->discovery_url, [this](const Result<hcl::Value>& provider) {
      provider.ok() ? fetch_keys(text_in(*provider, "jwks_uri")) : end(provider.status());
    });
  }

  /// Gets the token from a provider of OpenID Connect first.
  void redeem(const std::string& code, OidcFlow flow) {
    std::string form = form_of({{"grant_type", "authorization_code"},
                                {"code", code},
                                {"redirect_uri", flow.redirect_uri},
                                {"code_verifier", flow.verifier}});
    questions_.discover(config_->discovery_url, [this, form = std::move(form), nonce = std::move(flow.nonce)](
                                                    const Result<hcl::Value>& provider) {
      if (!provider.ok()) return end(provider.status());
      const std::string client =
          base::percent_encode(config_->client_id) + ":" + base::percent_encode(config_->client_secret);
      questions_.ask(text_in(*provider, "token_endpoint"), "Basic " + base::encode_base64(client), form,
                     [this, nonce, keys = text_in(*provider, "jwks_uri")](const Result<hcl::Value>& answer) {
                       if (!answer.ok())  // a code is good once: nobody is to try again
                         return fail("error exchanging oidc code",
                                     invalid_argument(answer.status().message()));
                       if (!take_token(text_in(*answer, "id_token"))) return;
                       if (text_in(token_->claims, "nonce") != nonce)
                         return end(invalid_argument("invalid ID token nonce"));
                       fetch_keys(keys);
                     });
    });
  }

 private:
  struct Work {
    std::shared_ptr<const JwtConfig> config;
    std::shared_ptr<const Jwt> token;
    std::string key_set;
    std::chrono::seconds now{};
    Result<Proven> result = Status(Code::kInternal, "the token was not looked at");
  };

  bool take_token(const std::string& text) {
    Result<Jwt> token = parse_jwt(text);
    if (token.ok()) {
      token_ = std::make_shared<const Jwt>(*std::move(token));
    } else {
      text.empty() ? end(invalid_argument("missing jwt")) : fail("error parsing token", token.status());
    }
    return token_ != nullptr;
  }

  void fetch_keys(const std::string& url) {
    questions_.ask(url, "", "", [this](const Result<hcl::Value>& answer) {
      if (!answer.ok()) return fail("error verifying token: fetching keys", answer.status());
      verify(hcl::to_json(*answer));
    });
  }

  void verify(std::string key_set) {
    const auto now = std::chrono::duration_cast<std::chrono::seconds>(env_.clock().wall().time_since_epoch());
    auto work = std::make_shared<Work>(Work{config_, token_, std::move(key_set), now});
    const Status begun = workers_.run([work] { look(*work); },
                                      [this, work, alive = std::weak_ptr(alive_)] {
                                        if (!alive.expired()) end(std::move(work->result));
                                      });
    if (!begun.ok()) end(begun);
  }

  /// On a worker.
  static void look(Work& work) {
    const Jwt& token = *work.token;
    const std::vector<std::string>& algorithms = work.config->algorithms;
    if (!algorithms.empty() &&
        std::find(algorithms.begin(), algorithms.end(), token.algorithm) == algorithms.end()) {
      work.result = invalid_argument("error verifying token: it is signed with " +
                                     base::go_quote(token.algorithm) + ", which JWTSupportedAlgs leaves out");
      return;
    }
    bool valid = false;
    for (const std::string& pem : work.config->keys) {
      const auto key = tls::read_public_key(pem);
      valid =
          valid || (key.ok() && tls::verify_signature(**key, token.algorithm, token.text, token.signature));
    }
    for (const SetKey& known : read_key_set(work.key_set)) {
      const bool named = token.key_id.empty() || known.id.empty() || known.id == token.key_id;
      valid =
          valid || (named && tls::verify_signature(*known.key, token.algorithm, token.text, token.signature));
    }
    if (!valid) {
      work.result = invalid_argument(work.config->keys.empty()
                                         ? "error verifying token: failed to verify id token signature"
                                         : "no known key successfully validated the token signature");
      return;
    }
    ClaimRules rules = work.config->rules;
    if (rules.issuer.empty()) rules.issuer = work.config->discovery_url;
    Status status;
    if (const std::string& client = work.config->client_id;
        !client.empty()) {  // an ID token is for it, whomever else
      ClaimRules own = rules;
      own.audiences = {client};
      status = check_claims(token.claims, own, work.now);
      if (rules.audiences.empty()) rules = std::move(own);
    }
    if (status.ok()) status = check_claims(token.claims, rules, work.now);
    work.result = status.ok() ? take_claims(token.claims, *work.config) : Result<Proven>(status);
  }

  env::Workers& workers_;
  const std::shared_ptr<const JwtConfig> config_;
  const std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
  std::shared_ptr<const Jwt> token_;
  Questions questions_;
};

/// Asks Kubernetes whose token it is, and what that service account is called.
class KubernetesLogin final : public Proof {
 public:
  KubernetesLogin(env::Env& env, health::Dialer& dialer, KubernetesConfig config, Done done)
      : Proof(env, std::move(done)), config_(std::move(config)), questions_(env, dialer, config_.ca) {}

  void start(const std::string& bearer) {
    if (const Result<Jwt> token = parse_jwt(bearer); !token.ok())
      return fail("failed to parse and validate JWT", token.status());
    std::string review;
    codec::JsonWriter writer(review);
    writer.begin_object();
    writer.field("kind", std::string_view("TokenReview"));
    writer.field("apiVersion", std::string_view("authentication.k8s.io/v1"));
    writer.field("spec", std::map<std::string, std::string>{{"token", bearer}});
    writer.end_object();
    questions_.ask(url("/apis/authentication.k8s.io/v1/tokenreviews"), "Bearer " + config_.token,
                   std::move(review), [this](const Result<hcl::Value>& answer) {
                     if (!answer.ok()) return fail("lookup failed", answer.status());
                     take_review(*answer);
                   });
  }

 private:
  std::string url(const std::string& path) const {
    const std::string host =
        config_.host.find("://") == std::string::npos ? "https://" + config_.host : config_.host;
    return (host.ends_with('/') ? host.substr(0, host.size() - 1) : host) + path;
  }

  void take_review(const hcl::Value& review) {
    const hcl::Value* status = review.find("status");
    const hcl::Value* user = status == nullptr ? nullptr : status->find("user");
    if (status != nullptr && !text_in(*status, "error").empty())
      return end(invalid_argument("lookup failed: " + text_in(*status, "error")));
    const hcl::Value* authenticated = status == nullptr ? nullptr : status->find("authenticated");
    const bool* truth = authenticated == nullptr ? nullptr : authenticated->as_bool();
    if (truth == nullptr || !*truth || user == nullptr)
      return end(invalid_argument("lookup failed: service account jwt not valid"));
    const std::string name = text_in(*user, "username");
    const std::vector<std::string_view> parts = base::split(name, ':');
    if (parts.size() != 4) return end(invalid_argument("lookup failed: unexpected username format"));
    if (parts[0] != "system" || parts[1] != "serviceaccount")
      return end(invalid_argument("lookup failed: username returned is not a service account"));
    who_.account = {std::string(parts[2]), std::string(parts[3]), text_in(*user, "uid")};
    const std::string account = "/api/v1/namespaces/" + base::percent_encode(who_.account.name_space) +
                                "/serviceaccounts/" + base::percent_encode(who_.account.name);
    questions_.ask(url(account), "Bearer " + config_.token, "", [this](const Result<hcl::Value>& answer) {
      if (!answer.ok()) return fail("annotation lookup failed", answer.status());
      const hcl::Value* metadata = answer->find("metadata");
      const hcl::Value* annotations = metadata == nullptr ? nullptr : metadata->find("annotations");
      const std::string other = annotations == nullptr ? "" : text_in(*annotations, kNameAnnotation);
      if (!other.empty()) who_.account.name = other;
      end(std::move(who_));
    });
  }

  const KubernetesConfig config_;
  Questions questions_;
  Proven who_;
};

}  // namespace

std::unique_ptr<Login> Login::begin(env::Env& env, env::Workers& workers, health::Dialer& dialer,
                                    const model::AuthMethod& method, const std::string& bearer, Done done,
                                    OidcFlow flow) {
  if (method.type == kKubernetes) {
    Result<KubernetesConfig> config = read_kubernetes_config(method);
    if (!config.ok()) return refused<Proven>(env, config.status(), std::move(done));
    auto login = std::make_unique<KubernetesLogin>(env, dialer, *std::move(config), std::move(done));
    login->start(bearer);
    return login;
  }
  Result<JwtConfig> config = read_jwt_config(method);
  if (!is_method_type(method.type))
    config = invalid_argument("logins of the type " + method.type + " are not supported");
  if (!config.ok()) return refused<Proven>(env, config.status(), std::move(done));
  auto login = std::make_unique<JwtLogin>(env, workers, dialer, *std::move(config), std::move(done));
  method.type == kJwt ? login->start(bearer) : login->redeem(bearer, std::move(flow));
  return login;
}

std::unique_ptr<Login> Login::direct(env::Env& env, health::Dialer& dialer, const model::AuthMethod& method,
                                     const OidcFlow& flow, UniqueFunction<void(Result<std::string>)> done) {
  Result<JwtConfig> config = read_jwt_config(method);
  if (config.ok() &&
      std::count(config->redirect_uris.begin(), config->redirect_uris.end(), flow.redirect_uri) == 0)
    config = invalid_argument("unauthorized redirect_uri " + base::go_quote(flow.redirect_uri) +
                              ": add it to AllowedRedirectURIs");
  if (!config.ok()) return refused<std::string>(env, config.status(), std::move(done));
  return std::make_unique<Directions>(env, dialer, *std::move(config), flow, std::move(done));
}

}  // namespace discovery::auth
