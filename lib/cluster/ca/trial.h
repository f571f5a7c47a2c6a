#pragma once

/// \file
/// The trial leaf that a CA signs before it takes effect. Its key is discarded. Threads: any. Blocks: for a
/// few milliseconds.

#include <string>

#include "lib/cluster/ca/certificates.h"

namespace discovery::mesh {

/// The CA to try.
struct Trial {
  model::CaRoot root;  ///< with the intermediates that will follow each leaf
  std::string cluster_id;
  Moment now{};
  std::string cross_signer{};  ///< the former root, if it has just cross-signed `root`

  /// The SPIFFE ID of the trial leaf.
  std::string leaf_uri() const;
};

/// Fails unless two proxies that present `identity`, a key and its chain, complete a handshake: under the
/// root, and under an unexpired cross-signer.
Status verify_trial_leaf(const Trial& trial, const std::string& identity);

/// Signs a trial leaf with a key of the built-in provider, and verifies it.
Status try_built_in_key(const Trial& trial, const model::CaKey& key);

/// Fails if a leaf that is signed now would outlive `what`, which ends at the RFC 3339 time `end`.
Status check_outlives_leaf(const std::string& what, const std::string& end, Moment now, Duration leaf_ttl);

}  // namespace discovery::mesh
