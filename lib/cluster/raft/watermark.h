#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// What a server knew after its last write. A log alone cannot show that its end is missing.
struct Watermark {
  Index durable = 0;    ///< the log or a snapshot reached this entry
  Index committed = 0;  ///< at most `durable`
  bool alone = false;   ///< it was the only voter
};

/// Keeps a Watermark in a small file. It is raised after each synced write, without a sync of its own, so a
/// power loss can leave it too low but never too high. Threads: safe. Blocks: all calls.
class WatermarkFile {
 public:
  /// `files` outlives it.
  WatermarkFile(env::Files& files, std::string path) : files_(files), path_(std::move(path)) {}
  /// Syncs the file.
  ~WatermarkFile();
  WatermarkFile(const WatermarkFile&) = delete;
  WatermarkFile& operator=(const WatermarkFile&) = delete;

  /// Nothing if the file is missing or torn.
  Result<std::optional<Watermark>> load();
  /// Fails only if an index falls, which is synced. A failure to raise one leaves a valid lower bound.
  Status set(Watermark mark);
  /// Must succeed before the entries after `durable` are removed.
  Status lower(Index durable);
  /// As set(), but keeps an index that is higher.
  void raise(const Watermark& mark);

 private:
  Status store(Watermark mark);

  env::Files& files_;
  const std::string path_;
  std::mutex mutex_;  ///< guards the members below
  std::unique_ptr<env::File> file_;
  Watermark mark_;
};

}  // namespace discovery::raft
