#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/cluster/auth/tokens.h"
#include "lib/cluster/client/cluster_defaults.h"
#include "lib/cluster/client/server_list.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::client {

/// The Backend of a client agent: everything is asked of a server. Who accepts the last known answer (DNS,
/// `?cached`, Registry::find()) gets that, with its age, where the servers fail or are slow to answer.
///
/// Threads: as model::Backend says; the rest the loop's. It must end on the loop. Blocks: never.
class ClientBackend final : public model::Backend {
 public:
  /// So long a question waits for the servers if there is an answer of before.
  static constexpr Duration kPatience = std::chrono::milliseconds(500);
  /// So many rows of last known answers are kept; those go first that nobody has asked for the longest.
  static constexpr std::size_t kMostKnownRows = 16'384;
  /// The same limit in bytes of RPC replies.
  static constexpr std::size_t kMaxKnownBytes = std::size_t{16} << 20;
  /// The latest answer is kept beyond both limits, up to this size.
  static constexpr std::size_t kMaxKnownAnswerBytes = std::size_t{64} << 20;

  /// Last known answers are kept for so many tokens, since each is resolved again after `acl.token_ttl`.
  static constexpr std::size_t kMaxKnownTokens = 256;

  /// `node` is the agent's. The servers' default policies replace those in `tokens`.
  ClientBackend(env::Env& env, std::string node, rpc::Client::Options servers, auth::Tokens::Options tokens,
                ClusterDefaults::Options defaults);
  ~ClientBackend() override;
  ClientBackend(const ClientBackend&) = delete;
  ClientBackend& operator=(const ClientBackend&) = delete;

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

  ServerList& servers() noexcept { return *servers_; }
  ClusterDefaults& defaults() noexcept { return defaults_; }
  auth::Tokens& tokens() noexcept { return tokens_; }
  auth::Identities& identities() noexcept { return identities_; }

 private:
  struct Known {
    std::string key, token;
    model::Answer answer;
    Duration at{};
    std::chrono::system_clock::time_point as_of{};
    std::size_t overdue = 0;  ///< calls that others need not wait for as well
  };
  /// A token that has last known answers. They are dropped when its permissions change.
  struct Holder {
    std::size_t answers = 0;
    std::unique_ptr<model::WatchHandle> permissions{};
  };
  struct Asking;

  rpc::Client::Options with_permissions(rpc::Client::Options options);
  ClusterDefaults::Options with_tokens(ClusterDefaults::Options options);
  Async<acl::IdentityPtr> identify(const std::string& secret);
  std::unique_ptr<model::WatchHandle> watch_permissions(const std::string& token,
                                                        std::function<void()> changed);
  void query_on_loop(model::Query query, model::Read read, Async<model::Answer>::Callback done);
  void remember(const Asking& asking, const model::Answer& answer);

  void complete(model::Query& query, model::Read& read) const;
  void ask_or_recall(model::Query query, model::Read read, Async<model::Answer>::Callback done);
  void take(Asking& asking, Result<model::Answer> answer);
  Known* find(const std::string& key);
  model::Answer aged(const Known& known) const;
  void forget(const std::string& key);

  env::Env& env_;
  const std::string node_;
  base::Lifetime lifetime_;
  std::list<Known> known_;  ///< the latest used first
  std::map<std::string_view, std::list<Known>::iterator> by_key_;
  std::size_t known_rows_ = 0, known_bytes_ = 0;
  auth::Identities identities_{env_};
  const bool acls_enabled_here_;
  auth::Tokens tokens_;
  std::map<std::string, Holder> holders_;
  std::optional<ServerList> servers_;  // answers those who wait when it goes, which is first
  ClusterDefaults defaults_;
};

}  // namespace discovery::client
