#pragma once

/// \file
/// Requests to identity providers, and the cache of their signing keys. Threads: the loop's. Blocks: never.

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/net/dial/url.h"
#include "lib/net/dial/web_request.h"

namespace discovery::auth {

/// A member of a JSON object if it is a string; otherwise empty.
std::string text_in(const hcl::Value& object, std::string_view name);

/// Where a method's keys come from. One of the URLs is set.
struct KeySource {
  std::string jwks_url{}, discovery_url{};
  std::string ca{};    ///< PEM; empty: the system's
  Index revision = 0;  ///< of the method, so that rewriting it discards the cached keys
};

/// What all logins of a server share. Destroying it drops pending callbacks.
class Providers {
 public:
  /// The JSON text of a key set (RFC 7517).
  using KeySet = std::shared_ptr<const std::string>;
  using KeysDone = UniqueFunction<void(const Result<KeySet>&)>;

  /// An older key set is fetched again before it is used.
  static constexpr Duration kKeysFreshFor = std::chrono::minutes(5);
  /// While the provider fails, a key set is used up to this age.
  static constexpr Duration kKeysUsableFor = std::chrono::hours(24);
  /// A source is fetched at most kFetchBurst times in a row, then once per kFetchInterval.
  static constexpr int kFetchBurst = 3;
  static constexpr Duration kFetchInterval = std::chrono::seconds(5);
  /// Beyond this many sources, the least recently used one is evicted.
  static constexpr std::size_t kMaxSources = 256;

  Providers(env::Env& env, http1::ProxySettings proxies);
  ~Providers();
  Providers(const Providers&) = delete;
  Providers& operator=(const Providers&) = delete;

  /// Calls `done`, possibly inside this call, with the keys of `source`. `rejected`, if set, is a key set
  /// that did not verify a token; a newer one is fetched if the rate allows. Errors: those of ProviderClient,
  /// if no usable keys are cached.
  void get_keys(const KeySource& source, const KeySet& rejected, KeysDone done);

  /// Has no TLS context, since each method has its own authority.
  const health::WebWorld& web() const noexcept { return web_; }
  /// The context that trusts `ca`, as for ProviderClient. Logins share it.
  Result<std::shared_ptr<const tls::Context>> tls_context(const std::string& ca);
  /// Runs one `start` at a time, with other work of the loop in between: beginning a TLS handshake can take
  /// milliseconds.
  void pace(UniqueFunction<void()> start);

 private:
  class CachedKeys;

  void evict_one();
  void start_next();

  health::Dialer dialer_;
  const health::WebWorld web_;
  const std::unique_ptr<env::Timer> pacer_ = web_.env.make_timer();
  std::deque<UniqueFunction<void()>> starts_;
  std::map<std::string, std::shared_ptr<const tls::Context>> contexts_;
  Duration contexts_expire_at_{};  ///< the system's authorities may change
  std::map<std::tuple<std::string, std::string, std::string, Index>, std::unique_ptr<CachedKeys>> cache_;
};

/// Sends one request at a time to a provider. Destroying it cancels the request.
class ProviderClient {
 public:
  using Answered = UniqueFunction<void(Result<hcl::Value>)>;

  /// `ca` is PEM; empty: the system's authorities. `providers` outlives it.
  ProviderClient(Providers& providers, std::string ca);

  /// Calls `answered`, possibly inside this call, with the JSON response. `body` is JSON or a form; empty for
  /// GET. Only requests without authorization and body follow redirects, and never from https to http.
  /// kUnavailable (also for a status other than 2xx), kDeadlineExceeded, kInvalidArgument.
  void ask(const std::string& url, const std::string& authorization, std::string body, Answered answered);

  /// Asks an issuer where its endpoints are (https://openid.net/specs/openid-connect-discovery-1_0.html).
  void discover(const std::string& issuer, Answered answered);

 private:
  void send(const Result<health::Url>& url, const std::string& authorization, std::string body);
  void on_response(const Result<http1::ClientResponse>& response);
  void end(Result<hcl::Value> result);

  Providers& providers_;
  health::WebWorld world_;
  const std::string ca_;
  health::WebTarget target_;
  int redirects_left_ = 0;
  Answered answered_;
  std::unique_ptr<health::WebRequest> request_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::auth
