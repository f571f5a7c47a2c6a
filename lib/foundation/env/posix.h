#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/env.h>
#include <discovery/status.h>

#include "lib/foundation/env/env.h"

namespace discovery::env {

/// The Status for an errno of a file or socket call: "<what>: <the system's text>".
Status posix_error(std::string_view what, int error);

/// Owns a file descriptor; -1 is none.
class UniqueFd {
 public:
  UniqueFd() noexcept = default;
  explicit UniqueFd(int fd) noexcept : fd_(fd) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(other.release()) {}
  UniqueFd& operator=(UniqueFd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~UniqueFd() {
    if (fd_ >= 0) ::close(fd_);
  }

  int get() const noexcept { return fd_; }
  bool valid() const noexcept { return fd_ >= 0; }
  int release() noexcept { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

// --- system clock ------------------------------------------------------------------------------------------

/// The system's clocks; the monotonic one goes on in suspend.
std::shared_ptr<Clock> make_system_clock();

// --- posix files -------------------------------------------------------------------------------------------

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

// --- posix socket ------------------------------------------------------------------------------------------
// The socket calls of POSIX that the real world needs, with errors as values. All sockets are non-blocking
// and close on exec. Threads: safe.

/// An address as the kernel wants it.
struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = sizeof(sockaddr_storage);

  const sockaddr* get() const noexcept { return reinterpret_cast<const sockaddr*>(&storage); }
  sockaddr* get() noexcept { return reinterpret_cast<sockaddr*>(&storage); }
  int family() const noexcept { return storage.ss_family; }
};

/// kInvalidArgument: neither an IP address (IPv6 with an optional zone) nor a path that fits a Unix socket.
Result<SocketAddress> to_socket_address(const Endpoint& endpoint);
/// The other way round. The unnamed end of a Unix connection is an empty address.
Endpoint to_endpoint(const SocketAddress& address);

/// A listening stream socket. A Unix socket that nobody listens on any more is replaced. Errors:
/// Env::listen().
Result<UniqueFd> open_listener(const Endpoint& at, const ListenOptions& options);
/// A bound datagram socket (IP only). Errors: Env::bind().
Result<UniqueFd> open_datagram(const Endpoint& at, const ListenOptions& options);
/// A stream socket on its way.
struct Connecting {
  UniqueFd fd;
  bool there = false;  ///< else it is there, or failed, when it is writable
};
/// Begins a connection to `to`.
Result<Connecting> begin_connect(const SocketAddress& to);
/// Small writes go out at once, for TCP.
void set_no_delay(int fd);
/// Where a socket is bound.
Endpoint local_endpoint(int fd);
/// The same for a socket that was opened at `requested`: "0.0.0.0" stays so, even if it also serves IPv6.
Endpoint local_endpoint(int fd, const Endpoint& requested);
/// The port of a service name such as "https" for "tcp" or "udp"; 0 if unknown. Blocks: may read
/// /etc/services.
std::uint16_t service_port(const std::string& name, const char* protocol);

}  // namespace discovery::env
