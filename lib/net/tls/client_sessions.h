#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <string>

#include "lib/net/tls/openssl.h"

namespace discovery::tls {

/// The most sessions that a proxy's context keeps, as a client or as a server.
inline constexpr std::size_t kMaxSessions = 1024;

/// The latest resumable session with each server. Threads: safe.
class ClientSessions {
 public:
  /// Makes `ssl` offer the session with `server`, if there is one.
  void offer(const OpenSsl& api, const std::string& server, SSL& ssl);
  /// Keeps the session of `ssl`, if it is resumable.
  void keep(const OpenSsl& api, const std::string& server, SSL& ssl);

 private:
  std::mutex mutex_;  // guards `sessions_`
  std::map<std::string, Handle<SSL_SESSION>> sessions_;
};

/// Whether a session's peer has a certificate that has expired. Resumption does not verify it again.
bool peer_has_expired(const OpenSsl& api, SSL_SESSION& session);

}  // namespace discovery::tls
