#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <discovery/types.h>

#include "lib/agent/remote/answer_files.h"
#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/connections.h"
#include "lib/agent/remote/decoding.h"
#include "lib/agent/remote/link.h"
#include "lib/agent/remote/options.h"
#include "lib/agent/remote/subscription.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"
#include "lib/model/first_reads.h"

namespace discovery::remote {

/// Who sees the answers of a question. Threads: `sink` is guarded by `mutex`, which is held while it is
/// called; the other members are the loop's.
struct Watching {
  explicit Watching(model::Sink& watcher) : sink(&watcher) {}

  std::recursive_mutex mutex;
  model::Sink* sink;  ///< null: the watch has ended
  model::FirstReads::Number first_read = 0;
  bool is_new = true;  ///< it has had no live answer
};
using WatchingPtr = std::shared_ptr<Watching>;

/// One query that any number of sinks watch: on the stream if the agent offers it, and otherwise by a
/// blocking query that is repeated with each result's index
/// (https://developer.hashicorp.com/consul/api-docs/features/blocking). While the agent is unreachable, the
/// last result is shown once more, as not live.
///
/// Threads: the loop's. Blocks: never.
class Question final : private Link::Observer, private Subscription::Observer {
 public:
  /// What all questions of a backend share; outlives them.
  struct World {
    Link& link;
    Decoding& decoding;
    WatchStream& stream;
    AnswerFiles* files;  ///< null: nothing is kept

    /// Deletes the saved answers that `failure`, of a request with `token`, no longer permits.
    void forget_if_denied(const Status& failure, const std::string& name, const std::string& token) const;
  };

  /// `name` is what its answer is kept under. `read` says how it is asked, but for the index.
  Question(World world, std::string name, model::Query query, model::Read read);
  ~Question() override;
  Question(const Question&) = delete;
  Question& operator=(const Question&) = delete;

  /// See model::FirstReads. The first call starts the query. Not inside of Backend::watch().
  void add(const WatchingPtr& watching);
  /// Returns whether nobody watches any more.
  bool remove(const WatchingPtr& watching);
  /// What was seen last; as not live if the agent cannot be asked. None: nothing was seen.
  const std::optional<model::Answer>& latest() const noexcept { return latest_; }
  /// When the agent vouched for it last.
  std::chrono::system_clock::time_point heard_at() const noexcept { return heard_at_; }

 private:
  enum class Phase : std::uint8_t {
    kAsking,
    kDecoding,
    kStreaming,
    kPausing,       ///< until the timer fires
    kAwaitingLink,  ///< until it is known again how the agent stands
  };

  /// A blocking query that stays open during a first read. Consul would count an aborted one toward the
  /// client's connections until its wait ends.
  struct Parked {
    std::unique_ptr<Link::Ticket> ticket;
    std::uint64_t request;
    Index wait_index;
    std::optional<std::size_t> digest;
    Duration asked_at;
    Duration wait;
  };

  void on_up() override;
  void on_down(const Status& why) override;

  void on_update(Subscription::Update update) override;
  void on_failure(const Status& why, bool ended) override;
  void on_lost(const Status& why) override;
  void on_declined() override;

  void start();
  void await_first_read();
  void ask();
  bool resume_parked();
  void subscribe(std::string target);
  void pause(Duration delay);
  void on_ending(Ending ending);
  void on_decoded(const AnswerHead& head, KeptAnswer raw,
                  Result<std::shared_ptr<const model::SharedAnswer>> decoded);
  /// How a result relates to the one before.
  struct Step {
    Meta meta;
    bool fell;    ///< it begins an epoch
    bool moved;   ///< its index or its rows are new
    bool is_due;  ///< all sinks must get it, not only the new ones
    model::FirstReads::Number read;
  };
  /// `digest` is empty if only `changed` is known. `is_fresh`: it does not continue the previous read.
  Step accept(const AnswerHead& head, std::optional<std::size_t> digest, bool changed, bool is_fresh);
  void save(KeptAnswer raw);
  void go_on(bool fell, bool progress);
  void fail(const Status& why);
  void trouble(const Status& cause);
  void show_kept();
  void finish_loading();
  void show(const Step& step);
  void show_last_known(model::Answer answer);
  model::Answer last_known() const;
  template <class Tell>
  void tell(Tell tell);

  env::Env& env() const { return world_.link.env(); }
  const Limits& limits() const { return world_.link.options().limits; }
  Index shown_index() const { return latest_ ? latest_->meta.index : 0; }
  Duration now() const { return env().clock().monotonic(); }

  const World world_;
  const std::string name_;
  const std::shared_ptr<const model::Query> query_;
  const model::Read read_;
  std::vector<WatchingPtr> watchers_;
  model::FirstReads first_reads_;
  Phase phase_ = Phase::kPausing;
  Index wait_index_ = 0;  // what the present question waits beyond; 0: it does not wait
  Duration asked_at_{};
  Duration wait_{};
  Duration fell_at_{};  // when an index fell
  std::unique_ptr<Link::Ticket> ticket_;
  std::uint64_t request_ = 0;  // numbers the requests; that of ticket_
  std::uint64_t requests_ = 0;
  std::optional<Parked> parked_;
  bool is_resumed_ = false;  // ticket_ was parked, so it is older than the last read
  std::unique_ptr<Subscription> subscription_;
  std::optional<Duration> declined_at_;  // by the stream
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Timer> grace_;
  std::optional<model::Answer> latest_;
  std::chrono::system_clock::time_point heard_at_{};
  std::uint64_t epoch_ = 1;
  std::optional<std::size_t> digest_;  // of the latest answer, unless it came as edits
  Status trouble_;                     // ok: the agent answers
  Status lost_;                        // why the latest question was not answered
  bool kept_asked_for_ = false;
  bool loading_kept_ = false;
  bool trouble_deferred_ = false;  // until the saved answer is loaded
  base::RetryState causes_;
  std::uint32_t failures_ = 0;  // answers in a row that were none
  std::uint32_t losses_ = 0;    // questions in a row that got no answer
  std::uint32_t stalls_ = 0;    // answers in a row that came at once and told nothing new
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
