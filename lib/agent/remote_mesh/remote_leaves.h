#pragma once

#include "lib/agent/remote/link.h"
#include "lib/model/mesh/leaf.h"

namespace discovery::remote {

/// Leaf certificates from another agent, over HTTP. kInvalidArgument for additional DNS names; other errors
/// as RemoteBackend. Threads: the loop's.
class RemoteLeaves final : public model::LeafSource {
 public:
  /// `link` outlives it.
  explicit RemoteLeaves(Link& link) : link_(link) {}

  Async<model::LeafAnswer> leaf(model::LeafQuery query) override;

 private:
  Link& link_;
};

}  // namespace discovery::remote
