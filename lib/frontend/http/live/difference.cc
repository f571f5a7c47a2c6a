#include "lib/frontend/http/live/difference.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::http::live {
namespace {

/// Pairs a row with its earlier state. It need not be unique, because the contents are compared as well.
using RowName = std::pair<std::string_view, std::string_view>;

RowName row_name(const std::string& name) { return {name, {}}; }
RowName row_name(const model::KvEntryRef& entry) { return {entry->key(), {}}; }
RowName row_name(const model::NodePtr& node) { return {node->name, {}}; }
RowName row_name(const model::CheckPtr& check) { return {check->node, check->check_id}; }
RowName row_name(const model::SessionPtr& session) { return {session->id, {}}; }
RowName row_name(const model::ServiceNode& row) { return {row.node->name, row.service->id}; }
RowName row_name(const model::CheckServiceNode& row) { return {row.node->name, row.service->id}; }

/// Records are immutable, so rows that share them are equal.
template <class Row>
bool shares_records(const Row& a, const Row& b) {
  if constexpr (std::same_as<Row, std::string>) {
    return a == b;
  } else if constexpr (std::same_as<Row, model::ServiceNode>) {
    return a.node == b.node && a.service == b.service;
  } else if constexpr (std::same_as<Row, model::CheckServiceNode>) {
    return model::same_records(a, b);
  } else {
    return a.get() == b.get();
  }
}

/// Two lists, without their types.
struct Lists {
  std::size_t old_size;
  std::size_t new_size;
  std::function<RowName(std::size_t)> old_name;
  std::function<RowName(std::size_t)> new_name;
  std::function<bool(std::size_t, std::size_t)> equal;  ///< of an old and a new position
};

/// Appends the edits, and returns the positions of the inserted rows in the new list.
std::vector<std::size_t> align_lists(const Lists& lists, std::vector<model::ListEdit>& edits) {
  std::size_t old_end = lists.old_size;
  std::size_t new_end = lists.new_size;
  for (; old_end > 0 && new_end > 0 && lists.equal(old_end - 1, new_end - 1); --old_end) --new_end;

  std::size_t at = 0;  // the first old row that is not accounted for
  const auto edit = [&](std::size_t removed, std::size_t inserted) {
    if (removed + inserted == 0) return;
    if (edits.empty() || edits.back().at + edits.back().removed != at) edits.push_back({at, 0, 0});
    edits.back().removed += removed;
    edits.back().inserted += inserted;
    at += removed;
  };
  // Filled when the lists first diverge.
  std::unordered_map<RowName, std::size_t, base::StringPairHash> positions;
  const auto find_old = [&](const RowName& name) {
    if (at == old_end || lists.old_name(at) == name) return at;
    if (positions.empty()) {
      for (std::size_t i = at; i < old_end; ++i) positions.emplace(lists.old_name(i), i);
    }
    const auto found = positions.find(name);
    return found != positions.end() && found->second >= at ? found->second : old_end;
  };

  std::vector<std::size_t> inserted;
  for (std::size_t row = 0; row < new_end; ++row) {
    const std::size_t earlier = find_old(lists.new_name(row));
    const bool existed = earlier < old_end;
    if (existed) edit(earlier - at, 0);
    if (existed && lists.equal(earlier, row)) {
      ++at;
    } else {
      edit(existed ? 1 : 0, 1);
      inserted.push_back(row);
    }
  }
  edit(old_end - at, 0);
  return inserted;
}

template <class List>
std::optional<Difference> compare_lists(const List& before, const List& after, View::Render render) {
  const auto json = [render](const typename List::value_type& row) {
    std::string text;
    render(text, model::Value(List{row}), codec::JsonStyle::kCompact);
    return text;
  };
  const auto equal = [&](std::size_t a, std::size_t b) {
    return shares_records(before[a], after[b]) ||
           (row_name(before[a]) == row_name(after[b]) && json(before[a]) == json(after[b]));
  };
  std::vector<model::ListEdit> edits;
  const std::vector<std::size_t> inserted =
      align_lists({before.size(), after.size(), [&](std::size_t at) { return row_name(before[at]); },
                   [&](std::size_t at) { return row_name(after[at]); }, equal},
                  edits);
  if (!edits.empty() && inserted.size() == after.size()) return std::nullopt;
  std::vector<typename List::value_type> rows;
  rows.reserve(inserted.size());
  for (const std::size_t at : inserted) rows.push_back(after[at]);
  return Difference{std::move(edits), model::Value(List(std::move(rows)))};
}

}  // namespace

std::optional<Difference> find_small_difference(const model::Value& before, const model::Value& after) {
  const auto* const old_rows = std::get_if<model::CheckServiceNodes>(&before);
  const auto* const new_rows = std::get_if<model::CheckServiceNodes>(&after);
  if (old_rows == nullptr || new_rows == nullptr) return std::nullopt;
  std::optional<model::HealthEdits> change = model::find_edits(*old_rows, *new_rows, new_rows->size() / 2);
  if (!change) return std::nullopt;
  return Difference{std::move(change->edits), model::Value(std::move(change->inserted))};
}

std::optional<Difference> find_difference(const model::Value& before, const model::Value& after,
                                          View::Render render) {
  return std::visit(
      [&]<class List>(const List& rows) -> std::optional<Difference> {
        if constexpr (model::EditableList<List>) {
          if (const List* const earlier = std::get_if<List>(&before))
            return compare_lists(*earlier, rows, render);
        }
        return std::nullopt;
      },
      after);
}

}  // namespace discovery::http::live
