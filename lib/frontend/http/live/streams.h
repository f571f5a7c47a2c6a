#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/env/env.h"
#include "lib/frontend/http/live/board.h"
#include "lib/frontend/http/live/topics.h"

namespace discovery::http {

struct Context;
class Reply;

namespace live {

/// The live connections of pages. Each is one answer without an end that carries any number of watched
/// questions, as lines of JSON:
///
///     {"stream":"<id>"}                                      first: by what it is changed
///     {"watch":3,"version":"...","whole":true,"rows":{..}}   all that there is, by key
///     {"watch":3,"version":"...","rows":{..},"gone":[..]}    what has changed since the version before
///     {"watch":3,"error":"..."}                              it cannot be answered; null: it can again
///     an empty line                                          nothing, but the agent is there
///
/// A line with rows has `"filtered":true` while ACLs hide other rows from the token.
///
/// What a page watches is said as a whole, and may be said anew at any time. A page that has lost its
/// connection names the versions that it knows, and gets what has changed since.
///
/// Nothing waits for a slow client but its place in each question's history. Without a change an open page
/// costs a line break now and then.
///
/// Threads: the loop's. Blocks: never. Owns: the connections and the watches. The context outlives it.
class Streams {
 public:
  static constexpr std::size_t kMaxStreams = 256;
  static constexpr std::size_t kMaxWatches = 64;  ///< of one stream
  static constexpr std::size_t kMaxBoards = 1024;
  /// How often a page hears that the agent is there; and at least so long a question that nobody looks at any
  /// more is kept, for those who come back.
  static constexpr Duration kBeat = std::chrono::seconds(15);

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

  /// kResourceExhausted: there are too many streams. Half of them are reserved for callers with a token.
  Status admit(bool anonymous) const;
  /// Answers with a stream. REQUIRES: admit().
  void open(Reply reply, const Wishes& wishes, const Call& call);
  /// Changes what a stream shows. `turn` grows with each change that a page asks for: one that comes later
  /// than a newer one is left out. kNotFound: there is no such stream (any more).
  Status change(std::string_view id, std::uint64_t turn, const Wishes& wishes, const Call& call);
  /// Breaks all of them off, and ends all watches.
  void clear();

 private:
  class Stream;

  std::shared_ptr<Board> board_for(const Wish& wish, const Call& call);
  void arm();
  void beat();

  Context& context_;
  std::map<std::string, std::shared_ptr<Board>, std::less<>> boards_;
  std::map<std::string, std::unique_ptr<Stream>, std::less<>> streams_;
  std::unique_ptr<env::Timer> timer_;  // null: nothing is open
};

}  // namespace live
}  // namespace discovery::http
