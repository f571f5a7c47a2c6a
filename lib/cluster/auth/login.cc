#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>

#include "lib/cluster/auth/jwt.h"
#include "lib/cluster/auth/method_config.h"
#include "lib/cluster/auth/methods.h"
#include "lib/cluster/auth/providers.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/net/dial/url.h"
#include "lib/net/tls/signature.h"

namespace discovery::auth {
namespace {

/// Where the service of an account is called otherwise than the account.
constexpr std::string_view kNameAnnotation = "consul.hashicorp.com/service-name";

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
    Result<tls::PublicKeyPtr> key = Status(Code::kInvalidArgument, "unsupported key type");
    if (type == "RSA") key = tls::rsa_public_key(bytes_in(one, "n"), bytes_in(one, "e"));
    if (type == "EC") key = tls::ec_public_key(text_in(one, "crv"), bytes_in(one, "x"), bytes_in(one, "y"));
    if (type == "OKP" && text_in(one, "crv") == "Ed25519") key = tls::ed25519_public_key(bytes_in(one, "x"));
    if (key.ok()) keys.push_back({text_in(one, "kid"), *std::move(key)});
  }
  return keys;
}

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
  Directions(env::Env& env, Providers& providers, JwtConfig config, const OidcFlow& flow,
             UniqueFunction<void(Result<std::string>)> done)
      : Step(env, std::move(done)), questions_(providers, config.discovery_ca) {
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
    questions_.discover(config.discovery_url, [this,
                                               form = std::move(form)](const Result<hcl::Value>& provider) {
      if (!provider.ok()) return end(provider.status());
      const std::string url = text_in(*provider, "authorization_endpoint");
      if (!health::parse_url(url).ok())
        return end(invalid_argument("oidc: the provider's discovery document has no authorization_endpoint"));
      end(url + (url.find('?') == std::string::npos ? "?" : "&") + form);
    });
  }

 private:
  ProviderClient questions_;
};

class JwtLogin final : public Proof {
 public:
  JwtLogin(env::Env& env, env::Workers& workers, Providers& providers, JwtConfig config, Index revision,
           Done done)
      : Proof(env, std::move(done)),
        workers_(workers),
        providers_(providers),
        config_(std::make_shared<const JwtConfig>(std::move(config))),
        source_{config_->jwks_url, config_->discovery_url,
                config_->jwks_ca.empty() ? config_->discovery_ca : config_->jwks_ca, revision},
        questions_(providers, source_.ca) {}

  void start(const std::string& bearer) {
    if (!take_token(bearer)) return;
    config_->keys.empty() ? fetch_keys(nullptr) : verify(nullptr, false);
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
                     [this, nonce](const Result<hcl::Value>& answer) {
                       if (!answer.ok())  // a code is good once: nobody is to try again
                         return fail("error exchanging oidc code",
                                     invalid_argument(answer.status().message()));
                       if (!take_token(text_in(*answer, "id_token"))) return;
                       if (text_in(token_->claims, "nonce") != nonce)
                         return end(invalid_argument("invalid ID token nonce"));
                       fetch_keys(nullptr);
                     });
    });
  }

 private:
  struct Work {
    std::shared_ptr<const JwtConfig> config;
    std::shared_ptr<const Jwt> token;
    Providers::KeySet key_set;
    std::chrono::seconds now{};
    Result<Proven> result = Status(Code::kInternal, "the token was not verified");
    bool no_key_fits = false;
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

  void fetch_keys(const Providers::KeySet& rejected) {
    providers_.get_keys(source_, rejected,
                        lifetime_.guard([this, first = !rejected](const Result<Providers::KeySet>& keys) {
                          keys.ok() ? verify(*keys, first) : end(keys.status());
                        }));
  }

  /// `may_refetch`: if no key fits, the provider may have rotated them.
  void verify(Providers::KeySet key_set, bool may_refetch) {
    const auto now = std::chrono::duration_cast<std::chrono::seconds>(env_.clock().wall().time_since_epoch());
    auto work = std::make_shared<Work>(Work{config_, token_, std::move(key_set), now});
    const Status begun = workers_.run([work] { look(*work); }, lifetime_.guard([this, work, may_refetch] {
      if (work->no_key_fits && may_refetch) return fetch_keys(work->key_set);
      end(std::move(work->result));
    }));
    if (!begun.ok()) end(begun);
  }

  /// On a worker.
  static void look(Work& work) {
    const Jwt& token = *work.token;
    const bool is_oidc = !work.config->discovery_url.empty();
    const std::vector<std::string>& algorithms = work.config->algorithms;
    if (!algorithms.empty() &&
        std::find(algorithms.begin(), algorithms.end(), token.algorithm) == algorithms.end()) {
      work.result = invalid_argument("error verifying token: it is signed with " +
                                     base::go_quote(token.algorithm) + ", which is not in JWTSupportedAlgs");
      return;
    }
    bool valid = false;
    for (const std::string& pem : work.config->keys) {
      const auto key = tls::read_public_key(pem);
      valid =
          valid || (key.ok() && tls::verify_signature(**key, token.algorithm, token.text, token.signature));
    }
    for (const SetKey& known : work.key_set ? read_key_set(*work.key_set) : std::vector<SetKey>()) {
      const bool named = token.key_id.empty() || known.id.empty() || known.id == token.key_id;
      valid =
          valid || (named && tls::verify_signature(*known.key, token.algorithm, token.text, token.signature));
    }
    if (!valid) {
      work.no_key_fits = true;
      work.result = invalid_argument(work.config->keys.empty()
                                         ? "error verifying token: failed to verify id token signature"
                                         : "no known key successfully validated the token signature");
      return;
    }
    const Status status = is_oidc ? check_oidc_claims(token.claims, *work.config, work.now)
                                  : check_claims(token.claims, work.config->rules, work.now);
    work.result = status.ok() ? take_claims(token.claims, *work.config) : Result<Proven>(status);
  }

  env::Workers& workers_;
  Providers& providers_;
  const std::shared_ptr<const JwtConfig> config_;
  const KeySource source_;
  base::Lifetime lifetime_;
  std::shared_ptr<const Jwt> token_;
  ProviderClient questions_;
};

/// Asks Kubernetes whose token it is, and what that service account is called.
class KubernetesLogin final : public Proof {
 public:
  KubernetesLogin(env::Env& env, Providers& providers, KubernetesConfig config, Done done)
      : Proof(env, std::move(done)), config_(std::move(config)), questions_(providers, config_.ca) {}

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
    const std::string host = base::split_url(config_.host).scheme ? config_.host : "https://" + config_.host;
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
    who_.subject = name;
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
  ProviderClient questions_;
  Proven who_;
};

}  // namespace

std::unique_ptr<Login> Login::begin(env::Env& env, env::Workers& workers, Providers& providers,
                                    const model::AuthMethod& method, const std::string& bearer, Done done,
                                    OidcFlow flow) {
  if (method.type == kKubernetes) {
    Result<KubernetesConfig> config = read_kubernetes_config(method);
    if (!config.ok()) return refused<Proven>(env, config.status(), std::move(done));
    auto login = std::make_unique<KubernetesLogin>(env, providers, *std::move(config), std::move(done));
    login->start(bearer);
    return login;
  }
  Result<JwtConfig> config = read_jwt_config(method);
  if (!is_method_type(method.type))
    config = invalid_argument("logins of the type " + method.type + " are not supported");
  if (!config.ok()) return refused<Proven>(env, config.status(), std::move(done));
  auto login = std::make_unique<JwtLogin>(env, workers, providers, *std::move(config), method.index.modify,
                                          std::move(done));
  method.type == kJwt ? login->start(bearer) : login->redeem(bearer, std::move(flow));
  return login;
}

std::unique_ptr<Login> Login::direct(env::Env& env, Providers& providers, const model::AuthMethod& method,
                                     const OidcFlow& flow, UniqueFunction<void(Result<std::string>)> done) {
  Result<JwtConfig> config = read_jwt_config(method);
  if (config.ok() &&
      std::count(config->redirect_uris.begin(), config->redirect_uris.end(), flow.redirect_uri) == 0)
    config = invalid_argument("unauthorized redirect_uri " + base::go_quote(flow.redirect_uri) +
                              ": add it to AllowedRedirectURIs");
  if (!config.ok()) return refused<std::string>(env, config.status(), std::move(done));
  return std::make_unique<Directions>(env, providers, *std::move(config), flow, std::move(done));
}

}  // namespace discovery::auth
