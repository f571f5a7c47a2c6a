#pragma once

#include <chrono>
#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/cluster/auth/tokens.h"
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

  /// `node` is the agent's.
  ClientBackend(env::Env& env, std::string node, rpc::Client::Options servers, auth::Tokens::Options tokens);
  ~ClientBackend() override;
  ClientBackend(const ClientBackend&) = delete;
  ClientBackend& operator=(const ClientBackend&) = delete;

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

  ServerList& servers() noexcept { return servers_; }
  auth::Tokens& tokens() noexcept { return tokens_; }
  auth::Identities& identities() noexcept { return identities_; }

 private:
  struct Known {
    std::string key;
    model::Answer answer;
    Duration at{};
    std::chrono::system_clock::time_point as_of{};
    std::size_t overdue = 0;  ///< calls that others need not wait for as well
  };
  struct Asking;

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
  auth::Tokens tokens_;
  ServerList servers_;  // answers those who wait when it goes, which is first
};

}  // namespace discovery::client
