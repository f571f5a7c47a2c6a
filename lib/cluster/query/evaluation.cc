#include "lib/cluster/query/evaluation.h"

#include <new>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"

namespace discovery::query {
namespace {

using state::Snapshot;

/// Services are filtered by their instances. Null for other questions.
const model::ListServices* filtered_services(const Question& question) {
  return question.filter.empty() ? nullptr : std::get_if<model::ListServices>(&question.query);
}

/// All that needs the snapshot.
Result<Evaluated> read(const Question& question, const Snapshot& snapshot) {
  const model::ListServices* const services = filtered_services(question);
  const auto* const prepared = std::get_if<model::ExecutePreparedQuery>(&question.query);
  const auto* const keys = question.reader ? std::get_if<model::ListKeys>(&question.query) : nullptr;
  const auto* const entries =
      question.reader ? std::get_if<model::ListKeysWithValues>(&question.query) : nullptr;
  bool hides_keys = false;
  // Applied during the scan: before names are cut and become one, and before a page is full.
  const auto shows = [&](std::string_view key) {
    const bool shown = question.reader->allows(acl::Resource::kKey, acl::Access::kRead, key);
    hides_keys |= !shown;
    return shown;
  };
  std::optional<state::Evaluation> evaluation =
      services != nullptr   ? state::read_all_instances(*services, snapshot)
      : prepared != nullptr ? state::execute_prepared_query(*prepared, question.near, snapshot)
      : keys != nullptr     ? state::read_key_names(*keys, snapshot, shows)
      : entries != nullptr  ? state::read_entries(*entries, snapshot, shows)
                            : state::evaluate(question.query, snapshot);
  if (!evaluation) return Status(Code::kInternal, "this query does not read the state store");
  if (!question.near.empty()) {
    sort_by_distance(evaluation->value, question.near, snapshot);
    evaluation->touched.add(state::Topic::kCoordinates);
  }
  Evaluated result;
  result.value = std::move(evaluation->value);
  result.index = std::move(evaluation->index);
  result.index_then = result.index.resolve(snapshot);
  result.touched = std::move(evaluation->touched);
  result.filtered = hides_keys;
  return result;
}

}  // namespace

Result<Evaluated> evaluate(const Question& question, const state::Store& store,
                           const std::atomic<bool>& stop) {
  try {
    // A filter may take its time: the snapshot, which keeps the store from freeing anything, has gone by
    // then.
    Result<Evaluated> result = read(question, store.snapshot());
    if (!result.ok()) return result;
    if (question.reader && hide(question.query, result->value, *question.reader)) result->filtered = true;
    if (Status status = filter_rows(result->value, question.filter, stop); !status.ok()) return status;
    if (filtered_services(question) != nullptr)
      result->value = state::tags_by_service(std::get<model::ServiceNodes>(result->value));
    return result;
  } catch (const std::bad_alloc&) {
    return Status(Code::kResourceExhausted, "Not enough memory for this response");
  }
}

state::Touched interests(const Question& question) {
  // Which subjects a query names does not depend on the state, with few exceptions: so an empty state is
  // asked.
  const state::Store nothing;
  state::Touched touched;
  if (auto evaluation = state::evaluate(question.query, nothing.snapshot()))
    touched = std::move(evaluation->touched);
  const bool depends_on_found = std::visit(
      [](const auto& query) {
        if constexpr (requires { query.role; }) {
          return query.peer.empty() &&
                 (query.role == model::ServiceRole::kConnect || query.role == model::ServiceRole::kIngress);
        } else {
          using Query = std::remove_cvref_t<decltype(query)>;
          return std::is_same_v<Query, model::GetNodeServices> ||
                 std::is_same_v<Query, model::ExecutePreparedQuery>;
        }
      },
      question.query);
  if (depends_on_found) {  // who speaks for it in the mesh, has that ID, or is asked for, whoever that is
    touched.add(state::Topic::kNodes);
    touched.add(state::Topic::kServices);
    touched.add(state::Topic::kChecks);
    touched.add(state::Topic::kGateway);
  }
  if (std::holds_alternative<model::ExecutePreparedQuery>(question.query))
    touched.add(state::Topic::kImported);
  // Entries lead to others, and say something of instances.
  const bool is_merged = std::visit(
      [](const auto& query) {
        if constexpr (requires { query.merged; }) return query.merged;
        return false;
      },
      question.query);
  if (is_merged || std::holds_alternative<model::CompileChain>(question.query))
    touched.add(state::Topic::kConfig);
  if (!question.near.empty() || std::holds_alternative<model::ExecutePreparedQuery>(question.query))
    touched.add(state::Topic::kCoordinates);
  return touched;
}

}  // namespace discovery::query
