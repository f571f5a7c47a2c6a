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
#include "lib/model/acl/share.h"

namespace discovery::http::live {

/// The streams of GET /v1/watch, and their watches. The watches of a broken stream keep running for a while,
/// so that its client can resume them.
///
/// Threads: the loop's. Blocks: never. The context outlives it.
class WatchStreams {
 public:
  /// \name Of one agent; see acl::Share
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
    acl::Share share = acl::Share::kOpenHalf;
    bool uses_default_token = false;
    std::shared_ptr<audit::Entry> entry{};  ///< records a refusal; may be null

    /// How many of kMaxWatches it takes: more if it is long, so that the limit also bounds memory.
    std::size_t places() const { return 1 + (path.size() + read.read.call.token.size()) / 512; }
  };

  explicit WatchStreams(Context& context) : context_(context) {}

  /// Whether the additions of one request may go beyond the open half.
  bool is_crowded() const { return places_ >= kMaxWatches / 4; }
  /// If it is crowded, breaks off the streams that keep failed watches by not being read.
  void free_failed_watches();
  /// Whether there is room for a stream whose watches take so many places. kResourceExhausted.
  Status admit(acl::Share share, std::size_t places);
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

  Status make_room(acl::Share share, std::size_t places);
  void drop_sources_left_before(Duration time);
  void beat();

  Context& context_;
  std::size_t places_ = 0;  // of all sources that exist
  Duration freed_at_{};
  std::unordered_map<std::string, std::shared_ptr<QuerySource>> sources_;  // by ID
  std::map<std::string, Open, std::less<>> streams_;
  bool has_left_sources_ = false;
  std::unique_ptr<env::Timer> timer_;  // null while there is nothing
};

}  // namespace discovery::http::live
