#include "lib/cluster/rpc/large_replies.h"

#include <algorithm>
#include <mutex>
#include <new>
#include <utility>

namespace discovery::rpc {

/// Passes memory from any thread to the workers, as long as their owner exists.
struct LargeReplies::Disposal {
  explicit Disposal(LargeReplies& replies) : owner(&replies) {}

  void free(std::shared_ptr<const void> garbage) noexcept try {
    const std::lock_guard lock(mutex);
    if (owner == nullptr) return;
    owner->env_.post(
        owner->lifetime_.guard([&workers = *owner->workers_, garbage = std::move(garbage)]() mutable {
          workers.discard(std::move(garbage));
        }));
  } catch (const std::bad_alloc&) {  // it has been freed here
  }

  std::mutex mutex;  ///< guards `owner`
  LargeReplies* owner;
};

struct LargeReplies::Reception::Job {
  Job(ReplyDecoder::Format format, std::string first)
      : decoder(std::move(format)), input(std::move(first)), size(input.size()) {}

  ReplyDecoder decoder;
  std::string input;
  std::size_t size;  ///< of the bytes in `input` that are not decoded yet
  Result<bool> complete = false;
};

LargeReplies::LargeReplies(env::Env& env)
    : env_(env),
      workers_(env.make_workers(std::size_t{1} << 16)),
      disposal_(std::make_shared<Disposal>(*this)) {}

LargeReplies::~LargeReplies() {
  const std::lock_guard lock(disposal_->mutex);
  disposal_->owner = nullptr;
}

void LargeReplies::resume() {
  // A callback may change the list, so the search starts over.
  for (const auto life = lifetime_.token(); !life.expired();) {
    const auto next = std::find_if(receptions_.begin(), receptions_.end(), [](const Reception* each) {
      return each->delayed_ && each->may_advance();
    });
    if (next == receptions_.end()) return;
    (*next)->decode();
  }
}

LargeReplies::Reception::Reception(LargeReplies& owner, ReplyDecoder::Format format, std::string first)
    : owner_(owner),
      job_(std::make_shared<Job>(std::move(format), std::move(first))),
      place_(owner.receptions_.insert(owner.receptions_.end(), this)) {}

LargeReplies::Reception::~Reception() {
  owner_.bytes_ -= bytes_;
  owner_.receptions_.erase(place_);
  owner_.disposal_->free(std::move(job_));
  if (!owner_.receptions_.empty())
    owner_.env_.post(owner_.lifetime_.guard([&owner = owner_] { owner.resume(); }));
}

std::span<char> LargeReplies::Reception::room() { return job_->input; }

void LargeReplies::Reception::add(std::size_t size, Done done) {
  job_->size += size;
  done_ = std::move(done);
  delayed_ = true;
  if (may_advance()) decode();
}

bool LargeReplies::Reception::may_advance() const {
  return bytes_ < kNeverDelayedBytes || owner_.bytes_ < kMaxConcurrentBytes ||
         owner_.receptions_.front() == this;
}

void LargeReplies::Reception::decode() {
  delayed_ = false;
  bytes_ += job_->size;
  owner_.bytes_ += job_->size;
  const Status begun = owner_.workers_->run(
      [job = job_] {
        job->complete = job->decoder.add(std::string_view(job->input).substr(0, std::exchange(job->size, 0)));
      },
      lifetime_.guard([this] { std::exchange(done_, nullptr)(job_->complete); }));
  if (!begun.ok()) std::exchange(done_, nullptr)(begun);
}

ReplyDecoder& LargeReplies::Reception::decoder() { return job_->decoder; }

DecodedReply LargeReplies::Reception::take_reply() {
  DecodedReply reply = std::move(job_->decoder.reply());
  if (auto* rows = rows_in(reply)) {
    const model::SharedAnswer* const answer = rows->get();
    *rows = {answer, [disposal = owner_.disposal_, owned = std::move(*rows)](
                         const model::SharedAnswer*) mutable { disposal->free(std::move(owned)); }};
  }
  return reply;
}

}  // namespace discovery::rpc
