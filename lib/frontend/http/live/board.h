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

#include "lib/frontend/http/live/source.h"
#include "lib/frontend/http/live/table.h"
#include "lib/frontend/http/live/topics.h"
#include "lib/model/activity.h"
#include "lib/model/agent/event.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"
#include "lib/model/permission_watch.h"

namespace discovery::audit {
class Entry;
}  // namespace discovery::audit

namespace discovery::http {

struct Context;

namespace live {

/// One question that is watched for all who look at it: its rows now, and what has lately changed. Each
/// change is rendered once, as a part of a line of JSON, and its bytes are shared. Long answers are looked
/// through off the loop.
///
/// Threads: the loop's. Blocks: never. Owns: its watch. The context outlives it.
class Board final : public WatchSource {
 public:
  /// A version is shown from the one before, as long as these are kept: so many, and so many bytes.
  static constexpr std::size_t kMaxChanges = 128;
  static constexpr std::size_t kMaxChangeBytes = 1U << 20;

  Board(Context& context, const Topic& topic, std::string argument, Call call);
  ~Board() override;
  Board(const Board&) = delete;
  Board& operator=(const Board&) = delete;

  std::optional<Piece> next(std::uint64_t version) override;
  std::uint64_t latest() const override { return version_; }
  model::FirstReads::Number request_read() override;
  model::FirstReads::Number latest_read() const override { return shown_read_; }
  /// The version that a client names by its text; 0 if it is none that can be gone on from.
  std::uint64_t find(std::string_view version) const;
  /// Records in the audit log that a request has begun to view it, if it lists secrets or is refused.
  void record(const audit::Entry& request);

 private:
  struct Job;
  class Reader;
  using Fill = std::function<void(Table&)>;

  void read_if_due();
  void on_answer(const model::Answer& answer);
  void on_error(const Status& status);
  void set_verdict(const Status& status);
  void withdraw_rows();
  void list_events();
  void take_events(const model::UserEvents& events);
  void take(Fill fill, std::size_t rows);
  void work();
  void made(Job& job);

  Context& context_;
  const Topic& topic_;
  const Scope scope_;
  const Call call_;
  model::Query query_;
  model::Read read_;
  model::FirstReads first_reads_;
  model::FirstReads::Number answered_read_ = 0;  // of the latest answer
  model::FirstReads::Number shown_read_ = 0;     // of version_
  model::Activity activity_;
  std::optional<Status> verdict_;                          // of the latest answer or refusal
  std::vector<std::shared_ptr<audit::Entry>> unrecorded_;  // until there is a verdict

  std::shared_ptr<Table> table_ = std::make_shared<Table>();  // a worker's while it has a job
  Fill fill_;                                                 // the latest answer, until it is looked through
  std::size_t rows_ = 0;                                      // of it
  std::uint64_t state_epoch_ = 0;
  Index index_ = 0;        // of the latest answer
  bool replaced_ = false;  // the state is another one: what the table has says nothing
  bool whole_wanted_ = false;
  bool working_ = false;

  std::uint64_t version_ = 0;  // 0: there is no answer yet
  std::uint64_t first_ = 0;    // the oldest version that changes_ go on from
  std::deque<std::shared_ptr<const std::string>> changes_;
  std::size_t change_bytes_ = 0;
  std::shared_ptr<const std::string> whole_;  // of version_; null: nobody has asked for it

  std::unique_ptr<model::EventBus::Subscription> subscription_;
  std::unique_ptr<env::Timer> slow_read_;
  std::unique_ptr<Reader> reader_;
  std::unique_ptr<model::PermissionWatch> permissions_;  // of the events, which have no watch
};

}  // namespace live
}  // namespace discovery::http
