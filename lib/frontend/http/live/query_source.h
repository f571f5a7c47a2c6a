#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/frontend/http/live/source.h"
#include "lib/frontend/http/watched_read.h"
#include "lib/model/backend.h"

namespace discovery::audit {
class Entry;
}  // namespace discovery::audit

namespace discovery::http {

struct Context;

namespace live {

/// One watch of GET /v1/watch (docs/reference/watch-stream.md). It keeps results rather than lines: a line is
/// the difference between the result that the client has and the latest one.
///
/// Threads: the loop's. Blocks: never. The context outlives it.
class QuerySource final : public WatchSource, private model::Sink {
 public:
  /// The number of sent results that a client can resume from.
  static constexpr std::size_t kMaxSent = 4;

  /// `path` is the request that `watched` was parsed from. `entry` records a refusal, unless it is null.
  QuerySource(Context& context, std::string path, WatchedRead watched, std::shared_ptr<audit::Entry> entry);
  ~QuerySource() override;
  QuerySource(const QuerySource&) = delete;
  QuerySource& operator=(const QuerySource&) = delete;

  std::optional<Piece> next(std::uint64_t version) override;
  std::uint64_t latest() const override { return version_; }

  /// Whether this is a running watch of `path` with that token.
  bool serves(std::string_view path, std::string_view token) const;
  /// Returns the number of a version that a client names, or 0. The next line comes from a new read, because
  /// it ends the client's outage, and the latest result may predate a pause or a partition.
  std::uint64_t resume(std::string_view version, WatchedRead watched, std::shared_ptr<audit::Entry> entry);
  /// Frees the sent results that were already outdated at the previous call.
  void trim();

 private:
  struct Sent {
    std::uint64_t version;
    std::shared_ptr<const model::SharedAnswer> result;
  };

  void start(WatchedRead watched, std::shared_ptr<audit::Entry> entry);
  void on_answer(const model::Answer& answer) override;
  void on_error(const Status& status) override;
  /// The first members of a line of `latest_`, as of the time of sending. It must not outlive this source.
  std::function<std::string(Duration lag)> head() const;

  Context& context_;
  const std::string path_;
  const std::string token_;
  const View& view_;
  model::Answer latest_;
  Duration confirmed_at_{};    ///< of `latest_`
  Index index_ = 0;            // of the last result, also across resume()
  std::uint64_t version_ = 0;  // of `latest_`; 0: there is none
  std::vector<Sent> sent_;     // oldest first
  std::uint64_t sent_at_trim_ = 0;
  std::uint64_t resumptions_ = 0;  // changes only without `watch_`, whose thread reads it
  std::unique_ptr<model::WatchHandle> watch_;
};

}  // namespace live
}  // namespace discovery::http
