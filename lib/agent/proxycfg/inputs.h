#pragma once

#include <memory>
#include <string>
#include <vector>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/model/answer.h"
#include "lib/model/mesh/leaf.h"

namespace discovery::proxycfg {

/// The latest result of a watch. All is empty until the first one; a later error keeps the value, unless it
/// is a lasting denial.
struct Input {
  std::shared_ptr<const model::SharedAnswer> answer{};
  model::LeafPtr leaf{};
  Status error{};
  bool overdue = false;                    ///< `error` has lasted too long to be waited out
  std::vector<Result<PeerTrust>> peers{};  ///< the trust bundles in `answer`, validated once for all readers
};

/// What a computation reads. Asking for an input is what subscribes to it.
class Inputs {
 public:
  virtual ~Inputs() = default;
  /// An empty `datacenter` is the agent's own.
  virtual const Input& read(model::Query query, const std::string& datacenter, const std::string& filter) = 0;
  virtual const Input& leaf(model::LeafQuery query) = 0;
};

}  // namespace discovery::proxycfg
