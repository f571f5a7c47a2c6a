#pragma once

/// \file
/// Our extension of Health.ServiceNodes: a caller names the version of the list that it has, and the server
/// replies with the edits since. A server that lacks the extension, or that version, sends the whole list.
/// Threads: the loop's. Blocks: never.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "lib/cluster/rpc/message.h"
#include "lib/cluster/rpc/methods.h"
#include "lib/foundation/env/env.h"

namespace discovery::rpc {

struct ListVersion {
  std::string name;  ///< random, so that only callers that were sent the list can name it
  model::CheckServiceNodes rows;
  std::size_t reply_bytes = 0;  ///< the size of the whole reply; 0 if the records are the state's
};
using ListVersionPtr = std::shared_ptr<const ListVersion>;

/// Keeps versions from one call to the next. A call in progress holds its own.
class RecentVersions {
 public:
  static constexpr Duration kLifetime = std::chrono::seconds(5);

  /// Beyond `max_bytes` the oldest versions are dropped, except for the last one.
  RecentVersions(env::Env& env, std::size_t max_bytes)
      : env_(env), max_bytes_(max_bytes), expiry_(env.make_timer()) {}

  /// Null if there is none.
  ListVersionPtr find(const std::string& key) const;
  /// Null erases the key.
  void put(const std::string& key, ListVersionPtr version);

 private:
  struct Entry {
    std::string key;
    ListVersionPtr version;
    Duration expires;
  };

  void erase(std::list<Entry>::iterator entry);
  void expire();

  env::Env& env_;
  const std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  std::list<Entry> entries_;  ///< the oldest first
  std::unordered_map<std::string_view, std::list<Entry>::iterator> by_key_;
  const std::unique_ptr<env::Timer> expiry_;
  bool expiring_ = false;
};

/// Whether replies to this call can be edits.
bool has_versions(const QueryMethod& method);

/// The server's side of one call, which may be answered several times.
class EditSender {
 public:
  EditSender(env::Env& env, RecentVersions& recent, const ListRequest& request)
      : env_(env), recent_(recent), condition_(request.condition), base_(recent.find(request.base)) {}

  /// Adds the health condition that callers otherwise apply themselves, so that positions agree.
  void narrow(model::Query& query) const;
  /// Leaves only the inserted rows in `answer`, if the edits are much shorter than the list.
  std::optional<ListResponse> shorten(model::Answer& answer);

 private:
  env::Env& env_;
  RecentVersions& recent_;
  const std::uint8_t condition_;
  ListVersionPtr base_;
};

/// The caller's side of one call, which may be answered several times.
class EditReceiver {
 public:
  /// `key` is equal for calls that get the same list.
  EditReceiver(RecentVersions& recent, std::string key, const model::Query& query);

  ListRequest request() const { return {base_ ? base_->name : std::string(), condition_}; }
  /// Turns the inserted rows in `answer` into the whole list. kUnavailable if the edits do not fit.
  Status complete(const ListResponse& response, model::Answer& answer);

 private:
  RecentVersions& recent_;
  const std::string key_;
  std::uint8_t condition_ = 0;
  ListVersionPtr base_;
};

}  // namespace discovery::rpc
