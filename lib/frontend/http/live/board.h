#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/frontend/http/live/table.h"
#include "lib/frontend/http/live/topics.h"
#include "lib/model/agent/event.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"
#include "lib/model/permission_watch.h"

namespace discovery::http {

struct Context;

namespace live {

/// One question that is watched for all who look at it: its rows now, and what has lately changed. Each
/// change is rendered once, as a part of a line of JSON, and its bytes are shared. Long answers are looked
/// through off the loop.
///
/// Threads: the loop's. Blocks: never. Owns: its watch. The context outlives it.
class Board final : private model::Sink {
 public:
  /// Somebody who looks at boards.
  class Viewer {
   public:
    /// There is something new. Called from the loop, never inside a call of the board.
    virtual void on_news() = 0;

   protected:
    ~Viewer() = default;
  };
  /// A version is shown from the one before, as long as these are kept: so many, and so many bytes.
  static constexpr std::size_t kMaxChanges = 128;
  static constexpr std::size_t kMaxChangeBytes = 1U << 20;

  Board(Context& context, const Topic& topic, std::string argument, Call call);
  ~Board() override;
  Board(const Board&) = delete;
  Board& operator=(const Board&) = delete;

  void add(Viewer& viewer) { viewers_.push_back(&viewer); }
  void remove(Viewer& viewer);
  bool watched() const noexcept { return !viewers_.empty(); }
  /// When the last viewer went, on the monotonic clock.
  Duration left_at() const noexcept { return left_at_; }

  /// What brings one who has seen a version (0: nothing) further.
  struct Piece {
    std::shared_ptr<const std::string> text;  ///< members of a JSON object, its end, and a line break
    std::uint64_t version;                    ///< what it has seen then
  };
  /// None: nothing is new, or it is being made and on_news() comes.
  std::optional<Piece> next(std::uint64_t version);
  /// The version that a client names by its text; 0 if it is none that can be gone on from.
  std::uint64_t find(std::string_view version) const;

  /// What keeps the question from being answered.
  struct Trouble {
    std::uint64_t number = 0;  ///< 0: nothing
    std::string text{};
  };
  const Trouble& trouble() const noexcept { return trouble_; }

 private:
  struct Job;
  using Fill = std::function<void(Table&)>;

  void on_answer(const model::Answer& answer) override;
  void on_error(const Status& status) override;
  /// Whether this is the loop; if not, `then` is called there later, unless the board has gone.
  bool here(std::function<void(Board&)> then);
  void withdraw_rows();
  void list_events();
  void take_events(const model::UserEvents& events);
  void take(Fill fill, std::size_t rows);
  void work();
  void made(Job& job);
  void tell();
  std::string name_of(std::uint64_t version) const;

  Context& context_;
  const Topic& topic_;
  const Scope scope_;
  const Call call_;
  const std::string epoch_;  // tells one board from another in the names of versions
  std::vector<Viewer*> viewers_;
  Duration left_at_{};

  std::shared_ptr<Table> table_ = std::make_shared<Table>();  // a worker's while it has a job
  Fill fill_;                                                 // the latest answer, until it is looked through
  std::size_t rows_ = 0;                                      // of it
  std::uint64_t state_epoch_ = 0;
  bool replaced_ = false;  // the state is another one: what the table has says nothing
  bool whole_wanted_ = false;
  bool working_ = false;
  bool telling_ = false;

  std::uint64_t version_ = 0;  // 0: there is no answer yet
  std::uint64_t first_ = 0;    // the oldest version that changes_ go on from
  std::deque<std::shared_ptr<const std::string>> changes_;
  std::size_t change_bytes_ = 0;
  std::shared_ptr<const std::string> whole_;  // of version_; null: nobody has asked for it
  Trouble trouble_;
  std::uint64_t troubles_ = 0;

  base::Lifetime lifetime_;
  std::unique_ptr<model::EventBus::Subscription> subscription_;
  std::unique_ptr<model::WatchHandle> watch_;
  std::unique_ptr<model::PermissionWatch> permissions_;  // of the events, which have no watch
};

}  // namespace live
}  // namespace discovery::http
