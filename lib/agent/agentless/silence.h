#pragma once

/// \file
/// Tells the next leader for how long each TTL check has had no heartbeat, without writing to the log. Only
/// checks without a heartbeat in the current term are listed, so a stable cluster exchanges nothing. All
/// times are the leader's connected time; see Contact::connected_for().
/// A copy can miss a heartbeat, so it fails only a check that has state::kOverdueMark. Pure.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "lib/model/catalog/agentless.h"

namespace discovery::agentless {

struct SilenceEntry {
  std::uint64_t check = 0;  ///< see fingerprint()
  Duration before{};        ///< the length of its silence when the term began
  bool has_ended = false;
};
template <class Archive, codec::Described<SilenceEntry> R>
void describe(Archive& archive, R& entry) {
  archive.field("Check", entry.check);
  archive.duration("Before", entry.before);
  archive.field("Ended", entry.has_ended, {.omit_empty = true});
}

/// A part of a SilenceJournal.
struct SilencePage {
  model::JournalPosition from{};  ///< journal 0: there is none yet
  std::vector<SilenceEntry> entries{};
  bool is_last = false;
  Duration connected_for{};
};
template <class Archive, codec::Described<SilencePage> R>
void describe(Archive& archive, R& page) {
  archive.field("From", page.from);
  archive.field("Entries", page.entries, {.omit_empty = true});
  archive.field("Last", page.is_last);
  archive.duration("ConnectedFor", page.connected_for);
}

/// The leader's list, for one term. It has at most two entries per check.
class SilenceJournal {
 public:
  static constexpr std::size_t kPageSize = 2048;

  /// `id` is random, so that the journals of different leaders differ.
  explicit SilenceJournal(std::uint64_t id) : id_(id / 2 + 1) {}

  /// Lists a check that predates the term. REQUIRES: not sealed.
  void add(std::uint64_t check, Duration before);
  /// All such checks have been added. Until then, the servers keep the previous leader's list.
  void seal() noexcept { is_sealed_ = true; }
  bool is_sealed() const noexcept { return is_sealed_; }
  /// The check has had a heartbeat, has failed or is gone. REQUIRES: it is listed.
  void end(std::uint64_t check);
  SilencePage read(model::JournalPosition from, Duration connected_for) const;
  /// A server that may lead next has reported its SilenceCopy::kept_journal().
  void note_kept(std::uint64_t journal) noexcept { is_kept_ = is_kept_ || journal == id_; }
  /// Whether the TTLs have advanced even if the term ends now.
  bool outlasts_term() const noexcept { return is_sealed_ && (is_kept_ || listed_ == 0); }

 private:
  std::uint64_t id_;
  std::vector<SilenceEntry> entries_;
  std::size_t listed_ = 0;
  bool is_sealed_ = false, is_kept_ = false;
};

/// A server's copy of the latest journal that it has read to the end.
class SilenceCopy {
 public:
  model::JournalPosition position() const noexcept { return position_; }
  bool is_behind() const noexcept { return is_behind_; }
  /// Ignores a page that neither begins a journal nor follows position().
  void apply(const SilencePage& page);

  /// Zero if the check is not listed.
  Duration silence_of(std::uint64_t check) const;
  std::size_t size() const noexcept { return current_.size(); }
  Duration connected_for() const noexcept { return connected_for_; }
  /// A page that recreates this copy, in a journal that no leader continues.
  SilencePage snapshot() const;
  void clear();

  /// The journal of which this copy has all entries and at least kMinProgress of time, or 0.
  std::uint64_t counted_journal() const noexcept {
    return !is_replacing_ && connected_for_ >= kMinProgress ? position_.journal : 0;
  }
  /// The same for the saved copy, if there is a file.
  std::uint64_t kept_journal() const noexcept { return saved_journal_.value_or(counted_journal()); }
  void note_saved(std::uint64_t journal) noexcept { saved_journal_ = journal; }

 private:
  static constexpr Duration kMinProgress = std::chrono::milliseconds(150);

  model::JournalPosition position_;
  std::optional<std::uint64_t> saved_journal_;
  std::map<std::uint64_t, Duration> current_, incoming_;
  Duration connected_for_{};
  bool is_behind_ = false;
  bool is_replacing_ = false;  ///< pages go to `incoming_`
};

}  // namespace discovery::agentless
