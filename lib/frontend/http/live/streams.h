#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/env/env.h"
#include "lib/frontend/http/live/board.h"
#include "lib/frontend/http/live/stream.h"
#include "lib/frontend/http/live/topics.h"
#include "lib/frontend/http/reservation.h"
#include "lib/model/acl/share.h"

namespace discovery::http {

struct Context;
struct Request;
class Reply;

namespace live {

/// The streams of the web interface's pages. Their watches show boards, whose versions are:
///
///     {"watch":3,"version":"...","whole":true,"rows":{..}}   all rows, by key
///     {"watch":3,"version":"...","rows":{..},"gone":[..]}    the changes since the previous version
///
/// A line with rows has `"filtered":true` while ACLs hide other rows from the token.
///
/// A page replaces its whole set of watches at any time. After a lost connection it names the versions that
/// it has, and gets the changes since.
///
/// Threads: the loop's. Blocks: never. Owns: the connections and the watches. The context outlives it.
class Streams {
 public:
  static constexpr std::size_t kMaxStreams = 256;
  static constexpr std::size_t kMaxWatches = 64;  ///< of one stream
  static constexpr std::size_t kMaxBoards = 1024;

  /// What a page wants to see of one topic.
  struct Wish {
    std::uint32_t number = 0;  ///< what the page calls it by
    const Topic* topic = nullptr;
    std::string argument{};
    std::string version{};  ///< what it has seen of it; empty: nothing
  };
  using Wishes = std::vector<Wish>;

  explicit Streams(Context& context);
  ~Streams();
  Streams(const Streams&) = delete;
  Streams& operator=(const Streams&) = delete;

  /// Whether one more page may go beyond the open half of a limit.
  bool is_crowded() const;
  /// kResourceExhausted: there are too many streams.
  Status admit(acl::Share share) const;
  /// Answers with a stream. A wish for which there is no room shows an error. REQUIRES: admit().
  void open(Reply reply, const Wishes& wishes, const Request& request);
  /// Changes what a stream shows. `turn` grows with each change that a page asks for: one that comes later
  /// than a newer one is left out. kNotFound: there is no such stream (any more).
  Status change(std::string_view id, std::uint64_t turn, const Wishes& wishes, const Request& request);
  /// Breaks all of them off, and ends all watches.
  void clear();

 private:
  struct Page {
    std::unique_ptr<Stream> stream;
    std::uint64_t turn = 0;
    std::unique_ptr<Reservation> reservation{};  ///< null: it was admitted to the open half
    std::optional<acl::Share> refused{};         ///< the share in which a wish found no room
  };

  void show(Page& page, const Wishes& wishes, const Request& request);
  /// Null: there is no room.
  std::shared_ptr<Board> board_for(const Wish& wish, const Request& request);
  void arm();
  void beat();

  Context& context_;
  std::map<std::string, std::shared_ptr<Board>, std::less<>> boards_;
  std::map<std::string, Page, std::less<>> streams_;
  std::unique_ptr<env::Timer> timer_;  // null: nothing is open
};

}  // namespace live
}  // namespace discovery::http
