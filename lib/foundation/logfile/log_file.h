#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/logfile/raft_reserve.h"

namespace discovery {

/// The log in files that take turns, with Consul's names and rules
/// (https://developer.hashicorp.com/consul/docs/agent/config/cli-flags#_log_file): "consul.log" is renamed to
/// "consul-<nanoseconds since 1970>.log" when it is too long or too old, and the oldest ones go.
///
/// Threads: one at a time. Blocks: on the disk.
class LogFile {
 public:
  using Clock = std::function<std::chrono::system_clock::time_point()>;
  struct Options {
    /// The active file; a directory, or what ends with a slash, stands for "consul.log" in there. Rotated
    /// files get ".log" if it has no extension.
    std::string path;
    std::int64_t max_bytes = 0;  ///< then the next one is begun; 0: however long it gets
    Duration max_age = std::chrono::hours(24);
    int max_files = 0;  ///< older ones go when a new one is begun; 0: none does, less: all
    Clock clock = [] { return std::chrono::system_clock::now(); };
    unsigned mode = 0640;          ///< of new files
    bool waits = true;             ///< for the reader of a pipe; otherwise a full pipe is an error
    std::string raft_directory{};  ///< on its disk, writing fails before it takes the space that Raft needs
  };

  /// Removes old files and appends to the active one. kPermissionDenied, kUnavailable, naming the file.
  static Result<LogFile> open(Options options);

  /// Appends whole lines and removes what it wrote from `lines`. It starts a new file first if the current
  /// one is due or was moved away. After an error a regular file ends with a whole line. kUnavailable,
  /// kPermissionDenied.
  Status append(std::string_view& lines);
  /// Appends a line, which is lost if it cannot be written.
  void write(std::string_view line) { last_write_ = append(line); }
  const Status& last_write() const noexcept { return last_write_; }
  /// Closes the file if another program has moved or deleted it, and returns whether it did.
  bool follow_path();
  /// So many more bytes of the current file do not count toward `max_bytes`.
  void exempt(std::size_t bytes) { exempt_ += static_cast<std::int64_t>(bytes); }
  /// Grows whenever a new file is due, even for a pipe, which gets none.
  std::uint64_t generation() const noexcept { return generation_; }
  /// The file that is being written.
  const std::string& current() const noexcept { return current_; }

 private:
  /// An open file descriptor, or -1.
  struct Descriptor {
    explicit Descriptor(int open = -1) : number(open) {}
    Descriptor(Descriptor&& other) noexcept : number(std::exchange(other.number, -1)) {}
    Descriptor& operator=(Descriptor&& other) noexcept {
      std::swap(number, other.number);
      return *this;
    }
    ~Descriptor();
    int number;
  };

  explicit LogFile(Options options);
  Status begin();
  void rotate();
  Status failure(std::string_view action, int error) const;
  void prune() const;

  Options options_;
  RaftDisk disk_{options_.raft_directory};
  std::string prefix_;     // of the files' names, up to the number
  std::string extension_;  // with its dot
  std::string current_;
  Descriptor file_;
  Status last_write_;
  std::chrono::system_clock::time_point begun_{};
  std::int64_t written_ = 0, exempt_ = 0;
  std::uint64_t generation_ = 0;
};

}  // namespace discovery
