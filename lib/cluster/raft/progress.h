#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include <discovery/types.h>

#include "lib/cluster/raft/messages.h"

namespace discovery::raft {

/// What a leader knows of another server's log. It looks for the place up to which both are alike, entry by
/// entry (kProbe); then it sends ahead of the answers (kReplicate); who lacks what is gone from the leader's
/// log gets a snapshot (kSnapshot). Pure.
class Progress {
 public:
  enum class State : std::uint8_t { kProbe, kReplicate, kSnapshot };

  Progress(std::string id, Index next) : id_(std::move(id)), next_(next), offered_(next) {}

  const std::string& id() const noexcept { return id_; }
  State state() const noexcept { return state_; }
  /// The last entry that is known to be on its disk.
  Index match() const noexcept { return match_; }
  /// The next entry to send.
  Index next() const noexcept { return next_; }
  /// It has received no later entry from this leader.
  Index offered() const noexcept { return offered_; }

  /// Whether to send more now, when `waiting` bytes of entries are there for it. Two requests are under way
  /// at a time, so that entries gather to batches while it writes the ones before; more of them only if they
  /// are full, up to a window.
  bool wants(std::uint64_t waiting, std::size_t batch, std::size_t window) const noexcept {
    if (paused || loading || state_ == State::kSnapshot) return false;
    if (state_ == State::kProbe) return in_flight_.empty();
    return in_flight_.size() < 2 || (waiting >= batch && in_flight_bytes_ < window);
  }
  void sent(Index last, std::size_t bytes) {
    in_flight_.push_back({last, bytes});
    in_flight_bytes_ += bytes;
    offered_ = std::max(offered_, last);
    if (state_ == State::kReplicate) next_ = last + 1;
  }
  /// A snapshot up to `last` is on its way.
  void sent_snapshot(Index last) {
    start_over(State::kSnapshot, next_);
    snapshot_ = last;
    offered_ = std::max(offered_, last);
  }

  void accepted(Index last) {
    match_ = std::max(match_, last);
    next_ = std::max(next_, match_ + 1);
    if (state_ == State::kSnapshot && match_ < snapshot_) return;
    if (state_ != State::kReplicate) return start_over(State::kReplicate, match_ + 1);
    while (!in_flight_.empty() && in_flight_.front().last <= match_) {
      in_flight_bytes_ -= in_flight_.front().bytes;
      in_flight_.pop_front();
    }
  }
  /// It lacks the entry `previous`, and has nothing in common with the leader behind `last`.
  void mismatched(Index previous, Index last) {
    if (state_ == State::kReplicate) {
      start_over(State::kProbe, match_ + 1);
    } else if (state_ == State::kProbe && previous + 1 == next_) {
      start_over(State::kProbe, std::max<Index>(1, std::min(previous, last + 1)));
      match_ = std::min(match_, next_ - 1);  // it has lost what it had: somebody has given it an empty disk
    }
  }
  /// A request was not answered. Nothing more is sent until somebody ends the pause.
  void lost() {
    start_over(State::kProbe, state_ == State::kReplicate ? match_ + 1 : next_);
    paused = true;
  }

  bool paused = false;             ///< it does not answer: nothing is sent until the next heartbeat
  bool loading = false;            ///< the entries that it needs are being read from the disk
  Index commit = 0;                ///< up to where it knows what is committed
  Time commit_expires{};           ///< when `commit` is reset, so that it is sent again
  Index read_index = 0;            ///< its reads wait to learn that this entry is committed
  Time answered{};                 ///< when the latest request was sent that it has answered
  std::uint64_t round = 0;         ///< the latest round of reads that it has confirmed
  std::uint64_t stamp = kNoStamp;  ///< of that answer; also kNoStamp from Consul and releases before 0.4
  bool unidentified = false;       ///< its latest reply had no cluster ID
  bool restoring = false;          ///< see AppendReply
  Time restoring_since{};          ///< replies to earlier requests say nothing about that

 private:
  struct InFlight {
    Index last = 0;
    std::size_t bytes = 0;
  };

  void start_over(State state, Index next) {
    state_ = state;
    next_ = next;
    in_flight_.clear();
    in_flight_bytes_ = 0;
    commit = 0;
  }

  std::string id_;
  State state_ = State::kProbe;
  Index match_ = 0, next_ = 1, offered_ = 0, snapshot_ = 0;
  std::deque<InFlight> in_flight_;  ///< of them in kProbe at most one
  std::size_t in_flight_bytes_ = 0;
};

}  // namespace discovery::raft
