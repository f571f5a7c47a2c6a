#pragma once

#include <cstddef>
#include <cstdint>

#include <discovery/types.h>

#include "lib/foundation/base/intrusive_list.h"
#include "lib/net/http1/server_group.h"

namespace discovery::http1 {

/// What a server's timeouts and memory budgets apply to: a connection, or one request of a multiplexed
/// connection. It owns itself, and each virtual function may delete it. Threads: the loop's.
class Supervised {
 public:
  /// Its deadline has passed.
  virtual void time_out() = 0;
  /// The server is shutting down: it takes no more requests.
  virtual void end_if_idle() = 0;
  /// Whether it moves a body for a caller with credentials, and whether the handler has accepted those.
  enum class Transfer : std::uint8_t { kNone, kUnverified, kVerified };

  /// Ends it at once.
  virtual void cut() = 0;
  /// As cut(), to make room for others. Tells the client why, if that takes no waiting.
  virtual void push_out() { cut(); }
  /// The server is being destroyed: as cut(), but without callbacks.
  virtual void detach() = 0;

  /// Its request no longer counts as an anonymous one that waits.
  void end_anonymous() {
    anonymous_link_.unlink();
    anonymous_.reset();
  }

  Duration deadline() const noexcept { return deadline_; }
  const base::ListLink<Supervised>& all_link() const noexcept { return all_link_; }
  /// When the current slice of a large response began to be sent.
  Duration slice_begun() const noexcept { return slice_begun_; }

 protected:
  friend class ServerState;

  virtual ~Supervised() = default;

  base::ListLink<Supervised> all_link_{this};
  base::ListLink<Supervised> wait_link_{this};
  base::ListLink<Supervised> load_link_{this};        ///< while it is surplus and not protected
  base::ListLink<Supervised> out_link_{this};         ///< while it sends a large response
  base::ListLink<Supervised> expendable_link_{this};  ///< see ServerState::expose()
  base::ListLink<Supervised> anonymous_link_{this};
  ServerGroup::Origin* origin_ = nullptr;  ///< null unless the handler expects credentials
  ServerGroup::Counted anonymous_;         ///< while a handler has its request, if that is anonymous
  Duration deadline_{};
  Duration slice_begun_{};
  bool surplus_ = false;                  ///< the connection is beyond the limit of its address
  bool protected_ = false;                ///< see ServerState::protect()
  Transfer transfers_ = Transfer::kNone;  ///< see ServerState::expose()
  bool has_share_ = false;                ///< its latest request has credentials, and was not refused
  std::size_t held_ = 0;                  ///< its share of ServerCounters::incoming_bytes
  std::size_t reserved_ = 0;              ///< see ResponseStream::reserve()
};

}  // namespace discovery::http1
