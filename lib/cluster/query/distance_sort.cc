// Sorts the rows of a result by network distance.

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"

namespace discovery::query {
namespace {

/// Empty for an imported node, which must not get the coordinate of a local one.
std::string_view node_name(const model::NodePtr& node) { return node->peer.empty() ? node->name.view() : ""; }
std::string_view node_name(const model::ServiceNode& row) { return node_name(row.node); }
std::string_view node_name(const model::CheckServiceNode& row) { return node_name(row.node); }
std::string_view node_name(const model::CheckPtr& check) {
  return check->peer.empty() ? check->node.view() : "";
}
std::string_view node_name(const model::NodeDetail& row) { return node_name(row.node); }

template <class Row>
void sort_list(std::vector<Row>& rows, const model::Coordinate& from, const state::Snapshot& snapshot) {
  std::vector<std::pair<Duration, std::size_t>> order;
  order.reserve(rows.size());
  for (std::size_t at = 0; at < rows.size(); ++at) {
    const model::CoordinatePtr to = state::find_coordinate(snapshot, node_name(rows[at]));
    order.emplace_back(to ? model::estimate_rtt(from, to->coordinate) : Duration::max(), at);
  }
  std::sort(order.begin(), order.end());
  std::vector<Row> sorted;
  sorted.reserve(rows.size());
  for (const auto& [distance, at] : order) sorted.push_back(std::move(rows[at]));
  rows = std::move(sorted);
}

void sort_list(model::CheckServiceNodes& rows, const model::Coordinate& from,
               const state::Snapshot& snapshot) {
  std::vector<model::CheckServiceNode> sorted = rows.to_vector();
  sort_list(sorted, from, snapshot);
  rows = std::move(sorted);
}

}  // namespace

void sort_by_distance(model::Value& value, std::string_view near, const state::Snapshot& snapshot) {
  const model::CoordinatePtr from = state::find_coordinate(snapshot, near);
  if (!from) return;
  std::visit(
      [&](auto& rows) {
        if constexpr (requires { node_name(rows.front()); }) sort_list(rows, from->coordinate, snapshot);
      },
      value);
}

}  // namespace discovery::query
