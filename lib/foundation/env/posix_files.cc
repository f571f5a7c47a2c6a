#include "lib/foundation/env/posix_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "lib/foundation/base/slab.h"
#include "lib/foundation/env/directories.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/system_clock.h"
#include "lib/foundation/os/files.h"

namespace discovery::env {

class PosixFiles::Warnings {
 public:
  explicit Warnings(std::shared_ptr<LogSink> log) : log_(std::move(log)) {}

  /// Whether `error` means that the file system lacks an operation.
  static bool is_unsupported(int error) {
    return error == EINVAL || error == EOPNOTSUPP || error == ENOTSUP || error == ENOSYS;
  }

  void warn_once(const std::string& path, const std::string& lack) {
    if (const std::lock_guard lock(mutex_); !log_ || !given_.insert(lack).second) return;
    log_->write(Level::kWarn, "storage", "the file system of " + path + " does not support " + lack);
  }

 private:
  const std::shared_ptr<LogSink> log_;
  std::mutex mutex_;  ///< guards given_
  std::set<std::string> given_;
};

PosixFiles::PosixFiles(std::shared_ptr<LogSink> log)
    : warnings_(std::make_shared<Warnings>(std::move(log))) {}

namespace {

using Warnings = PosixFiles::Warnings;

std::string directory_of(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

/// Makes the names in the directory of `path` as durable as what they name.
Status sync_directory_of(const std::string& path, Warnings& warnings) {
  const std::string directory = directory_of(path);
  const UniqueFd fd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (fd.valid() && os::sync_file(fd.get())) return {};
  if (const int error = errno; !fd.valid() || !Warnings::is_unsupported(error))
    return posix_error("cannot sync the directory " + directory, error);
  warnings.warn_once(directory, "syncing directories: a power failure may lose new or renamed files");
  return {};
}

/// Writes and syncs a new file. What is left of it after an error is the caller's to remove.
Status write_synced(const std::string& path, std::string_view content) {
  UniqueFd fd(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd.valid()) return posix_error("cannot create " + path, errno);
  while (!content.empty()) {
    const ssize_t written = ::write(fd.get(), content.data(), content.size());
    if (written < 0 && errno != EINTR) return posix_error("cannot write " + path, errno);
    if (written > 0) content.remove_prefix(static_cast<std::size_t>(written));
  }
  if (!os::sync_file(fd.get())) return posix_error("cannot sync " + path, errno);
  if (::close(fd.release()) != 0) return posix_error("cannot close " + path, errno);
  return {};
}

using Foreground = PosixFiles::Foreground;

/// Rests so many times as long as it has worked if the foreground is busy, and says whether it is. Work
/// counts as a quarter of a millisecond at least, which is about what it takes of the disk.
bool rest_after(Duration work, int times, const Foreground& foreground) {
  constexpr Duration kLately = std::chrono::milliseconds(100), kLeastWork = std::chrono::microseconds(250);
  if (std::chrono::steady_clock::now() - foreground.last_sync.load(std::memory_order_relaxed) >= kLately)
    return false;
  std::this_thread::sleep_for(std::min(times * std::max(work, kLeastWork), kLately));
  return true;
}

/// Whether an open file ends when it is closed. A backup may have linked it, or be reading it still.
bool is_last_hold(int fd) {
  struct stat about {};
  return ::fstat(fd, &about) == 0 && about.st_nlink == 0 && os::is_open_only_here(fd);
}

constexpr std::uint64_t kLeastFreed = std::uint64_t{256} << 10, kFreedAtLeisure = std::uint64_t{8} << 20;

/// Cuts down a file that is about to end. A gigabyte that is freed at once keeps every sync waiting for
/// tenths of a second, where the disk is told of free space. Steps grow with what is written meanwhile, so
/// that this never falls behind.
void free_gradually(int fd, std::uint64_t size, const Foreground& foreground) {
  constexpr std::uint64_t kFreedToWritten = 16;
  constexpr int kRestToWork = 4;
  if (size <= kLeastFreed || !is_last_hold(fd)) return;
  for (std::uint64_t step = kLeastFreed; size > step;) {
    const std::uint64_t before = foreground.bytes_written.load(std::memory_order_relaxed);
    const auto began = std::chrono::steady_clock::now();
    size -= step;
    if (::ftruncate(fd, static_cast<off_t>(size)) != 0) return;
    const bool busy = rest_after(std::chrono::steady_clock::now() - began, kRestToWork, foreground);
    const std::uint64_t written = foreground.bytes_written.load(std::memory_order_relaxed) - before;
    step = busy ? std::max(kLeastFreed, kFreedToWritten * written) : kFreedAtLeisure;
  }
}

constexpr std::uint64_t kMostCached = std::uint64_t{64} << 20, kUncachedAtOnce = std::uint64_t{2} << 20;

/// Keeps the bulk of a large file out of the system's cache. There it would push out what others need, and
/// count as a container's memory; and a virtual machine that gives a gigabyte back to its host stalls its
/// disk.
void uncache_before(int fd, std::uint64_t offset) {
  const std::uint64_t end = offset - offset % kUncachedAtOnce;
  if (end <= kMostCached) return;
  os::drop_cache(fd, kMostCached, end - kMostCached);
}

class PosixFile final : public File {
 public:
  PosixFile(UniqueFd fd, std::string path, std::uint64_t size, std::shared_ptr<Foreground> foreground,
            std::shared_ptr<Warnings> warnings)
      : fd_(std::move(fd)),
        path_(std::move(path)),
        size_(size),
        foreground_(std::move(foreground)),
        warnings_(std::move(warnings)) {}
  ~PosixFile() override { free_gradually(fd_.get(), size_, *foreground_); }

  Status append(std::string_view bytes) override { return overwrite(size_, bytes); }
  Status overwrite(std::uint64_t offset, std::string_view bytes) override {
    if (!lost_.ok()) return lost_;
    if (!gives_way()) foreground_->bytes_written.fetch_add(bytes.size(), std::memory_order_relaxed);
    unsynced_ += bytes.size();
    while (!bytes.empty()) {
      const ssize_t written = ::pwrite(fd_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (written < 0 && errno != EINTR) return posix_error("cannot write " + path_, errno);
      if (written <= 0) continue;
      offset += static_cast<std::uint64_t>(written);
      size_ = std::max(size_, offset);
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
    return {};
  }
  void give_way() override {
    constexpr int kRestToWork = 8;
    // Waiting for a slow disk is no work: that leaves the processor to others as it is.
    const bool same = std::exchange(worker_, std::this_thread::get_id()) == std::this_thread::get_id();
    if (lost_.ok()) lost_ = write_behind();
    const Duration before = std::exchange(worked_, read_clock(CLOCK_THREAD_CPUTIME_ID));
    rest_after(same ? worked_ - before : Duration::zero(), kRestToWork, *foreground_);
  }
  void uncache() override { os::drop_cache(fd_.get(), 0, 0); }
  Status sync() override {
    if (!lost_.ok()) return lost_;
    if (!gives_way())
      foreground_->last_sync.store(std::chrono::steady_clock::now(), std::memory_order_relaxed);
    unsynced_ = written_behind_ = 0;
    if (!os::sync_data(fd_.get())) return posix_error("cannot sync " + path_, errno);
    uncache_before(fd_.get(), size_);
    return {};
  }
  Status truncate(std::uint64_t size) override {
    if (::ftruncate(fd_.get(), static_cast<off_t>(size)) != 0)
      return posix_error("cannot truncate " + path_, errno);
    size_ = size;
    return {};
  }
  Status preallocate(std::uint64_t size, Zeros how) override {
    if (size <= size_) return {};
    if (!os::preallocate(fd_.get(), size)) {
      if (const int error = errno; !Warnings::is_unsupported(error))
        return posix_error("cannot allocate space for " + path_, error);
      warnings_->warn_once(path_, "preallocation: files grow as they are written");
      return {};
    }
    // Space that was never written has to be marked as written by each sync, which is a second trip to the
    // disk.
    constexpr std::size_t kPiece = std::size_t{64} << 10;
    const std::string zeros(kPiece, '\0');
    for (std::uint64_t at = size_; how == Zeros::kWritten && at < size; at += kPiece) {
      if (::pwrite(fd_.get(), zeros.data(), std::min<std::uint64_t>(kPiece, size - at),
                   static_cast<off_t>(at)) < 0)
        break;
    }
    size_ = size;
    return {};
  }
  Result<std::size_t> read(std::uint64_t offset, std::span<char> buffer) const override {
    std::size_t filled = 0;
    while (filled < buffer.size()) {
      const ssize_t got = ::pread(fd_.get(), buffer.data() + filled, buffer.size() - filled,
                                  static_cast<off_t>(offset + filled));
      if (got < 0 && errno != EINTR) return posix_error("cannot read " + path_, errno);
      if (got == 0) break;
      if (got > 0) filled += static_cast<std::size_t>(got);
    }
    if (offset / kUncachedAtOnce != (offset + filled) / kUncachedAtOnce)
      uncache_before(fd_.get(), offset + filled);
    return filled;
  }
  std::uint64_t size() const noexcept override { return size_; }

 private:
  bool gives_way() const noexcept { return worker_ != std::thread::id(); }

  /// Hands the disk what has gathered. Without a sync's metadata and flush that keeps it busy half as long.
  Status write_behind() {
    constexpr std::uint64_t kLeast = std::uint64_t{32} << 10, kMostUnsynced = std::uint64_t{4} << 20;
    if (unsynced_ - written_behind_ < kLeast) return {};
    if (unsynced_ >= kMostUnsynced) return sync();
    written_behind_ = unsynced_;
    if (os::write_back(fd_.get())) return {};
    return Warnings::is_unsupported(errno) ? sync() : posix_error("cannot write " + path_, errno);
  }

  const UniqueFd fd_;
  const std::string path_;
  std::uint64_t size_;
  std::uint64_t unsynced_ = 0, written_behind_ = 0;  ///< bytes since the last sync
  Status lost_;  ///< the failure of a write behind, of which the system tells only once
  const std::shared_ptr<Foreground> foreground_;
  const std::shared_ptr<Warnings> warnings_;
  std::thread::id worker_;  ///< who last gave way, if anybody
  Duration worked_{};       ///< that thread's processor time then
};

}  // namespace

Result<std::unique_ptr<File>> PosixFiles::open(const std::string& path, Access access) {
  const int flags = (access == Access::kRead ? O_RDONLY : O_RDWR) | O_CLOEXEC;
  UniqueFd fd(::open(path.c_str(), flags));
  if (!fd.valid() && errno == ENOENT && access == Access::kWrite) {
    fd = UniqueFd(::open(path.c_str(), flags | O_CREAT | O_EXCL | O_NOFOLLOW, 0600));
    if (!fd.valid()) return posix_error("cannot create " + path, errno);
    if (Status synced = sync_directory_of(path, *warnings_); !synced.ok()) return synced;
  }
  if (!fd.valid()) return posix_error("cannot open " + path, errno);
  struct stat about {};
  if (::fstat(fd.get(), &about) != 0) return posix_error("cannot stat " + path, errno);
  return std::unique_ptr<File>(std::make_unique<PosixFile>(
      std::move(fd), path, static_cast<std::uint64_t>(about.st_size), foreground_, warnings_));
}

Result<std::string> PosixFiles::read(const std::string& path, std::size_t limit) {
  // Non-blocking, so that a FIFO in the place of a file does not hang the caller.
  const UniqueFd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!fd.valid()) return posix_error("cannot open " + path, errno);
  struct stat about {};
  if (::fstat(fd.get(), &about) != 0) return posix_error("cannot read " + path, errno);
  if (S_ISDIR(about.st_mode)) return posix_error("cannot read " + path, EISDIR);
  const auto too_large = [&] {
    return Status(Code::kResourceExhausted, path + " is larger than " + std::to_string(limit) + " bytes");
  };
  const auto size = static_cast<std::size_t>(std::max<off_t>(about.st_size, 0));
  if (size > limit) return too_large();
  std::string content;
  content.reserve(size + 1);
  base::prefer_huge_pages(content.data(), size);
  std::size_t used = 0;
  while (true) {
    // One byte more than is expected, so that the usual file ends with one read more.
    if (used == content.size()) content.resize(std::max(used + 4096, size + 1));
    const ssize_t got = ::read(fd.get(), content.data() + used, content.size() - used);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return posix_error("cannot read " + path, errno);
    used += static_cast<std::size_t>(got);
    if (used > limit) return too_large();
    if (got == 0) break;
  }
  content.resize(used);
  return content;
}

Status PosixFiles::replace(const std::string& path, std::string_view content) {
  const std::string temporary = path + std::string(kTemporarySuffix);
  if (Status written = write_synced(temporary, content); !written.ok()) {
    ::unlink(temporary.c_str());
    return written;
  }
  if (::rename(temporary.c_str(), path.c_str()) != 0) {
    const int error = errno;
    ::unlink(temporary.c_str());
    return posix_error("cannot rename " + temporary + " to " + path, error);
  }
  if (Status synced = sync_directory_of(path, *warnings_); !synced.ok()) {
    return {synced.code(), path + " was replaced, but a crash may undo it: " + std::string(synced.message())};
  }
  return {};
}

Status PosixFiles::remove(const std::string& path) {
  struct stat about {};
  const bool large = ::lstat(path.c_str(), &about) == 0 && S_ISREG(about.st_mode) &&
                     static_cast<std::uint64_t>(about.st_size) > kLeastFreed;
  const UniqueFd held(large ? ::open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1);
  if (::unlink(path.c_str()) != 0) return posix_error("cannot remove " + path, errno);
  // Only what no crash brings back may be cut.
  if (Status synced = sync_directory_of(path, *warnings_); !synced.ok()) return synced;
  if (held.valid()) free_gradually(held.get(), static_cast<std::uint64_t>(about.st_size), *foreground_);
  return {};
}

Status PosixFiles::rename(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) {
    return posix_error("cannot rename " + from + " to " + to, errno);
  }
  return sync_directory_of(to, *warnings_);
}

Result<std::vector<std::string>> regular_files(const std::string& directory) {
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::opendir(directory.c_str()), ::closedir);
  if (stream == nullptr) return posix_error("cannot list " + directory, errno);
  std::vector<std::string> names;
  while (true) {
    errno = 0;
    const dirent* entry =
        ::readdir(stream.get());  // NOLINT(concurrency-mt-unsafe): nobody else has the stream
    if (entry == nullptr) break;
    struct stat about {};
    if (::fstatat(dirfd(stream.get()), entry->d_name, &about, 0) == 0 && S_ISREG(about.st_mode)) {
      names.emplace_back(entry->d_name);
    }
  }
  if (errno != 0) return posix_error("cannot list " + directory, errno);
  return names;
}

Status unlink_file(const std::string& path) {
  return ::unlink(path.c_str()) == 0 ? Status() : posix_error("cannot remove " + path, errno);
}

Result<std::shared_ptr<void>> PosixFiles::lock_directory(const std::string& path) {
  auto directory = std::make_shared<UniqueFd>(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory->valid()) return posix_error("cannot open the directory " + path, errno);
  const int error = ::flock(directory->get(), LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
  if (error == EWOULDBLOCK) {
    return Status(
        Code::kUnavailable,
        "the directory " + path + " is in use by another agent; stop it, or give each its own directory");
  }
  // NFS reports ENOLCK without a lock manager, and EBADF for a descriptor that is not writable.
  if (Warnings::is_unsupported(error) || error == ENOLCK || error == EBADF) {
    warnings_->warn_once(path, "locks: make sure that no other agent uses this directory");
  } else if (error != 0) {
    return posix_error("cannot lock the directory " + path, error);
  }
  return std::shared_ptr<void>(std::move(directory));
}

Status PosixFiles::make_directory(const std::string& path) {
  for (std::size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
    const std::string part = path.substr(0, end);
    struct stat about {};
    if (::mkdir(part.c_str(), 0700) != 0) {
      const int error = errno;
      const bool there = error == EEXIST && ::stat(part.c_str(), &about) == 0 && S_ISDIR(about.st_mode);
      // Above a directory that exists, mkdir may be refused for other reasons; the last part decides.
      if (!there && end == std::string::npos) {
        return posix_error("cannot create the directory " + part, error == EEXIST ? ENOTDIR : error);
      }
    } else if (Status synced = sync_directory_of(part, *warnings_); !synced.ok()) {
      return synced;
    }
    if (end == std::string::npos) return {};
  }
}

}  // namespace discovery::env
