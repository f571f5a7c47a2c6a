#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include <discovery/status.h>

#include "lib/frontend/http/live/query_source.h"
#include "lib/frontend/http/live/stream.h"

namespace discovery::http::live {

/// The streams of GET /v1/watch, and their watches. The watches of a broken stream keep running for a while,
/// so that its client can resume them.
///
/// Threads: the loop's. Blocks: never. The context outlives it.
class WatchStreams {
 public:
  /// \name Of one agent. Where ACLs are enforced, callers without a token can use half.
  /// @{
  static constexpr std::size_t kMaxStreams = 4096;
  static constexpr std::size_t kMaxWatches = std::size_t{1} << 17;
  /// @}

  /// A watch to add.
  struct Wanted {
    std::uint32_t number = 0;
    std::string path{};
    std::string version{};  ///< the latest that the client has; may be empty
    WatchedRead read{};
    bool has_own_token = false;
    bool uses_default_token = false;
  };

  explicit WatchStreams(Context& context) : context_(context) {}

  /// Whether there is room for a stream with so many watches. kResourceExhausted.
  Status admit(bool has_token, std::size_t watches);
  /// Responds with a stream. REQUIRES: admit().
  Stream& open(Reply reply);
  Stream* find(std::string_view id);
  /// kResourceExhausted: there are too many watches.
  Status add(Stream& stream, Wanted wanted);
  /// Breaks all streams off, and ends all watches.
  void clear();

 private:
  struct Open {
    std::unique_ptr<Stream> stream;
    std::optional<std::string> default_token{};  ///< as it was when a watch first used it
  };

  std::size_t share_of(std::size_t limit, bool has_token) const;
  Status make_room(bool has_token, std::size_t watches);
  void drop_sources_left_before(Duration time);
  void beat();

  Context& context_;
  std::unordered_map<std::string, std::shared_ptr<QuerySource>> sources_;  // by ID
  std::map<std::string, Open, std::less<>> streams_;
  bool has_left_sources_ = false;
  std::unique_ptr<env::Timer> timer_;  // null while there is nothing
};

}  // namespace discovery::http::live
