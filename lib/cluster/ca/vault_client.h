#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>

#include "lib/foundation/env/env.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/mesh/vault_config.h"
#include "lib/net/dial/web_request.h"

namespace discovery::mesh {

/// A request to Vault's HTTP API (https://developer.hashicorp.com/vault/api-docs).
struct VaultRequest {
  std::string method;
  std::string path;  ///< below /v1/, percent-encoded
  std::string vault_namespace{};
  hcl::Value::Object body{};
  std::vector<int> tolerated{};  ///< error statuses that are returned as replies
  Duration timeout = std::chrono::seconds(10);
};

/// Vault's response.
struct VaultReply {
  int status = 0;
  std::string body;
  hcl::Value json;  ///< null if the body is not JSON
  Status error{};   ///< describes a tolerated status

  /// A member of the object `section`, such as "data"; null if there is none.
  const hcl::Value* find(std::string_view section, std::string_view name) const;
  /// The same for a string; empty if there is none.
  std::string text(std::string_view section, std::string_view name) const;
};

/// Sends requests to one Vault, logs in and keeps its token alive. Errors are kInternal, name Vault and hold
/// no credential. Destroying it drops pending callbacks. Threads: the loop's. Blocks: the destructor, while
/// a file is being read.
class VaultClient {
 public:
  VaultClient(env::Env& env, model::VaultConfig config, http1::ProxySettings proxies);
  ~VaultClient();
  VaultClient(const VaultClient&) = delete;
  VaultClient& operator=(const VaultClient&) = delete;

  static constexpr std::size_t kMaxReplyBytes = 256U << 10;
  static constexpr std::size_t kMaxCredentialBytes = 64U << 10;

  /// A status other than 2xx is an error unless it is tolerated; 412 is retried. Logs in first if needed.
  Async<VaultReply> send(VaultRequest request);

  const model::VaultConfig& config() const noexcept { return config_; }
  /// Whether no caller waits for it.
  bool idle() const noexcept { return pending_ == 0; }
  /// Why the token will expire, if it cannot be renewed or replaced.
  const Status& renewal_failure() const noexcept { return renewal_failure_; }
  /// Fails unless Vault answers and accepts the token.
  Async<VaultReply> probe() { return send(token_lookup()); }
  /// An error about this Vault, with credentials removed from `what`.
  Status error(std::string what) const;

 private:
  using Done = UniqueFunction<void(Result<VaultReply>)>;
  using Next = UniqueFunction<void(const Status&)>;
  struct Exchange;

  void attempt(const std::shared_ptr<const VaultRequest>& request, bool may_retry, Done done);
  void authenticate(Next next);
  void load_tls();
  VaultRequest token_lookup() const { return {"GET", "auth/token/lookup-self", config_.vault_namespace}; }
  void check_token();
  void log_in();
  void accept_login(const VaultReply& reply);
  void authenticated(const Status& status);
  void plan_renewal(Duration ttl, bool renewable);
  void renew();
  void renewal_failed(const Status& why);

  void exchange(const VaultRequest& request, bool with_token, Done done);
  void transmit(std::list<Exchange>::iterator exchange);
  void receive(std::list<Exchange>::iterator exchange, Result<http1::ClientResponse> response);
  Result<VaultReply> judge(const VaultRequest& request, Result<VaultReply> reply) const;
  void keep_secret(const std::string& secret);

  env::Env& env_;
  const model::VaultConfig config_;
  const Result<health::Url> address_;
  health::Dialer dialer_;
  health::WebWorld world_;
  std::string token_;
  std::vector<std::string> secrets_;  ///< the latest credentials from logins and files
  bool ready_ = false;                ///< the token was valid when it was last used
  bool reload_tls_ = true;
  bool renewable_ = false;
  bool wants_login_ = false;  ///< the token cannot be extended any further
  Duration full_ttl_{};       ///< of the token at its login; without logins, at its last renewal
  Status hanging_;            ///< the timeout of the latest request, if it had one
  Status renewal_failure_;
  std::size_t pending_ = 0;
  std::vector<Next> waiting_;      ///< for authentication
  std::list<Exchange> exchanges_;  ///< oldest first
  const std::unique_ptr<env::Timer> renewal_;
  const std::unique_ptr<env::Workers> readers_;
};

}  // namespace discovery::mesh
