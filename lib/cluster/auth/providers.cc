#include "lib/cluster/auth/providers.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/tls/connection.h"

namespace discovery::auth {

std::string text_in(const hcl::Value& object, std::string_view name) {
  const hcl::Value* value = object.find(name);
  const std::string* text = value == nullptr ? nullptr : value->as_string();
  return text == nullptr ? std::string() : *text;
}

ProviderClient::ProviderClient(Providers& providers, std::string ca)
    : providers_(providers), world_(providers.web()), ca_(std::move(ca)) {}

void ProviderClient::ask(const std::string& url, const std::string& authorization, std::string body,
                         Answered answered) {
  answered_ = std::move(answered);
  if (!world_.tls) {
    const auto context = providers_.tls_context(ca_);
    if (!context.ok()) return end(context.status());
    world_.tls = *context;
  }
  redirects_left_ = authorization.empty() && body.empty() ? health::kMaxRedirects : 0;
  send(health::parse_url(url), authorization, std::move(body));
}

void ProviderClient::send(const Result<health::Url>& url, const std::string& authorization,
                          std::string body) {
  constexpr std::size_t kMaxAnswer = std::size_t{1} << 20;
  if (!url.ok()) return end(url.status());
  target_ = {.url = *url, .method = body.empty() ? "GET" : "POST", .max_answer = kMaxAnswer};
  http1::HeaderBlock headers;
  headers.add("Accept", "application/json");
  if (!body.empty())
    headers.add("Content-Type",
                body.front() == '{' ? "application/json" : "application/x-www-form-urlencoded");
  if (!authorization.empty()) headers.add("Authorization", authorization);
  auto start = [this, headers = std::move(headers), body = std::move(body)]() mutable {
    request_ = std::make_unique<health::WebRequest>(world_, target_, std::move(headers), std::move(body),
                                                    std::bind_front(&ProviderClient::on_response, this));
  };
  if (!target_.url.tls) return start();
  request_.reset();
  providers_.pace(lifetime_.guard(std::move(start)));
}

void ProviderClient::on_response(const Result<http1::ClientResponse>& response) {
  if (!response.ok()) return end(response.status());
  if (response->status / 100 == 2) return end(hcl::parse_json(response->body));
  const std::string_view location = health::redirect_location(*response);
  if (location.empty() || redirects_left_-- == 0)
    return end(Status(Code::kUnavailable, std::to_string(response->status) + " " + response->reason + ": " +
                                              response->body.substr(0, 200)));
  const Result<health::Url> next = health::resolve_url(target_.url, location);
  if (next.ok() && target_.url.tls && !next->tls)
    return end(Status(Code::kUnavailable, "refused a redirect from https to http"));
  send(next, "", "");
}

void ProviderClient::end(Result<hcl::Value> result) {
  Answered answered = std::move(answered_);
  answered(std::move(result));
}

void ProviderClient::discover(const std::string& issuer, Answered answered) {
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

/// The keys of one source. Concurrent logins share a fetch.
class Providers::CachedKeys {
 public:
  CachedKeys(Providers& owner, const KeySource& source)
      : clock_(owner.web_.env.clock()), source_(source), client_(owner, source.ca) {}

  bool fetching() const noexcept { return fetching_; }
  Duration used_at() const noexcept { return used_at_; }

  void get(const KeySet& rejected, KeysDone done) {
    const Duration now = used_at_ = clock_.monotonic();
    if (keys_ && now - fetched_at_ >= kKeysUsableFor) keys_ = nullptr;
    const bool usable = keys_ && keys_ != rejected;
    if (usable && now - fetched_at_ < kKeysFreshFor) return done(keys_);
    if (!fetching_ && fetches_.allow(now)) fetch();
    // Once the provider is known to fail, logins do not wait for the retries.
    if (!fetching_ || (usable && !failure_.ok())) return done(current());
    waiting_.push_back(std::move(done));
  }

 private:
  Result<KeySet> current() const { return keys_ ? Result<KeySet>(keys_) : failure_; }

  void fetch() {
    fetching_ = true;
    if (source_.discovery_url.empty()) return fetch_from(source_.jwks_url);
    client_.discover(source_.discovery_url, [this](const Result<hcl::Value>& provider) {
      provider.ok() ? fetch_from(text_in(*provider, "jwks_uri")) : finish(provider.status());
    });
  }

  void fetch_from(const std::string& url) {
    client_.ask(url, "", "", [this](const Result<hcl::Value>& set) {
      const std::string prefix = "error verifying token: fetching keys: ";
      if (!set.ok()) return finish({set.status().code(), prefix + set.status().message()});
      const hcl::Value* list = set->find("keys");
      if (list == nullptr || list->as_list() == nullptr)
        return finish(invalid_argument(prefix + "the response is not a key set"));
      keys_ = std::make_shared<const std::string>(hcl::to_json(*set));
      fetched_at_ = clock_.monotonic();
      finish({});
    });
  }

  void finish(Status status) {
    fetching_ = false;
    failure_ = std::move(status);
    const Result<KeySet> result = current();
    for (KeysDone& done : std::exchange(waiting_, {})) done(result);
  }

  Clock& clock_;
  const KeySource source_;
  KeySet keys_;
  Status failure_;  ///< of the latest fetch
  Duration fetched_at_{}, used_at_{};
  base::RateLimiter fetches_{kFetchInterval, kFetchBurst};
  bool fetching_ = false;
  std::vector<KeysDone> waiting_;
  ProviderClient client_;
};

Providers::Providers(env::Env& env, http1::ProxySettings proxies)
    : dialer_(env), web_{.env = env, .dialer = dialer_, .proxies = std::move(proxies)} {}

Providers::~Providers() = default;

Result<std::shared_ptr<const tls::Context>> Providers::tls_context(const std::string& ca) {
  if (const Duration now = web_.env.clock().monotonic();
      now >= contexts_expire_at_ || contexts_.size() > kMaxSources) {
    contexts_.clear();
    contexts_expire_at_ = now + kKeysFreshFor;
  }
  if (const auto found = contexts_.find(ca); found != contexts_.end()) return found->second;
  auto context = tls::Context::create({.ca_text = ca});
  if (context.ok()) contexts_.emplace(ca, *context);
  return context;
}

void Providers::pace(UniqueFunction<void()> start) {
  starts_.push_back(std::move(start));
  if (starts_.size() == 1) pacer_->start(Duration::zero(), [this] { start_next(); });
}

void Providers::start_next() {
  UniqueFunction<void()> start = std::move(starts_.front());
  starts_.pop_front();
  if (!starts_.empty()) pacer_->start(std::chrono::milliseconds(1), [this] { start_next(); });
  start();
}

void Providers::get_keys(const KeySource& source, const KeySet& rejected, KeysDone done) {
  const auto key = std::make_tuple(source.jwks_url, source.discovery_url, source.ca, source.revision);
  auto found = cache_.find(key);
  if (found == cache_.end()) {
    if (cache_.size() >= kMaxSources) evict_one();
    found = cache_.emplace(key, std::make_unique<CachedKeys>(*this, source)).first;
  }
  found->second->get(rejected, std::move(done));
}

void Providers::evict_one() {
  const auto rank = [](const auto& entry) {
    return std::pair(entry.second->fetching(), entry.second->used_at());
  };
  const auto oldest = std::min_element(cache_.begin(), cache_.end(),
                                       [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  if (!oldest->second->fetching()) cache_.erase(oldest);
}

}  // namespace discovery::auth
