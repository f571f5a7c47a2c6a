#pragma once

#include <atomic>
#include <cstddef>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "lib/foundation/env/env.h"

namespace discovery::http1 {

class ServerState;
class Supervised;

/// Memory that is held for a client. Downloads with the same identity count once.
struct Download {
  static Download of(std::string_view body) { return {body.data(), body.size()}; }

  const void* identity;
  std::size_t bytes;
};

/// The accounts that make ServerOptions' limits hold across servers on several event loops. Small requests
/// do not touch them. Threads: safe, but the servers must be destroyed together, while none runs.
class ServerGroup {
 public:
  /// Counts a connection for its client's address, until it is destroyed or a server takes the connection.
  class Reservation {
   public:
    bool refused() const { return !address_; }

   private:
    friend class ServerGroup;
    struct Release {
      ServerGroup* group;
      void operator()(const std::string* address) const;
    };
    std::unique_ptr<const std::string, Release> address_;
  };
  /// A large request that is being received.
  struct Upload {
    ServerState* server = nullptr;
    Supervised* holder = nullptr;
  };

  /// End listeners are called on `home`, which outlives this.
  explicit ServerGroup(env::Env& home) : home_(home) {}
  env::Env& home() const { return home_; }

  void add_server(ServerState& server);
  void remove_server(ServerState& server);
  /// The servers form a ring.
  ServerState& next_server(const ServerState& server);

  /// Refused if the client has `limit` connections; 0 is no limit. Unix sockets are never refused.
  Reservation reserve(const env::Endpoint& client, std::size_t limit);
  /// The address then counts until release().
  static void commit(Reservation reservation);
  void release(const std::string& address);

  /// What the connections from one address have in common, including those beyond its limit.
  struct Origin {
    std::size_t connections = 0;                ///< guarded by the group's mutex
    std::atomic<std::size_t> credentialed = 0;  ///< those on which a caller with credentials waits
  };
  /// The result is valid until the matching leave().
  Origin& join(const std::string& address);
  void leave(const std::string& address);

  /// Counts a connection, unless there are `limit`.
  bool open_connection(std::size_t limit);
  void close_connection() { --connections_; }

  struct Decrement {
    void operator()(std::atomic<std::size_t>* count) const { --*count; }
  };
  using Counted = std::unique_ptr<std::atomic<std::size_t>, Decrement>;
  /// Counts an anonymous request for as long as the result exists.
  Counted count_anonymous() {
    ++anonymous_requests_;
    return Counted(&anonymous_requests_);
  }
  std::size_t anonymous_requests() const { return anonymous_requests_; }

  /// Returns the bytes of all uploads.
  std::size_t resize_upload(const Upload& upload, std::size_t from, std::size_t to);
  /// The oldest upload but `spared` if several hold more than `limit` bytes; else an empty one.
  Upload upload_to_cut(std::size_t limit, const Supervised* spared);

  /// \name Large responses
  /// @{
  bool fits_download(Download download, std::size_t limit);
  /// These two return the bytes by which the total has changed.
  std::size_t begin_download(Download download);
  std::size_t end_download(Download download);
  /// @}

 private:
  env::Env& home_;
  std::atomic<std::size_t> connections_ = 0, anonymous_requests_ = 0;
  std::mutex mutex_;  // guards what follows
  std::vector<ServerState*> servers_;
  std::unordered_map<std::string, std::size_t> per_address_;
  std::unordered_map<std::string, Origin> origins_;
  std::list<Upload> uploads_;  // oldest first
  std::unordered_map<const Supervised*, std::list<Upload>::iterator> upload_of_;
  std::unordered_map<const void*, std::size_t> senders_;
  std::size_t upload_bytes_ = 0, download_bytes_ = 0;
};

}  // namespace discovery::http1
