#pragma once

/// \file
/// Answering a question on one snapshot, and telling beforehand whether that takes long. Pure but for the
/// flag that ends it; any thread.

#include <atomic>
#include <string>
#include <string_view>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"
#include "lib/model/acl/identity.h"
#include "lib/model/query.h"

namespace discovery::query {

/// A query with what shapes its rows.
struct Question {
  model::Query query;
  base::Text near{};
  base::Text filter{};
  acl::IdentityPtr reader{};  ///< who may not see everything; null: who may
};

/// What a question came to.
struct Evaluated {
  model::Value value{};
  state::IndexRule index{};
  Index index_then = 0;  ///< what `index` came to in the snapshot
  state::Touched touched{};
  bool filtered = false;  ///< rows were left out that the reader may not see
};

/// Evaluates, sorts, filters, on the state as it is now. kInvalidArgument (filter), kInternal (a query that
/// is not about the state), kCancelled (`stop` was set meanwhile).
Result<Evaluated> evaluate(const Question& question, const state::Store& store,
                           const std::atomic<bool>& stop);

/// Whether evaluating would keep a loop from others: by the number of rows to be visited and what each of
/// them takes, more than about 200 µs. Costs at most a few microseconds itself.
bool takes_long(const Question& question, const state::Snapshot& snapshot);
/// The same of a query whose rows nothing shapes.
bool takes_long(const model::Query& query, const state::Snapshot& snapshot);
/// The same for reading the health of this many instances.
bool takes_long(const Question& question, std::size_t instances);

/// What the answer may depend on, known before it is: at least the subjects that evaluating it would name.
state::Touched interests(const Question& question);

/// Keeps only the rows of an answer that a filter expression selects
/// (https://developer.hashicorp.com/consul/api-docs/features/filtering). Answers that have no filterable rows
/// stay as they are. kInvalidArgument with Consul's text; kCancelled when `stop` is set meanwhile.
Status filter_rows(model::Value& value, std::string_view expression, const std::atomic<bool>& stop);

/// Sorts rows by the estimated round trip from a node; nodes without a coordinate come last, ties keep their
/// order. Without a coordinate of the node itself everything keeps its order.
void sort_by_distance(model::Value& value, std::string_view near, const state::Snapshot& snapshot);

/// Leaves out of an answer what its reader may not see, and hides secrets from who may not change them;
/// returns whether anything was left out. `query` is what was asked.
bool hide(const model::Query& query, model::Value& value, const acl::Identity& reader);

}  // namespace discovery::query
