#include "lib/cluster/query/health_update.h"

#include <algorithm>
#include <atomic>
#include <new>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "lib/cluster/state/service_reads.h"
#include "lib/model/list_edit.h"

namespace discovery::query {
namespace {

/// The position that an instance has in a sorted list, or would have.
std::size_t position_in(const model::CheckServiceNodes& rows, const std::string& instance) {
  std::size_t first = 0;
  for (std::size_t last = rows.size(); first < last;) {
    const std::size_t middle = first + (last - first) / 2;
    if (model::instance_key(rows[middle]) < instance) {
      first = middle + 1;
    } else {
      last = middle;
    }
  }
  return first;
}

bool is_recorded(const state::Subject& subject) {
  return subject.topic == state::Topic::kService || subject.topic == state::Topic::kMeshService ||
         subject.topic == state::Topic::kGatewaysTo;
}

}  // namespace

bool record_changes(const state::Touched& commit, std::vector<state::Subject>& changes) {
  constexpr std::size_t kMaxRecorded = 2048;
  for (const state::Subject& subject : commit) {
    if (!is_recorded(subject)) continue;
    if (changes.size() == kMaxRecorded) return false;
    changes.push_back(subject);
  }
  return true;
}

std::optional<std::vector<state::Subject>> changed_instances(const state::Touched& subjects,
                                                             const std::vector<state::Subject>& changes) {
  std::set<std::pair<state::Topic, std::string_view>> wanted;
  for (const state::Subject& subject : subjects) {
    if (!is_recorded(subject)) return std::nullopt;
    wanted.emplace(subject.topic, subject.name);
  }
  std::vector<state::Subject> changed;
  for (const state::Subject& change : changes) {
    if (!wanted.contains({change.topic, change.name})) continue;
    if (change.instance.empty()) return std::nullopt;
    changed.push_back(change);
  }
  return changed;
}

std::optional<Evaluated> update_health(const Question& question, const model::SharedAnswer& previous,
                                       const state::IndexRule& index, std::vector<state::Subject> changed,
                                       const state::Snapshot& snapshot) try {
  const auto& query = std::get<model::ListServiceHealth>(question.query);
  if (!question.near.empty() || !state::has_independent_rows(query, state::lower(query.service), snapshot))
    return std::nullopt;
  Evaluated result{.index = index};
  std::vector<std::string> instances;
  for (state::Subject& subject : changed) {
    if (!state::has_independent_rows(query, subject.name, snapshot)) return std::nullopt;
    if (query.role == model::ServiceRole::kConnect)
      result.index.fixed = std::max(result.index.fixed, snapshot.index(state::service_row(subject.name)));
    instances.push_back(std::move(subject.instance));
  }
  std::sort(instances.begin(), instances.end());
  instances.erase(std::unique(instances.begin(), instances.end()), instances.end());
  if (takes_long(question, instances.size())) return std::nullopt;

  model::Value value = model::CheckServiceNodes();
  for (const std::string& instance : instances) {
    if (auto row = state::read_health_row(query, instance, snapshot))
      std::get<model::CheckServiceNodes>(value).push_back(*std::move(row));
  }
  const bool hides = question.reader && hide(question.query, value, *question.reader);
  if (!filter_rows(value, question.filter, std::atomic<bool>(false)).ok()) return std::nullopt;

  const auto& before = std::get<model::CheckServiceNodes>(previous.value());
  const auto& inserted = std::get<model::CheckServiceNodes>(value);
  std::vector<model::ListEdit> edits;
  auto next = inserted.begin();
  for (const std::string& instance : instances) {
    const std::size_t at = position_in(before, instance);
    const bool was_listed = at < before.size() && model::instance_key(before[at]) == instance;
    const bool is_listed = next != inserted.end() && model::instance_key(*next) == instance;
    if (previous.filtered() && !hides && !was_listed) return std::nullopt;  // perhaps the last hidden one
    if (is_listed) ++next;
    if (was_listed || is_listed) edits.push_back({at, was_listed ? 1U : 0U, is_listed ? 1U : 0U});
  }
  std::optional<model::CheckServiceNodes> after = model::edit_list(before, edits, inserted);
  if (!after) return std::nullopt;
  result.value = *std::move(after);
  result.filtered = hides || previous.filtered();
  return result;
} catch (const std::bad_alloc&) {
  return std::nullopt;
}

}  // namespace discovery::query
