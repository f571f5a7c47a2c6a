#pragma once

#include <atomic>
#include <chrono>
#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/env.h>
#include <discovery/status.h>

#include "lib/foundation/env/env.h"

namespace discovery::env {

/// The files of the real world (POSIX.1-2017). Threads: safe, as long as no two write the same file.
class PosixFiles final : public Files {
 public:
  /// `log` gets one warning for each optional operation that the file system does not support.
  explicit PosixFiles(std::shared_ptr<LogSink> log);
  PosixFiles() : PosixFiles(nullptr) {}

  Result<std::string> read(const std::string& path, std::size_t limit) override;
  /// The mode of a file that it makes is 0600.
  Result<std::unique_ptr<File>> open(const std::string& path, Access access) override;
  /// The temporary file is `path` with kTemporarySuffix; its mode is 0600. After an error the old content
  /// counts, unless the message says that the new one may be lost at a crash.
  Status replace(const std::string& path, std::string_view content) override;
  /// The space of a large file goes back in small steps, which takes seconds a gigabyte while others write.
  /// That of one which is open here goes back likewise when it is closed.
  Status remove(const std::string& path) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove_leftovers(const std::string& directory) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  /// The mode of what it makes is 0700.
  Status make_directory(const std::string& path) override;
  Result<std::shared_ptr<void>> lock_directory(const std::string& path) override;

  static constexpr std::string_view kTemporarySuffix = ".tmp";

  /// What is done to the files that do not give way.
  struct Foreground {
    std::atomic<std::chrono::steady_clock::time_point> last_sync;
    std::atomic<std::uint64_t> bytes_written;
  };

  class Warnings;

 private:
  const std::shared_ptr<Warnings> warnings_;
  const std::shared_ptr<Foreground> foreground_ = std::make_shared<Foreground>();  ///< files may outlive this
};

}  // namespace discovery::env
