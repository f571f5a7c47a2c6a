#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <span>
#include <string>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/rpc/reply_decoder.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::rpc {

/// Decodes and frees the large responses of one client on worker threads. While those in progress exceed
/// kMaxConcurrentBytes, only the oldest and small ones advance; flow control holds back the others at their
/// servers. Threads: the loop's. Blocks: the destructor waits for the piece that is being decoded.
class LargeReplies {
 public:
  static constexpr std::size_t kMaxConcurrentBytes = std::size_t{32} << 20;
  static constexpr std::size_t kNeverDelayedBytes = std::size_t{1} << 20;

  /// One response. Destroying it cancels its callback. It must not outlive its owner.
  class Reception {
   public:
    using Done = UniqueFunction<void(Result<bool> complete)>;

    /// `first` is what has arrived so far; it is not empty and becomes room(). Call add(0) next.
    Reception(LargeReplies& owner, ReplyDecoder::Format format, std::string first);
    ~Reception();
    Reception(const Reception&) = delete;
    Reception& operator=(const Reception&) = delete;

    /// The buffer for the next bytes. Not to be used between add() and its callback.
    std::span<char> room();
    /// Decodes `size` bytes of room(). Errors: as ReplyDecoder::add().
    void add(std::size_t size, Done done);

    /// Once it is complete.
    ReplyDecoder& decoder();
    /// The same. Its rows are freed on a worker, wherever their last reference is dropped.
    DecodedReply take_reply();

   private:
    friend class LargeReplies;
    struct Job;

    bool may_advance() const;
    void decode();

    LargeReplies& owner_;
    std::shared_ptr<Job> job_;
    const std::list<Reception*>::iterator place_;
    std::size_t bytes_ = 0;  ///< passed to the decoder
    Done done_;
    bool delayed_ = false;
    base::Lifetime lifetime_;
  };

  explicit LargeReplies(env::Env& env);
  ~LargeReplies();
  LargeReplies(const LargeReplies&) = delete;
  LargeReplies& operator=(const LargeReplies&) = delete;

 private:
  struct Disposal;

  void resume();

  env::Env& env_;
  std::list<Reception*> receptions_;  ///< the oldest first
  std::size_t bytes_ = 0;             ///< of all of them
  const std::unique_ptr<env::Workers> workers_;
  const std::shared_ptr<Disposal> disposal_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::rpc
