#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <system_error>
#include <utility>

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/table.h>
#include <leveldb/write_batch.h>

#include "lib/cluster/raft/leveldb_wal.h"
#include "lib/cluster/raft/log_store.h"
#include "lib/foundation/base/signal_mask.h"
#include "lib/foundation/deflate/crc32.h"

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

bool is_intact(Index index, std::string_view value) {
  return value.size() >= kValueHeader &&
         get_number(value.substr(0, 4)) == base::crc32(value.substr(4), base::crc32(key_of(index)));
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
    leveldb::ReadOptions verified;
    verified.verify_checksums = true;
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator(verified));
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
      if (!is_intact(from, value))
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
    // LevelDB passes on only strerror()'s text, which depends on the locale.
    const auto reports = [&](int error) { return what.ends_with(std::generic_category().message(error)); };
    // A table that is shorter than its manifest says gives EINVAL.
    if (status.IsCorruption() || status.IsNotFound() || reports(EINVAL))
      return {Code::kDataLoss, "the Raft log is damaged: " + what};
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

constexpr std::size_t kMaxWalBytes = std::size_t{1} << 30;

/// Empty if there is none.
std::string newest_wal(const std::vector<std::string>& names) {
  std::string newest;
  for (const std::string& name : names) {
    if (name.ends_with(".log") && std::pair(name.size(), name) > std::pair(newest.size(), newest))
      newest = name;
  }
  return newest;
}

/// Collects the latest version of each entry from the files of a database that may not open.
class LevelDbSalvager {
 public:
  explicit LevelDbSalvager(Index from) : from_(from) {}

  void read_wal(std::string_view wal, bool newest) {
    const WalDamage damage = read_leveldb_wal(wal, [this](const LevelDbWrite& write) { add(write); });
    damaged_tail_ |= newest && damage.at_end;
    end_unknown_ |= damage.at_end;
  }

  /// Ignores the checksums of blocks: each entry has its own, so damage need not cost its neighbours.
  void read_table(const std::string& path) {
    leveldb::Env* const system = leveldb::Env::Default();
    std::uint64_t size = 0;
    leveldb::RandomAccessFile* file = nullptr;
    leveldb::Table* table = nullptr;
    const bool opened = system->GetFileSize(path, &size).ok() &&
                        system->NewRandomAccessFile(path, &file).ok() &&
                        leveldb::Table::Open({}, file, size, &table).ok();
    const std::unique_ptr<leveldb::RandomAccessFile> file_owner(file);
    const std::unique_ptr<leveldb::Table> table_owner(table);
    bool ends_intact = false;
    if (opened) {
      const std::unique_ptr<leveldb::Iterator> at(table->NewIterator({}));
      for (at->SeekToFirst(); at->Valid(); at->Next()) {
        const auto write =
            read_leveldb_row({at->key().data(), at->key().size()}, {at->value().data(), at->value().size()});
        ends_intact = write && add(*write);
      }
      ends_intact &= at->status().ok();
    }
    end_unknown_ |= !ends_intact;
  }

  Salvage finish() const {
    Salvage salvage{.end_unknown = end_unknown_};
    const Version* previous = nullptr;
    for (const auto& [index, version] : versions_) {
      if (!version.entry) continue;
      salvage.last = index;
      if (index < from_) continue;
      if (previous != nullptr && previous->entry->term != version.entry->term &&
          previous->sequence + 1 != version.sequence)
        salvage.unlinked.push_back(index);
      salvage.entries.emplace(index, *version.entry);
      previous = &version;
    }
    if (damaged_tail_) ++salvage.last;
    return salvage;
  }

 private:
  struct Version {
    std::uint64_t sequence = 0;
    std::optional<Entry> entry{};  ///< nothing: deleted or damaged
  };

  /// False if the write is damaged.
  bool add(const LevelDbWrite& write) {
    if (write.key.size() != kKeySize) return false;
    const Index index = get_number(write.key);
    const bool intact = write.value && is_intact(index, *write.value);
    if (Version& version = versions_[index]; write.sequence > version.sequence) {
      version = {write.sequence};
      if (intact) version.entry = index < from_ ? Entry() : entry_of(index, *write.value);
    }
    return intact || !write.value;
  }

  const Index from_;
  std::map<Index, Version> versions_;
  bool damaged_tail_ = false, end_unknown_ = false;
};

class LevelDbBackend final : public LogBackend {
 public:
  Result<OpenedLog> open(env::Files& files, const std::string& directory, Index durable) const override {
    constexpr std::string_view kNameOfOurs = "00000000000000000000.log";
    const auto names = files.list(directory);
    if (!names.ok()) return names.status();
    const std::string wal = newest_wal(*names);
    if (wal.size() == kNameOfOurs.size()) {
      return Status(Code::kFailedPrecondition,
                    "the log in " + directory + " is not a LevelDB: set raft_logstore.backend to \"wal\"");
    }
    // LevelDB would create a new database, and delete the tables of this one.
    if (!wal.empty() && std::find(names->begin(), names->end(), "CURRENT") == names->end())
      return Status(Code::kDataLoss, "the Raft log is damaged: " + directory + "/CURRENT is missing");
    Result<std::string> notice = std::string();
    if (!wal.empty()) notice = cut_torn_write(files, directory, directory + "/" + wal, durable);
    if (!notice.ok()) return notice.status();
    auto log = std::make_unique<LevelDbLog>(directory);
    if (Status status = log->open(); !status.ok()) return status;
    return OpenedLog{std::move(log), *std::move(notice)};
  }

  Result<Salvage> salvage(env::Files& files, const std::string& directory, Index from) const override {
    const auto names = files.list(directory);
    if (!names.ok()) return names.status();
    LevelDbSalvager salvager(from);
    for (const std::string& name : *names) {
      if (name.ends_with(".ldb")) salvager.read_table(directory + "/" + name);
      if (!name.ends_with(".log")) continue;
      const Result<std::string> wal = files.read(directory + "/" + name, kMaxWalBytes);
      if (!wal.ok()) return wal.status();
      salvager.read_wal(*wal, name == newest_wal(*names));
    }
    return salvager.finish();
  }

 private:
  /// Removes a torn last write, and returns a notice if there was one. This precedes LevelDB's own recovery,
  /// which takes a damaged length for the end of the file and then deletes the file.
  Result<std::string> cut_torn_write(env::Files& files, const std::string& directory, const std::string& path,
                                     Index durable) const {
    const Result<std::string> wal = files.read(path, kMaxWalBytes);
    if (!wal.ok()) return wal.status();
    const WalDamage damage = read_leveldb_wal(*wal, [](const LevelDbWrite&) {});
    if (!damage.inside && !damage.at_end) return std::string();
    const Result<Salvage> left = salvage(files, directory, durable);
    if (!left.ok()) return left.status();
    if (damage.inside || (durable != 0 && !left->entries.contains(durable)))
      return Status(Code::kDataLoss, "the Raft log is damaged: " + path + " has a corrupt record");
    const std::optional<std::size_t> torn = find_torn_record(*wal);
    if (!torn) return std::string();
    if (Status status = files.replace(path, wal->substr(0, *torn)); !status.ok()) return status;
    return "removed an incomplete write of " + std::to_string(wal->size() - *torn) +
           " bytes from the end of " + path;
  }
};

}  // namespace

std::shared_ptr<const LogBackend> leveldb_log_backend() { return std::make_shared<LevelDbBackend>(); }

}  // namespace discovery::raft
