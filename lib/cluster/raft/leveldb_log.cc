#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <system_error>
#include <utility>

#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include "lib/cluster/raft/leveldb_wal.h"
#include "lib/cluster/raft/log_store.h"
#include "lib/foundation/base/signal_mask.h"
#include "lib/foundation/deflate/crc32.h"
#include "lib/foundation/env/posix_files.h"

namespace discovery::raft {
namespace {

constexpr std::size_t kKeySize = 8;
constexpr std::size_t kValueHeader = 13;  ///< checksum, term, type
/// Beside the type: the size of the extensions in four bytes and they themselves stand before the data.
constexpr unsigned char kHasExtensions = 0x80;
/// What is deleted together, so that no batch takes much memory.
constexpr std::size_t kMaxDeletions = 10'000;

void put_number(std::string& out, std::uint64_t value, std::size_t size) {
  for (std::size_t left = size; left > 0; --left) out += static_cast<char>(value >> (8 * (left - 1)) & 0xFF);
}

std::uint64_t get_number(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char c : bytes) value = value << 8 | static_cast<unsigned char>(c);
  return value;
}

/// Indexes in their order are keys in their order.
std::string key_of(Index index) {
  std::string key;
  put_number(key, index, kKeySize);
  return key;
}

std::string value_of(const Entry& entry) {
  std::string rest = key_of(entry.index);
  put_number(rest, entry.term, 8);
  const bool extended = !entry.extensions.empty();
  rest += static_cast<char>(static_cast<unsigned char>(entry.type) | (extended ? kHasExtensions : 0));
  if (extended) put_number(rest, entry.extensions.size(), 4);
  rest += entry.extensions;
  rest += entry.data;
  std::string value;
  put_number(value, base::crc32(rest), 4);
  return value.append(rest, kKeySize);
}

/// REQUIRES: `value` is what value_of() has made.
Entry entry_of(Index index, std::string_view value) {
  const auto type = static_cast<unsigned char>(value[kValueHeader - 1]);
  Entry entry{index, get_number(value.substr(4, 8)), static_cast<EntryType>(type & ~kHasExtensions)};
  value.remove_prefix(kValueHeader);
  if ((type & kHasExtensions) != 0) {
    const std::size_t size = get_number(value.substr(0, 4));
    entry.extensions = value.substr(4, size);
    value.remove_prefix(4 + size);
  }
  entry.data = value;
  return entry;
}

/// Opening, reading, writing and compacting can each start LevelDB's background thread, which inherits the
/// signal mask of the caller.
class LevelDbLog final : public LogStore {
 public:
  explicit LevelDbLog(std::string directory) : directory_(std::move(directory)) {}

  Status open() {
    const base::SignalsBlocked blocked;
    leveldb::Options options;
    options.create_if_missing = true;
    options.paranoid_checks = true;
    options.compression = leveldb::kNoCompression;
    leveldb::DB* db = nullptr;
    const leveldb::Status status = leveldb::DB::Open(options, directory_, &db);
    db_.reset(db);
    if (!status.ok()) return failure(status);
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator({}));
    at->SeekToFirst();
    first_ = at->Valid() ? index_of(*at) : 0;
    at->SeekToLast();
    last_ = at->Valid() ? index_of(*at) : 0;
    return at->status().ok() ? Status() : failure(at->status());
  }

  Index first_index() const noexcept override { return first_; }
  Index last_index() const noexcept override { return last_; }

  Status append(std::span<const Entry> entries) override {
    if (entries.empty()) return broken_;
    leveldb::WriteBatch batch;
    for (const Entry& entry : entries) batch.Put(key_of(entry.index), value_of(entry));
    if (Status status = write(batch); !status.ok()) return status;
    if (first_ == 0) first_ = entries.front().index;
    last_ = entries.back().index;
    return {};
  }

  Status read(Index from, Index to, const std::function<bool(Entry)>& take) override {
    if (db_ == nullptr) return broken_;
    const base::SignalsBlocked blocked;
    leveldb::ReadOptions options;
    options.verify_checksums = true;
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator(options));
    at->Seek(key_of(from));
    for (; from <= to; ++from, at->Next()) {
      if (!at->status().ok()) return failure(at->status());
      if (!at->Valid() || index_of(*at) != from)
        return {Code::kDataLoss, "entry " + std::to_string(from) + " is not in the log in " + directory_};
      const std::string_view value(at->value().data(), at->value().size());
      if (value.size() < kValueHeader ||
          get_number(value.substr(0, 4)) != base::crc32(key_of(from).append(value.substr(4))))
        return {Code::kDataLoss,
                "entry " + std::to_string(from) + " of the log in " + directory_ + " is damaged"};
      if (!take(entry_of(from, value))) return {};
    }
    return {};
  }

  Status drop_until(Index index) override {
    if (last_ == 0 || index < first_) return broken_;
    const Index end = std::min(index, last_);
    if (Status status = erase(first_, end); !status.ok()) return status;
    const std::string from = key_of(first_);
    const std::string to = key_of(end);
    const leveldb::Slice begin(from), behind(to);
    const base::SignalsBlocked blocked;
    db_->CompactRange(&begin, &behind);  // gives the space back
    first_ = end == last_ ? 0 : end + 1;
    if (first_ == 0) last_ = 0;
    return {};
  }

  Status cut_behind(Index index) override {
    if (index >= last_) return broken_;
    const Index from = std::max(index + 1, first_);
    // From the end, so that a crash between two batches leaves no hole.
    while (last_ >= from) {
      const Index batch = last_ - std::min<Index>(last_ - from, kMaxDeletions - 1);
      if (Status status = erase(batch, last_); !status.ok()) return status;
      last_ = batch - 1;
    }
    last_ = index < first_ ? 0 : index;
    if (last_ == 0) first_ = 0;
    return {};
  }

 private:
  static Index index_of(const leveldb::Iterator& at) {
    return get_number({at.key().data(), at.key().size()});
  }

  Status failure(const leveldb::Status& status) const {
    const std::string what = "the log in " + directory_ + ": " + status.ToString();
    if (status.IsCorruption())
      return {Code::kDataLoss, what + ". To recover from the last snapshot and lose later writes, move " +
                                   "the log's files elsewhere and start again"};
    // LevelDB passes on only strerror()'s text, which depends on the locale.
    const auto reports = [&](int error) { return what.ends_with(std::generic_category().message(error)); };
    const bool full = reports(ENOSPC) || reports(EDQUOT);
    return {full ? Code::kResourceExhausted : Code::kUnavailable, what};
  }

  Status erase(Index from, Index to) {
    while (from <= to) {
      leveldb::WriteBatch batch;
      for (std::size_t count = 0; from <= to && count < kMaxDeletions; ++count, ++from)
        batch.Delete(key_of(from));
      if (Status status = write(batch); !status.ok()) return status;
    }
    return {};
  }

  /// A write that failed for want of space has left a part of itself behind: the database is opened anew,
  /// which cuts that off.
  Status write(leveldb::WriteBatch& batch) {
    if (!broken_.ok()) return broken_;
    if (db_ == nullptr) {
      const Index first = first_, last = last_;
      if (Status status = open(); !status.ok()) return db_.reset(), status;
      if (last_ > last && last_ != 0) {  // it was whole after all, but nobody was told so
        const Index behind = last_;
        first_ = first, last_ = last;
        if (Status status = erase(last + 1, behind); !status.ok()) return status;
      }
    }
    leveldb::WriteOptions options;
    options.sync = true;
    const base::SignalsBlocked blocked;
    const leveldb::Status written = db_->Write(options, &batch);
    if (written.ok()) return {};
    db_.reset();
    Status status = failure(written);
    if (status.code() != Code::kResourceExhausted) broken_ = status;
    return status;
  }

  const std::string directory_;
  std::unique_ptr<leveldb::DB> db_;
  Index first_ = 0;
  Index last_ = 0;
  Status broken_;
};

/// Removes a torn last write, which was never acknowledged. Returns a notice, or nothing if there is none.
std::string cut_torn_write(const std::string& directory) {
  constexpr std::size_t kMaxLogBytes = std::size_t{1} << 30;
  env::PosixFiles files;
  const auto names = files.list(directory);
  if (!names.ok()) return {};
  std::string newest;
  for (const std::string& name : *names) {
    if (name.ends_with(".log") && std::pair(name.size(), name) > std::pair(newest.size(), newest))
      newest = name;
  }
  const std::string path = directory + "/" + newest;
  const Result<std::string> log = files.read(path, kMaxLogBytes);
  const auto torn = log.ok() ? find_torn_record(*log) : std::nullopt;
  if (!torn || !files.replace(path, log->substr(0, *torn)).ok()) return {};
  return "removed an incomplete write of " + std::to_string(log->size() - *torn) + " bytes from the end of " +
         path;
}

}  // namespace

Result<OpenedLog> open_leveldb_log(const std::string& directory) {
  constexpr std::string_view kNameOfOurs = "00000000000000000000.log";
  if (const auto names = env::PosixFiles().list(directory); names.ok()) {
    const bool ours = std::any_of(names->begin(), names->end(), [&](const std::string& name) {
      return name.size() == kNameOfOurs.size() && name.ends_with(".log");
    });
    if (ours) {
      return Status(Code::kFailedPrecondition,
                    "the log in " + directory + " is not a LevelDB: set raft_logstore.backend to \"wal\"");
    }
  }
  auto log = std::make_unique<LevelDbLog>(directory);
  Status status = log->open();
  std::string notice = status.code() == Code::kDataLoss ? cut_torn_write(directory) : std::string();
  if (!notice.empty()) status = log->open();
  if (!status.ok()) return status;
  return OpenedLog{std::move(log), std::move(notice)};
}

}  // namespace discovery::raft
