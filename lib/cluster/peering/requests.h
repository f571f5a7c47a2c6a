#pragma once

#include <list>
#include <string>

#include "lib/cluster/peering/context.h"
#include "lib/cluster/peering/secret_exchange.h"
#include "lib/cluster/peering/token.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::peering {

/// Whether a peer has presented a stored secret, in a time that tells nothing about that. An empty one
/// matches nothing.
bool matches_secret(std::string_view stored, std::string_view presented);

/// Carries out the requests among model::PeeringVerb, for callers that have been authorised. Threads: the
/// loop's.
class Requests {
 public:
  /// `context` outlives it.
  explicit Requests(const Context& context) : context_(context) {}

  Async<model::Outcome> carry_out(const model::PeeringChange& request);

 private:
  using Step = std::function<Async<model::Outcome>()>;

  Async<model::Outcome> generate_token(const model::Peering& wanted);
  Async<model::Outcome> establish(const model::Peering& wanted, const Token& token);
  Async<model::Outcome> obtain_stream_secret(const model::Peering& peering, const std::string& secret);
  Async<model::Outcome> grant_stream_secret(model::SecretStep step);
  Async<model::Outcome> mark_deleted(const std::string& name);
  /// Proposes a command; `result` becomes the ID of its outcome.
  Async<model::Outcome> write(const model::Command& command, std::string result = {});
  template <class T>
  Async<model::Outcome> after(Async<T> first, Step next);

  const Context& context_;
  std::list<SecretExchange> exchanges_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::peering
