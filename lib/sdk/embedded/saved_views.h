#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/agent/remote/answer_files.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/backend.h"

namespace discovery::api {

/// The last results of a cluster member's queries, on disk as RPC replies, within the limits of remote mode.
///
/// Threads: the loop's. Blocks: in the constructor and the destructor.
class SavedViews {
 public:
  /// `env` must outlive it.
  SavedViews(env::Env& env, std::string directory);
  ~SavedViews();
  SavedViews(const SavedViews&) = delete;
  SavedViews& operator=(const SavedViews&) = delete;

  /// Identifies a query without revealing its token.
  static std::string key_of(const model::Query& query, const model::Read& read);

  /// Saves a result soon. Of several for one key, only the latest is encoded. It is not loaded
  /// after `expires`, unless that is 0.
  void save(const std::string& key, const model::Query& query, model::Answer answer, Duration expires);
  void remove(const std::string& key);
  void clear();
  void note_token(const std::string& token) { files_.note_token(token); }
  bool has_token(const std::string& token) const { return files_.has_token(token); }
  /// Calls `done` later with the saved result, as not live and in epoch 0; not at all once this is destroyed.
  void load(const std::string& key, model::Query query,
            UniqueFunction<void(std::optional<model::Answer>)> done);

 private:
  struct Unsaved {
    model::Query query;
    model::Answer answer;
    Duration expires;
  };
  void flush();

  env::Env& env_;
  const remote::Limits limits_{};
  remote::AnswerFiles files_;
  std::map<std::string, Unsaved> unsaved_;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::api
