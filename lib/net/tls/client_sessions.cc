#include "lib/net/tls/client_sessions.h"

#include <utility>

namespace discovery::tls {

void ClientSessions::offer(const OpenSsl& api, const std::string& server, SSL& ssl) {
  const std::lock_guard lock(mutex_);
  const auto found = sessions_.find(server);
  if (found != sessions_.end() && !peer_has_expired(api, *found->second))
    api.SSL_set_session(&ssl, found->second.get());
}

void ClientSessions::keep(const OpenSsl& api, const std::string& server, SSL& ssl) {
  Handle<SSL_SESSION> session(api.SSL_get1_session(&ssl), api.SSL_SESSION_free);
  if (!session || api.SSL_SESSION_is_resumable(session.get()) != 1) return;
  const std::lock_guard lock(mutex_);
  auto kept = sessions_.insert_or_assign(server, std::move(session)).first;
  if (sessions_.size() > kMaxSessions) sessions_.erase(++kept == sessions_.end() ? sessions_.begin() : kept);
}

bool peer_has_expired(const OpenSsl& api, SSL_SESSION& session) {
  const X509* const peer = api.SSL_SESSION_get0_peer(&session);
  return peer != nullptr && api.X509_cmp_current_time(api.X509_get0_notAfter(peer)) <= 0;
}

}  // namespace discovery::tls
