#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/cluster/peering/context.h"

namespace discovery::peering {

class Channel;
class Peer;
class Requests;
struct Open;

/// A leader's peerings. Destroying it ends their streams. Threads: the loop's.
class Manager {
 public:
  struct Summary {
    std::string name, id;
    bool healthy = false;
    std::size_t exported_services = 0, imported_services = 0;
  };

  explicit Manager(Context context);
  ~Manager();
  Manager(const Manager&) = delete;
  Manager& operator=(const Manager&) = delete;

  void on_commit(const state::Touched& touched);

  /// REQUIRES: request.is_request(), and the caller is authorised.
  Async<model::Outcome> carry_out(const model::PeeringChange& request);
  /// Authenticates a dialer and takes its stream, or closes that with the reason.
  void accept(const Open& open, const std::shared_ptr<Channel>& channel);

  /// Adds the state of the streams to an answer of ListPeerings.
  void describe(model::Answer& answer) const;
  /// Of the peerings that have not ended.
  std::vector<Summary> summaries() const;

 private:
  void update_peers();

  const Context context_;
  const std::unique_ptr<Requests> requests_;
  std::map<std::string, std::unique_ptr<Peer>> peers_;  ///< by ID
};

}  // namespace discovery::peering
