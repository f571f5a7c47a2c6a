#pragma once

/// \file
/// A driver speaks to one kind of registry. lib/sdk/backends/driver_stack adds what they all share: stale and
/// saved views, and the refusal of everything else. Threads: the loop's. Callbacks never run inside the call
/// that they are passed to, except with a refusal.

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/agent_options.h>
#include <discovery/lock.h>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/retry.h"
#include "lib/foundation/base/state_tracker.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/backend.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/backends/driver/backend_url.h"

namespace discovery::backends {

template <class T>
using Callback = typename Async<T>::Callback;
using WallTime = std::chrono::system_clock::time_point;

/// The limit on one response or event.
inline constexpr std::size_t kMaxResponseBytes = std::size_t{64} << 20;
/// The limit on all records behind one result.
inline constexpr std::size_t kMaxResultBytes = std::size_t{256} << 20;

/// The state of what is followed.
template <class T>
struct Snapshot {
  Index index = 0;
  std::shared_ptr<const T> value{};  ///< the same object as before if nothing has changed
  Status bad_record{};               ///< set if the value is empty and a record was skipped
  Status stale{};                    ///< set if this is only the last known state
  bool is_unknown = false;           ///< with `stale`: an earlier view is shown instead, as in an outage
};

/// Receives each snapshot and error. It must not destroy its follower.
template <class T>
using Emit = std::function<void(const Result<Snapshot<T>>&)>;

/// Reads something and then follows its changes, until it is destroyed.
class Follower {
 public:
  virtual ~Follower() = default;
  /// Calls `then` once, at once if possible, when changes after the first snapshot begin to arrive. Call it
  /// right after the creation. `then` must not destroy the follower.
  virtual void when_following(UniqueFunction<void()> then) { then(); }
};
using FollowerPtr = std::unique_ptr<Follower>;

struct Reading {
  bool once = false;         ///< ends with the first snapshot or error
  bool allow_stale = false;  ///< Consistency::kStale
};

struct ServiceQuery {
  std::string service{};  ///< empty: all services
  bool passing_only = false;
  std::vector<std::string> tags{};
};

struct KeyQuery {
  std::string key{};
  bool is_prefix = false;
  /// \name Hints: a driver may return more
  /// @{
  model::KeyPage page{};
  bool keys_only = false;
  /// @}
};

struct SessionOptions {
  std::string name{};
  Duration ttl{};  ///< how long the holder trusts a renewal
  /// How long others must wait after a renewal: the TTL and the lock-delay.
  std::chrono::seconds expiry{};
  bool delete_keys = false;
};

/// Keeps the services of this process registered, and runs their checks.
class Registrar {
 public:
  virtual ~Registrar() = default;
  /// Registers all or none.
  virtual void add(std::vector<model::ServiceSpec> specs, const Call& call, Callback<Unit> done) = 0;
  virtual void remove(const std::string& id, Callback<Unit> done) = 0;
  virtual void set_maintenance(const std::string& id, bool enable, Callback<Unit> done) = 0;
  /// Reports on a TTL check.
  virtual void report(const std::string& check_id, std::string_view status) = 0;
  /// The service outlives this process.
  virtual void keep(const std::string& id) = 0;
};

/// What a driver is given. The references outlive it.
struct Host {
  env::Env& env;
  const AgentOptions& options;
  /// Returns a token to hold during each request of a change, so that a stopping agent waits for it.
  std::function<std::shared_ptr<void>()> begin_request;
  /// Logs and counts a record that is skipped.
  std::function<void(const Status&)> report_bad_record;
  /// Takes ok when the registry responds, and the cause when it cannot be reached.
  std::function<void(const Status&)> report_connection = [](const Status&) {};
};

/// The defaults refuse.
class Driver {
 public:
  explicit Driver(std::string name) : name_(std::move(name)) {}
  virtual ~Driver() = default;
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;

  const std::string& name() const noexcept { return name_; }
  Status unsupported(std::string_view feature) const;

  /// Whether the registry answers now.
  virtual void ping(Callback<Unit> done) = 0;
  /// Which registry this is, as far as the URL does not say. Part of the names of saved views.
  virtual std::string location() const { return {}; }
  /// When the registry last showed that running watches are current.
  virtual WallTime last_contact() const { return {}; }
  /// \name Whether AgentOptions::token and AgentOptions::tls have an effect
  /// @{
  virtual bool uses_token() const { return false; }
  virtual bool uses_tls() const { return false; }
  /// @}
  /// Takes these two from `options`, and reads credential files again. All or nothing.
  virtual Status load_credentials(const AgentOptions& /*options*/) { return {}; }

  virtual Result<FollowerPtr> follow_service(const ServiceQuery& query, Reading reading,
                                             Emit<Instances> emit) = 0;
  /// Null if services cannot be registered.
  virtual Registrar* registrar() { return nullptr; }

  virtual Result<FollowerPtr> follow_keys(const KeyQuery& query, Reading reading,
                                          Emit<model::KvEntries> emit);
  /// Applies the operations atomically. A failed condition is an outcome with TxnResults.
  virtual void commit(std::vector<model::KvOperation> operations, const Call& call,
                      Callback<model::Outcome> done);

  /// Completes with the session's ID.
  virtual void open_session(const SessionOptions& options, const Call& call, Callback<std::string> done);
  /// kNotFound if it has ended.
  virtual void renew_session(const std::string& id, const Call& call, Callback<Unit> done);
  /// Frees its locks.
  virtual void close_session(const std::string& id, Callback<Unit> done);
  virtual Result<std::unique_ptr<api::Claim>> claim(api::ClaimSpec spec, api::ClaimObserver& observer);
  virtual Result<FollowerPtr> follow_leader(const std::string& key, Emit<std::optional<Leader>> emit);

 private:
  const std::string name_;
};

/// \name The drivers. They contact nothing until they are used. kInvalidArgument says what is wrong with the
/// URL.
/// @{
Result<std::unique_ptr<Driver>> make_dns_driver(const Host& host, const BackendUrl& url);
Result<std::unique_ptr<Driver>> make_etcd_driver(const Host& host, const BackendUrl& url);
Result<std::unique_ptr<Driver>> make_file_driver(const Host& host, const BackendUrl& url);
Result<std::unique_ptr<Driver>> make_kubernetes_driver(const Host& host, const BackendUrl& url);
/// @}

/// The failure for an optional backend that the client library lacks.
Status not_built_in(const std::string& name);

/// `failure` with another code, and the same message and reason. Pure.
inline Status with_code(Code code, const Status& failure) {
  return base::failure(code, base::reason_of(failure), failure.message());
}

/// `failure` with "context: " in front, as one line of bounded length. Pure.
Status in_context(std::string_view context, const Status& failure);

}  // namespace discovery::backends
