#pragma once

/// \file
/// Client agents that get their certificates from the servers (auto_encrypt), or all that they need to join
/// (auto_config).

#include <functional>
#include <memory>
#include <string>

#include "lib/agent/local/config.h"
#include "lib/audit/log.h"
#include "lib/cluster/rpc/enrolment.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/node/cluster/pools.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::node {

/// A server's part: decides who is admitted, and lets in who has been.
///
/// Threads: the loop's. Blocks: reads the files of certificates. What it is given outlives it.
class Admissions final : private model::Sink {
 public:
  struct Parts {
    env::Env& env;
    const agent::Config& config;
    AgentTls& tls;
    server::Server& server;
    const Pools& pools;
    std::function<void()> count_unknown_field{};  ///< see rpc::UnknownFields
    audit::Log* audit = nullptr;                  ///< null: applications are not recorded
  };

  /// kInvalidArgument: auto_config.authorization.static would let nobody in.
  static Status check(const agent::Config& config);

  explicit Admissions(Parts parts);

  /// Takes a connection of rpc::Protocol::kEnrolment.
  void accept(std::unique_ptr<env::Stream> stream);

 private:
  template <class T, class Next>
  Async<rpc::Admission> then(Async<T> first, Next next);
  Async<rpc::Admission> admit(const rpc::Application& application);
  Async<rpc::Admission> certify(const rpc::Application& application, const std::string& token);
  Async<rpc::Admission> add_token(rpc::Admission admission);
  rpc::AgentSettings settings(const std::string& node) const;
  void on_answer(const model::Answer& authority) override;
  void on_error(const Status&) override {}

  const Parts parts_;
  rpc::Enrolments calls_;
  Index roots_index_ = 0;
  env::BackgroundTask task_{parts_.env, "enrolment", "loading the roots of the mesh CA"};
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> retry_;
  std::unique_ptr<model::WatchHandle> roots_;
};

/// A client agent's part: gets its certificate, and another one when 60 to 90 % of its life are over or the
/// mesh has a new root.
///
/// Threads: the loop's. Blocks: for a key and small files, every other day. What it is given outlives it.
class IssuedCertificate final : private model::Sink {
 public:
  struct Parts {
    env::Env& env;
    const agent::Config& config;
    AgentTls& tls;
    model::Backend& backend;
    std::function<std::string()> server;  ///< the address of one; empty: none is known
    std::function<void()> certified;      ///< it has one now
  };

  /// A new root lets all agents ask within this time; and after failures they ask so often at least.
  static constexpr Duration kSpread = std::chrono::seconds(30);

  explicit IssuedCertificate(Parts parts)
      : parts_(std::move(parts)), calls_(parts_.env), timer_(parts_.env.make_timer()) {}

  /// Loads the stored certificate. Errors, only with auto_config: as AgentTls::load().
  Status start();
  /// With auto_encrypt, asks at once unless a certificate was issued since the start: a server has become
  /// known, or the agent's token has changed.
  void hurry();
  /// Why the servers have not issued a first certificate; ok if they have, or have not been asked yet.
  Status failure() const { return issuer_.empty() ? task_.status() : Status(); }

 private:
  void renew_in(Duration pause);
  void renew();
  void take(const Result<std::string>& identity);
  Status use(const std::string& identity);
  void on_answer(const model::Answer& authority) override;
  void on_error(const Status&) override {}

  const Parts parts_;
  rpc::Enrolments calls_;
  std::string issuer_;          ///< the ID of its key; empty: there is no certificate yet
  std::string root_;            ///< likewise, of the mesh's root when it was seen last
  std::uint64_t failures_ = 0;  ///< in a row
  bool renewed_ = false;        ///< since the start
  env::BackgroundTask task_{parts_.env, "enrolment"};
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<model::WatchHandle> roots_;
};

/// What comes before the start of an agent with auto_config: unless its data directory has what is still
/// valid, asks the servers until one admits it. Returns a file of configuration, which is to be read before
/// all others.
///
/// Blocks: without end, and logs why. Errors: of files, and kInvalidArgument.
Result<std::string> fetch_configuration(const agent::Config& config, const Environment& environment);

}  // namespace discovery::node
