#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/first_reads.h"

namespace discovery::http::live {

/// What one watch of a stream shows: a sequence of versions, and possibly an error. Threads: the loop's.
class WatchSource {
 public:
  class Viewer {
   public:
    /// There is a new version or error. Called from the loop, never inside a call of the source.
    virtual void on_news() = 0;
    /// The watch has moved to another stream. The viewer must remove() itself.
    virtual void on_evicted() = 0;

   protected:
    ~Viewer() = default;
  };

  /// The rest of a line, which takes a client from one version to a later one.
  struct Piece {
    std::shared_ptr<const std::string> text;  ///< members of a JSON object, its end, and a line break
    std::uint64_t version;
    std::function<std::string()> render{};  ///< instead of `text`, if that takes long to make; any thread
    /// With `render`: the members that precede its text, when that is sent `lag` after a newer version
    /// appeared.
    std::function<std::string(Duration lag)> head{};
  };

  /// Why the source cannot be read.
  struct Trouble {
    std::uint64_t number = 0;  ///< differs for each error; 0: there is none
    std::string text{};
    int status = 0;      ///< the HTTP status of a read with this error; 0: not shown
    bool ended = false;  ///< nothing follows
  };

  explicit WatchSource(env::Env& env);
  virtual ~WatchSource() = default;
  WatchSource(const WatchSource&) = delete;
  WatchSource& operator=(const WatchSource&) = delete;

  /// The piece for a client that has `version`, or 0 for none. Empty if there is nothing to send until the
  /// next on_news(). A piece may be discarded.
  virtual std::optional<Piece> next(std::uint64_t version) = 0;
  /// The newest version; 0 if there is none.
  virtual std::uint64_t latest() const = 0;
  /// \name For a source with several viewers; see model::FirstReads
  /// @{
  virtual model::FirstReads::Number request_read() { return 0; }
  /// The read that the newest version reflects.
  virtual model::FirstReads::Number latest_read() const { return 0; }
  /// @}
  const Trouble& trouble() const noexcept { return trouble_; }

  void add(Viewer& viewer) { viewers_.push_back(&viewer); }
  void remove(Viewer& viewer);
  /// The caller must own the source.
  void evict_viewers() {
    while (watched()) viewers_.back()->on_evicted();
  }
  bool watched() const noexcept { return !viewers_.empty(); }
  /// When the last viewer left, on the monotonic clock.
  Duration left_at() const noexcept { return left_at_; }

  /// Random; the part of a version's name that tells this source from others.
  const std::string& id() const noexcept { return id_; }
  static std::string_view id_in(std::string_view version) { return version.substr(0, version.find('.')); }

 protected:
  /// The member "version", followed by a comma.
  std::string name_of(std::uint64_t version) const;
  /// The number in the name of a version; 0 if it is not one of this source's.
  std::uint64_t number_in(std::string_view version) const;

  /// These notify the viewers if the error has changed.
  void set_trouble(std::string text, int status = 0, bool ended = false);
  void clear_trouble();
  /// Calls on_news() of each viewer soon.
  void tell();

  /// Whether the caller is on the loop. If not, `again` is posted there, and runs unless the source is gone:
  /// the backend and the event bus may have a loop of their own.
  bool on_loop_or_post(UniqueFunction<void()> again);
  base::Lifetime& lifetime() noexcept { return lifetime_; }

 private:
  env::Env& env_;
  const std::string id_;
  std::vector<Viewer*> viewers_;
  Duration left_at_{};
  Trouble trouble_;
  std::uint64_t troubles_ = 0;
  bool telling_ = false;
  base::Lifetime lifetime_;
};

}  // namespace discovery::http::live
