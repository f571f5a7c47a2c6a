#pragma once

/// \file
/// The difference between two versions of a list. Pure.

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/model/query.h"

namespace discovery::model {

/// One step from a list to its successor. Edits are ordered by `at` and do not overlap.
struct ListEdit {
  std::size_t at = 0;        ///< a position in the earlier list
  std::size_t removed = 0;   ///< the number of rows that are removed there
  std::size_t inserted = 0;  ///< the number of rows that take their place

  bool operator==(const ListEdit&) const = default;
};

/// Orders the rows of a health list. It equals the instance's key in the state's table of services.
std::string instance_key(const CheckServiceNode& row);

/// The results whose changes a watch stream sends as edits.
template <class T>
concept EditableList = OneOf<T, KvEntries, Names, Nodes, Checks, ServiceNodes, CheckServiceNodes, Sessions>;

/// Appends the rows of `source` from `first` to before `last`.
template <class Row>
void append_rows(std::vector<Row>& list, const std::vector<Row>& source, std::size_t first,
                 std::size_t last) {
  list.insert(list.end(), source.data() + first, source.data() + last);
}
template <class Row>
void append_rows(SharedList<Row>& list, const SharedList<Row>& source, std::size_t first, std::size_t last) {
  list.append(source, first, last);
}

/// The list that `edits` make of `before`. Empty if they do not fit the lists.
template <class List>
std::optional<List> edit_list(const List& before, const std::vector<ListEdit>& edits, const List& inserted) {
  List after;
  if constexpr (requires { after.reserve(0); }) after.reserve(before.size() + inserted.size());
  std::size_t from = 0;
  std::size_t taken = 0;
  for (const ListEdit& edit : edits) {
    if (edit.at < from || edit.at > before.size() || edit.removed > before.size() - edit.at ||
        edit.inserted > inserted.size() - taken)
      return std::nullopt;
    append_rows(after, before, from, edit.at);
    append_rows(after, inserted, taken, taken + edit.inserted);
    from = edit.at + edit.removed;
    taken += edit.inserted;
  }
  if (taken != inserted.size()) return std::nullopt;
  append_rows(after, before, from, before.size());
  return after;
}

/// Records are shared and never change, so a changed record has another address.
inline bool same_records(const CheckServiceNode& a, const CheckServiceNode& b) {
  return a.node == b.node && a.service == b.service && a.checks == b.checks &&
         a.is_protected == b.is_protected;
}

struct HealthEdits {
  std::vector<ListEdit> edits{};
  CheckServiceNodes inserted{};  ///< the rows that the edits insert, in order
};

/// The most instances that find_edits() reports as added, changed or removed.
inline constexpr std::size_t kMaxEditedRows = 128;

/// Compares two lists by same_records(), quickly enough for an event loop. The edits are minimal if both are
/// sorted by node and ID. Empty if more than `limit` instances differ, or if the lists are very long and
/// share few chunks.
std::optional<HealthEdits> find_edits(const CheckServiceNodes& before, const CheckServiceNodes& after,
                                      std::size_t limit = kMaxEditedRows);

}  // namespace discovery::model
