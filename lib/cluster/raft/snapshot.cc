#include "lib/cluster/raft/snapshot.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <new>
#include <utility>

#include "lib/cluster/raft/spool.h"
#include "lib/foundation/base/digest.h"
#include "lib/foundation/deflate/gzip.h"
#include "lib/foundation/base/slab.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/tar.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::raft {
namespace {

constexpr std::string_view kMetaName = "meta.json";
constexpr std::string_view kStateName = "state.bin";
constexpr std::string_view kSumsName = "SHA256SUMS";
using base::kTarBlock;
/// What a state may grow to in memory when an archive is unpacked: it may come from anywhere.
constexpr std::size_t kMaxState = std::size_t{8} << 30;
constexpr std::size_t kMaxSmallFile = std::size_t{1} << 20;

/// meta.json. Older servers read their peers from a list of addresses, in MessagePack.
struct MetaFile {
  SnapshotMeta meta;
  std::string peers;
  Configuration configuration;
};
template <class Archive, codec::Described<MetaFile> R>
void describe(Archive& archive, R& file) {
  archive.field("Version", file.meta.version);
  archive.field("ID", file.meta.id);
  archive.field("Index", file.meta.index);
  archive.field("Term", file.meta.term);
  archive.bytes("Peers", file.peers);
  archive.field("Configuration", file.configuration);
  archive.field("ConfigurationIndex", file.meta.configuration_index);
  archive.field("Size", file.meta.size);
}

/// Writes an archive as a row of gzip members. A tar says the size of a file before it, and that of the state
/// is known at its end only: the first member is stored, so always of the same size, and filled in last.
class ArchiveWriter {
 public:
  using Sink = std::function<Status(std::string_view)>;

  ArchiveWriter(Sink sink, std::chrono::system_clock::time_point now)
      : sink_(std::move(sink)),
        now_ms_(std::chrono::duration_cast<std::chrono::milliseconds>(now.time_since_epoch()).count()) {
    emit(head());
  }

  /// False after a failure.
  bool add_state(std::string_view piece, bool haste = false) {
    // It could not be read back, and the log would be compacted on the strength of it.
    if (size_ + piece.size() >= kMaxState) {
      status_ = Status(Code::kResourceExhausted,
                       "the state exceeds the 8 GiB that a snapshot can hold; delete data");
      return false;
    }
    digest_.add(piece);
    size_ += piece.size();
    while (status_.ok() && gathered_.size() + piece.size() >= kMember) {
      const std::size_t missing = kMember - gathered_.size();
      gathered_ += piece.substr(0, missing);
      piece.remove_prefix(missing);
      end_member(haste);
    }
    if (status_.ok()) gathered_ += piece;
    return status_.ok();
  }

  /// Ends it, and returns what belongs at its beginning.
  Result<std::string> finish(SnapshotMeta meta) {
    meta.id = std::to_string(meta.term) + "-" + std::to_string(meta.index) + "-" + std::to_string(now_ms_);
    meta.size = static_cast<std::int64_t>(size_);
    MetaFile file{std::move(meta), {}, {}};
    std::vector<std::string> addresses;
    for (const Server& server : file.meta.servers) addresses.push_back(server.address);
    file.peers = codec::to_msgpack(addresses);
    file.configuration.servers = file.meta.servers;
    const std::string about = codec::to_json(file) + "\n";
    const std::string sums = base::sha256_hex(about) + "  " + std::string(kMetaName) + "\n" +
                             digest_.finish() + "  " + std::string(kStateName) + "\n";
    gathered_ += base::tar_padding(size_);
    for (const auto& [name, content] : {std::pair(kMetaName, &about), std::pair(kSumsName, &sums)})
      gathered_ += base::tar_header(name, content->size(), now_ms_ / 1000) + *content +
                   base::tar_padding(content->size());
    gathered_.append(2 * kTarBlock, '\0');
    end_member(/*haste=*/false);
    std::string first = head();
    if (!status_.ok()) return status_;
    return first;
  }

 private:
  static constexpr std::size_t kMember = std::size_t{256} << 10;
  static constexpr int kStoredInARow = 32;

  /// What hardly shrinks takes the longest to compress: members that follow such a one are stored as they
  /// are. In haste that is all of which more than half is left.
  void end_member(bool haste) {
    const std::string member =
        pack(gathered_, to_store_ > 0 ? base::Packing::kStored : base::Packing::kCompressed);
    if (to_store_ > 0) {
      --to_store_;
    } else if (100 * member.size() > (haste ? 50 : 80) * gathered_.size()) {
      to_store_ = kStoredInARow;
    }
    gathered_.clear();
    emit(member);
  }
  std::string head() {
    return pack(base::tar_header(kStateName, size_, now_ms_ / 1000), base::Packing::kStored);
  }
  std::string pack(std::string_view bytes, base::Packing packing) {
    std::string member = base::gzip(bytes, packing);
    if (member.empty()) status_ = Status(Code::kResourceExhausted, "not enough memory for a snapshot");
    return member;
  }
  void emit(std::string_view bytes) {
    if (status_.ok()) status_ = sink_(bytes);
  }

  const Sink sink_;
  const std::int64_t now_ms_;
  std::string gathered_;  ///< for the next member
  int to_store_ = 0;
  base::Sha256 digest_;
  std::uint64_t size_ = 0;
  Status status_;
};

Status unreadable(const std::string& why) { return invalid_argument("failed to read snapshot file: " + why); }

/// Takes a tar apart as it comes.
class TarReader {
 public:
  /// `archive_size`: of what it is unpacked from.
  TarReader(std::size_t archive_size, bool checks_sums)
      : likely_size_(archive_size * kLikelyRatio), checks_sums_(checks_sums) {}

  Status add(std::string_view bytes) {
    while (!bytes.empty()) {
      if (zero_blocks_ == 2) {
        unread_ += bytes.size();
        return {};
      }
      if (left_ > 0) {
        const std::size_t size = std::min<std::uint64_t>(left_, bytes.size());
        const std::size_t wanted = left_ > padding_ ? std::min<std::uint64_t>(left_ - padding_, size) : 0;
        file_->append(bytes.substr(0, wanted));
        left_ -= size;
        bytes.remove_prefix(size);
        continue;
      }
      const std::size_t size = std::min(kTarBlock - header_.size(), bytes.size());
      header_ += bytes.substr(0, size);
      bytes.remove_prefix(size);
      if (header_.size() < kTarBlock) return {};
      if (Status status = begin_file(); !status.ok()) return status;
      header_.clear();
    }
    return {};
  }

  /// Moves the part of the state that was added so far into `chunk`.
  void drain_state(std::string& chunk) {
    chunk.clear();
    chunk.swap(files_[std::string(kStateName)]);
    drained_ += chunk.size();
    if (checks_sums_) state_digest_.add(chunk);
  }

  Result<Snapshot> finish() {
    if (left_ > 0 || !header_.empty()) return unreadable("failed reading snapshot: unexpected EOF");
    if (Status status = checks_sums_ ? check_sums() : Status(); !status.ok()) return status;
    if (unread_ > 0) return invalid_argument(std::to_string(unread_) + " unread uncompressed bytes remain");
    MetaFile about;
    const codec::JsonReadOptions options{.ignore_unknown_fields = true};
    if (Status status = codec::from_json(files_[std::string(kMetaName)], about, options); !status.ok())
      return unreadable("failed to decode snapshot metadata: " + std::string(status.message()));
    std::string& state = files_[std::string(kStateName)];
    if (about.meta.version < 0 || about.meta.version > 1)
      return invalid_argument("unsupported snapshot version " + std::to_string(about.meta.version));
    if (static_cast<std::uint64_t>(about.meta.size) != drained_ + state.size()) {
      return invalid_argument("failed to write snapshot, size didn't match (" +
                              std::to_string(drained_ + state.size()) +
                              " != " + std::to_string(about.meta.size) + ")");
    }
    about.meta.servers = std::move(about.configuration.servers);
    return Snapshot{std::move(about.meta), std::move(state)};
  }

 private:
  Status begin_file() {
    if (header_.find_first_not_of('\0') == std::string::npos) {
      ++zero_blocks_;
      return {};
    }
    const std::string name = header_.substr(0, std::min<std::size_t>(header_.find('\0'), 100));
    std::string_view digits(header_.data() + 124, 12);
    digits = base::trim(digits.substr(0, digits.find('\0')));
    std::uint64_t size = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), size, 8);
    if (error != std::errc() || end != digits.data() + digits.size())
      return unreadable("failed reading snapshot: archive/tar: invalid tar header");
    if (name != kMetaName && name != kStateName && name != kSumsName)
      return unreadable("unexpected file " + base::go_quote(name) + " in snapshot");
    if (size > (name == kStateName ? kMaxState : kMaxSmallFile))
      return {Code::kResourceExhausted,
              "the file " + name + " in the snapshot is too large: " + std::to_string(size) + " bytes"};
    file_ = &files_[name];
    file_->reserve(std::min<std::uint64_t>(size, likely_size_));  // who made it may have lied about the size
    base::prefer_huge_pages(file_->data(), file_->capacity());
    padding_ = base::tar_padding(size).size();
    left_ = size + padding_;
    return {};
  }

  Status check_sums() {
    const auto bad = [](const std::string& why) {
      return unreadable("failed checking integrity of snapshot: " + why);
    };
    std::map<std::string, bool> seen{{std::string(kMetaName), false}, {std::string(kStateName), false}};
    state_digest_.add(files_[std::string(kStateName)]);
    const std::string state_sum = state_digest_.finish();
    std::string_view sums = files_[std::string(kSumsName)];
    while (!sums.empty()) {
      const std::size_t end = std::min(sums.find('\n'), sums.size());
      const std::string_view line = sums.substr(0, end);
      sums.remove_prefix(std::min(end + 1, sums.size()));
      const std::size_t gap = line.find("  ");
      if (gap == std::string_view::npos) return bad("unexpected EOF");
      const std::string name(line.substr(gap + 2));
      const auto known = seen.find(name);
      if (known == seen.end()) return bad("list missing hash for " + base::go_quote(name));
      if ((name == kStateName ? state_sum : base::sha256_hex(files_[name])) != line.substr(0, gap))
        return bad("hash check failed for " + base::go_quote(name));
      known->second = true;
    }
    for (const auto& [name, was_seen] : seen) {
      if (!was_seen) return bad("file missing for " + base::go_quote(name));
    }
    return {};
  }

  /// States are seldom packed tighter.
  static constexpr std::size_t kLikelyRatio = 64;

  const std::size_t likely_size_;
  const bool checks_sums_;
  base::Sha256 state_digest_;
  std::map<std::string, std::string> files_;
  std::string header_;
  std::string* file_ = nullptr;
  std::uint64_t left_ = 0;  ///< of the file, with its padding
  std::uint64_t padding_ = 0;
  int zero_blocks_ = 0;
  std::uint64_t unread_ = 0;
  std::uint64_t drained_ = 0;
};

/// What Go's gzip says of something that does not begin as it must.
Status check_magic(std::string_view archive) {
  constexpr std::size_t kHeader = 10;
  const char* why = archive.empty()                        ? "EOF"
                    : archive.size() < kHeader             ? "unexpected EOF"
                    : !archive.starts_with("\x1f\x8b\x08") ? "gzip: invalid header"
                                                           : nullptr;
  return why == nullptr ? Status() : invalid_argument(std::string("failed to decompress snapshot: ") + why);
}

/// Reads the state from an archive, which outlives it, in constant memory.
class ArchiveReader {
 public:
  ArchiveReader(const base::Blob& archive, bool check_sums) : file_(archive.open()), tar_(0, check_sums) {}
  ArchiveReader(const ArchiveReader&) = delete;
  ArchiveReader& operator=(const ArchiveReader&) = delete;

  /// As base::ChunkSource; only an intact archive reaches the end. Errors: as read_archive(), and the file's.
  Result<std::string_view> next() {
    do {
      const Result<std::string_view> bytes = unpacked_();
      if (bytes.status().code() == Code::kDataLoss) return unreadable(bytes.status().message());
      if (!bytes.ok()) return bytes.status();
      if (bytes->empty()) return finish();
      if (Status status = tar_.add(*bytes); !status.ok()) return status;
      tar_.drain_state(chunk_);
    } while (chunk_.empty());
    return std::string_view(chunk_);
  }

  /// Reads to the end.
  Result<SnapshotMeta> verify() {
    while (true) {
      const Result<std::string_view> chunk = next();
      if (!chunk.ok()) return chunk.status();
      if (chunk->empty()) return meta_;
    }
  }
  /// Tells a failed read from a damaged archive.
  const Status& file_status() const noexcept { return file_status_; }

 private:
  Result<std::string_view> read_file() {
    file_status_ = file_.fill(1);
    if (!file_status_.ok()) return file_status_;
    const std::string_view bytes = file_.bytes().substr(0, std::size_t{256} << 10);
    file_.consume(bytes.size());
    if (std::exchange(begun_, true)) return bytes;
    if (Status status = check_magic(bytes); !status.ok()) return status;
    return bytes;
  }
  Result<std::string_view> finish() {
    Result<Snapshot> rest = tar_.finish();
    if (!rest.ok()) return rest.status();
    meta_ = std::move(rest->meta);
    return std::string_view();
  }

  base::ByteWindow file_;
  const base::ChunkSource unpacked_ = base::gunzip(base::ByteWindow([this] { return read_file(); }));
  Status file_status_;
  bool begun_ = false;
  TarReader tar_;
  std::string chunk_;
  SnapshotMeta meta_;
};

/// REQUIRES: `meta` comes from ArchiveReader::verify() of this archive.
StoredSnapshot stored_in(const base::Blob& archive, SnapshotMeta meta) {
  const auto size = static_cast<std::uint64_t>(meta.size);
  const auto open_state = [archive] {
    return base::ByteWindow(
        [reader = std::make_shared<ArchiveReader>(archive, false)] { return reader->next(); });
  };
  return {std::move(meta), {size, open_state}};
}

Status incomplete() { return {Code::kCancelled, "the state was not written completely"}; }

/// So much of a snapshot goes to the disk in one piece: what is synced for the log meanwhile waits behind it.
constexpr std::size_t kWrittenAtOnce = std::size_t{64} << 10, kSyncedInHaste = std::size_t{1} << 20;
/// A state up to this size is written in about a second, and better over soon: a restart replays what it
/// lacks.
constexpr std::uint64_t kWithoutRest = std::uint64_t{64} << 20;
constexpr std::string_view kArchiveSuffix = ".tgz";
constexpr std::string_view kUnfinished = ".tmp";
constexpr std::size_t kIndexDigits = 20;

}  // namespace

std::string archive_name(Index index, std::uint64_t term) {
  const std::string digits = std::to_string(index);
  return std::string(kIndexDigits - digits.size(), '0') + digits + "-" + std::to_string(term) +
         std::string(kArchiveSuffix);
}

std::optional<Index> archive_index(std::string_view name) {
  Index index = 0;
  if (name.size() <= kIndexDigits || name[kIndexDigits] != '-' || !name.ends_with(kArchiveSuffix))
    return std::nullopt;
  const auto [end, error] = std::from_chars(name.data(), name.data() + kIndexDigits, index);
  if (error != std::errc() || end != name.data() + kIndexDigits) return std::nullopt;
  return index;
}

Result<std::string> make_archive(SnapshotMeta meta, std::chrono::system_clock::time_point now,
                                 const WriteState& write_state) {
  std::string archive;
  ArchiveWriter writer(
      [&](std::string_view bytes) {
        archive += bytes;
        return Status();
      },
      now);
  const bool whole = write_state([&](std::string_view piece) { return writer.add_state(piece); });
  const Result<std::string> head = writer.finish(std::move(meta));
  if (!head.ok()) return head.status();
  if (!whole) return incomplete();
  archive.replace(0, head->size(), *head);
  return archive;
}

Status write_archive(env::File& file, SnapshotMeta meta, std::chrono::system_clock::time_point now,
                     const WriteState& write_state, Pace* pace) {
  if (Status status = file.truncate(0); !status.ok()) return status;
  const auto haste = [pace] { return pace != nullptr && pace->haste.load(std::memory_order_relaxed); };
  const bool was_small = pace != nullptr && pace->last_size <= kWithoutRest;
  std::uint64_t given = 0, unsynced = 0;
  const auto go_on = [&](std::size_t written) {
    if (!haste() && (!was_small || given > kWithoutRest)) {
      file.give_way();
    } else if ((unsynced += written) >= (haste() ? kSyncedInHaste : kWrittenAtOnce)) {
      unsynced = 0;
      return file.sync();
    }
    return Status();
  };
  const auto append = [&](std::string_view bytes) {
    Status status;
    for (std::size_t at = 0; status.ok() && at < bytes.size(); at += kWrittenAtOnce) {
      const std::string_view piece = bytes.substr(at, kWrittenAtOnce);
      status = file.append(piece);
      if (status.ok()) status = go_on(piece.size());
    }
    return status;
  };
  ArchiveWriter writer(append, now);
  const bool whole = write_state([&](std::string_view piece) {
    given += piece.size();
    return writer.add_state(piece, haste());
  });
  if (pace != nullptr) pace->last_size = given;
  const Result<std::string> head = writer.finish(std::move(meta));
  if (!head.ok()) return head.status();
  if (!whole) return incomplete();
  return file.overwrite(0, *head);
}

Result<Snapshot> read_archive(std::string_view archive, bool check_sums) {
  if (Status status = check_magic(archive); !status.ok()) return status;
  TarReader tar(archive.size(), check_sums);
  const Status unpacked = base::gunzip(archive, [&tar](std::string_view bytes) { return tar.add(bytes); });
  if (!unpacked.ok()) return unpacked.code() == Code::kDataLoss ? unreadable(unpacked.message()) : unpacked;
  return tar.finish();
}

Result<StoredSnapshot> open_archive(const base::Blob& archive) {
  Result<SnapshotMeta> meta = ArchiveReader(archive, true).verify();
  if (!meta.ok()) return meta.status();
  return stored_in(archive, *std::move(meta));
}

struct ArchiveVerifier::State {
  base::GunzipStream gzip;
  TarReader tar{0, /*checks_sums=*/true};
  std::string drained;
};

ArchiveVerifier::ArchiveVerifier() : state_(std::make_unique<State>()) {}
ArchiveVerifier::~ArchiveVerifier() = default;

Status ArchiveVerifier::add(std::string_view piece, bool last) try {
  Status status = state_->gzip.add(piece, [this](std::string_view bytes) {
    Status added = state_->tar.add(bytes);
    state_->tar.drain_state(state_->drained);
    return added;
  });
  if (status.ok() && last) status = state_->gzip.finish();
  if (status.code() == Code::kDataLoss) return unreadable(status.message());
  return status.ok() && last ? state_->tar.finish().status() : status;
} catch (const std::bad_alloc&) {
  return {Code::kResourceExhausted, "not enough memory to verify the snapshot"};
}

Status check_archive_head(std::string_view head) {
  head = head.substr(0, std::size_t{64} << 10);
  Status status;
  // Two lengths, because a cut exactly between gzip members looks like a complete archive that lacks files.
  for (const std::size_t size : {head.size(), head.size() - 1}) {
    status = open_archive(head.substr(0, size)).status();
    if (status.ok() || status.message().ends_with("unexpected EOF")) return {};
  }
  return status;
}

Status SnapshotFiles::open() {
  if (Status status = files_.make_directory(directory_); !status.ok()) return status;
  return files_.remove_leftovers(directory_);
}

Result<std::optional<StoredSnapshot>> SnapshotFiles::load(std::vector<std::string>& damaged) {
  const auto names = files_.list(directory_);
  if (!names.ok()) return names.status();
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    if (!archive_index(*name)) continue;
    const std::string path = directory_ + "/" + *name;
    auto opened = files_.open(path, env::Files::Access::kRead);
    if (!opened.ok()) return opened.status();
    const std::shared_ptr<const env::File> file = *std::move(opened);
    const base::Blob archive(
        file->size(), [file, size = file->size()] { return base::ByteWindow(read_chunks(*file, size)); });
    // A pass of its own: the metadata comes last, and a damaged state must not be applied or sent.
    ArchiveReader first_pass(archive, false);
    Result<SnapshotMeta> meta = first_pass.verify();
    if (!first_pass.file_status().ok()) return first_pass.file_status();
    if (meta.ok()) {
      pace_.last_size = static_cast<std::uint64_t>(meta->size);
      return std::optional(stored_in(archive, *std::move(meta)));
    }
    damaged.push_back("the snapshot " + path + " is damaged: " + meta.status().message());
  }
  return std::optional<StoredSnapshot>();
}

Result<Index> SnapshotFiles::save(SnapshotMeta meta, std::chrono::system_clock::time_point now,
                                  const WriteState& write_state, std::size_t kept) {
  const std::string name = archive_name(meta.index, meta.term);
  const std::string path = directory_ + "/" + name;
  const std::string unfinished = path + std::string(kUnfinished);
  auto file = files_.open(unfinished, env::Files::Access::kWrite);
  if (!file.ok()) return file.status();
  const auto write = [&]() -> Status {
    if (Status status = write_archive(**file, std::move(meta), now, write_state, &pace_); !status.ok())
      return status;
    if (Status status = (*file)->sync(); !status.ok()) return status;
    return files_.rename(unfinished, path);
  };
  if (Status status = write(); !status.ok()) {
    (void)files_.remove(unfinished);
    return status;
  }
  auto names = files_.list(directory_);
  if (!names.ok()) return Index{0};
  std::erase_if(*names, [](const std::string& other) { return !archive_index(other); });
  while (names->size() > kept) {
    if (Status status = files_.remove(directory_ + "/" + names->front()); !status.ok()) break;
    names->erase(names->begin());
  }
  return archive_index(names->front()).value_or(0);
}

}  // namespace discovery::raft
