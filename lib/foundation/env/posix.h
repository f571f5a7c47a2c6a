#pragma once

#include <unistd.h>

#include <ctime>
#include <string_view>
#include <utility>

#include <discovery/status.h>

#include "lib/foundation/os/handle.h"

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
    if (fd_ >= 0) os::close_handle(fd_);
  }

  int get() const noexcept { return fd_; }
  bool valid() const noexcept { return fd_ >= 0; }
  int release() noexcept { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

}  // namespace discovery::env
