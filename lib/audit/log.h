#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include <discovery/async.h>
#include <discovery/env.h>

#include "lib/audit/event.h"
#include "lib/audit/writer.h"
#include "lib/model/acl/identity.h"

namespace discovery::audit {

/// An agent's audit log. It finds the accessor ID of each caller's token, and hands the lines to a Writer.
/// Threads: safe. Blocks: only open() and close().
class Log : public std::enable_shared_from_this<Log> {
 public:
  static constexpr std::size_t kMaxCachedTokens = 4096;
  /// Events that wait for the lookup of their token. Further ones are written with the accessor "unknown".
  static constexpr std::size_t kMaxWaitingEvents = 16'384;

  struct Identified {
    acl::IdentityPtr identity;  ///< null: ACLs are disabled
    std::string subject{};      ///< that the token's login has verified
  };
  /// Looks a token up, and may complete on any thread.
  using Identify = std::function<void(const std::string& token, Async<Identified>::Callback done)>;
  struct Parts {
    Clock& clock;
    LogSink& log;
    std::string node;
    Identify identify;  ///< null: there are no ACLs
  };
  /// A token whose lookup has begun.
  struct Caller;

  /// Makes the file's directory if necessary. The parts are used until close() returns. kPermissionDenied,
  /// kUnavailable.
  static Result<std::shared_ptr<Log>> open(const LogFile::Options& file, Parts parts);
  Log(LogFile file, std::int64_t max_file_bytes, Parts parts);

  /// Call it before the request runs, which may delete the token. Null: there are no ACLs.
  std::shared_ptr<Caller> identify(const std::string& token);
  /// Sets the event's time, and writes it once the caller is known. Null: the request has no token.
  void record(const std::shared_ptr<Caller>& caller, Event event);
  /// Counts an event that could not be made.
  void drop() { writer_.drop(); }

  /// No token is looked up from now on.
  void detach();
  /// Writes all events so far, and ignores later ones.
  void close();
  Writer::Counters counters() const { return writer_.counters(); }

 private:
  void resolve(const std::string& token, const std::shared_ptr<Caller>& caller,
               const Result<Identified>& who);
  void write(Event& event, const Caller& caller);
  std::string own_line(std::string operation, std::string target = {}, std::string_view result = "ok") const;
  std::string note_line(Writer::Note note, std::uint64_t lines) const;

  const Parts parts_;
  std::mutex mutex_;  ///< guards these members and those of each Caller
  absl::flat_hash_map<std::string, std::shared_ptr<Caller>> callers_;  ///< by token; has all that are pending
  std::size_t waiting_ = 0;
  bool detached_ = false, closed_ = false;
  Writer writer_;
};

}  // namespace discovery::audit
