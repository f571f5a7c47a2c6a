#pragma once

#include "lib/foundation/base/lifetime.h"
#include "lib/model/backend.h"
#include "lib/model/mesh/leaf.h"

namespace discovery::mesh {

/// Checks the caller's permission before a certificate is looked up and again before it is returned, because
/// an agent caches certificates for all callers. A wait ends when the permission does. Threads: the loop's.
class GuardedLeaves final : public model::LeafSource {
 public:
  /// Both outlive it. `backend` resolves tokens.
  GuardedLeaves(model::LeafSource& leaves, model::Backend& backend) : leaves_(leaves), backend_(backend) {}

  Async<model::LeafAnswer> leaf(model::LeafQuery query) override;

 private:
  struct Request;

  Async<Unit> check(const model::LeafQuery& query);
  void fetch(model::LeafQuery query, Async<model::LeafAnswer>::Callback done);

  model::LeafSource& leaves_;
  model::Backend& backend_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::mesh
