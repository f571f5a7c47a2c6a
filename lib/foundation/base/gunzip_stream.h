#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include <discovery/status.h>

namespace discovery::base {

/// Decompresses gzip members (RFC 1952) that arrive in pieces. Threads: one at a time.
class GunzipStream {
 public:
  GunzipStream();
  ~GunzipStream();
  GunzipStream(const GunzipStream&) = delete;
  GunzipStream& operator=(const GunzipStream&) = delete;

  /// Passes the output to `take` before its checksum is verified. Errors: those of `take`, kDataLoss and
  /// kResourceExhausted. After one, nothing more may be added.
  Status add(std::string_view packed, const std::function<Status(std::string_view)>& take);
  /// kDataLoss unless the input so far ends with a complete member.
  Status finish() const;

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace discovery::base
