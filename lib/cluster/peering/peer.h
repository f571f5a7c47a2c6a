#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "lib/cluster/peering/context.h"
#include "lib/cluster/peering/importer.h"
#include "lib/cluster/peering/stream.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"

namespace discovery::peering {

/// The leader's duties for one peering: it keeps a stream open, stores what arrives, and removes that when
/// the peering ends. Its writes outlive a stream, so that the next stream compares with a settled state.
/// Threads: the loop's.
class Peer {
 public:
  static constexpr base::Backoff kBackoff{std::chrono::milliseconds(200), std::chrono::seconds(10), 0.25};

  /// `context` outlives it.
  Peer(const Context& context, model::PeeringPtr record);

  /// The stored record has changed.
  void update(model::PeeringPtr record);
  void on_commit(const state::Touched& touched) {
    if (stream_) stream_->on_commit(touched);
  }
  /// Takes the stream of an authenticated dialer, in place of any other.
  void accept(const Open& open, std::shared_ptr<Channel> channel);

  /// Adds the stream's state to a copy of the record.
  void describe(model::Peering& record) const;
  bool healthy() const { return connected() && !stream_->has_rejections(); }
  const model::Peering& record() const { return *record_; }

 private:
  void wake();
  void run();
  void observe_stream();
  void dial();
  void start_stream(std::shared_ptr<Channel> channel);
  /// What is due besides imports.
  Commands plan_upkeep();
  void store(const Resource& resource);
  void continue_writes();
  void finish_writes();
  void hold(Duration pause);
  void log(Level level, const std::string& text) const;
  bool connected() const { return stream_ && stream_->connected() && !stream_->ending(); }

  const Context& context_;
  model::PeeringPtr record_;
  env::BackgroundTask stream_task_{context_.env, "peering", record_->name};
  env::BackgroundTask rejection_task_{context_.env, "peering", record_->name};
  env::BackgroundTask write_task_{context_.env, "peering", record_->name};
  Importer importer_;
  bool woken_ = false;

  Stream::Activity activity_;
  std::unique_ptr<Stream> stream_;
  std::optional<Duration> connected_at_;
  model::Names last_exports_;
  bool failing_ = false;
  bool terminated_ = false;     ///< by the peer, and not yet in the log
  std::optional<Open> opened_;  ///< its secret may have to be promoted

  std::size_t attempts_ = 0;  ///< selects the next address
  std::size_t failures_ = 0;
  std::size_t followers_met_ = 0;  ///< since the last pause
  bool held_ = false;              ///< dialing and upkeep wait for `hold_`
  const std::unique_ptr<env::Timer> hold_;

  Commands writes_;
  std::size_t proposed_ = 0, in_flight_ = 0;
  Status write_error_;
  bool importing_ = false;  ///< `writes_` are a resource's
  base::Lifetime lifetime_;
};

}  // namespace discovery::peering
