#pragma once

#include <optional>

#include "lib/model/answer.h"
#include "lib/model/query.h"

namespace discovery::rpc {

/// Keeps one blocking query from waiting on an index that its server's state no longer has. Consul and
/// releases before 0.4 block on such an index, and so does a cluster that has lost its state. Pure.
class BlockingCall {
 public:
  /// REQUIRES: `read` has an index and a wait.
  BlockingCall(model::Read read, Duration now);

  /// The server has answered with `index`, and waits again beyond it.
  void renew(Index index, Duration now);
  /// The options for another attempt. It waits only briefly, since the state may have been replaced
  /// meanwhile.
  model::Read retry(Duration now);
  /// The options of the query whose result takes the place of this final answer, if one has to.
  std::optional<model::Read> follow_up(const model::Answer& answer, Duration now) const;

 private:
  model::Read read_;
  Duration began_;
  Duration attempt_end_;  ///< of the latest attempt's wait
};

}  // namespace discovery::rpc
