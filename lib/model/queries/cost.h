#pragma once

/// \file
/// Estimates of evaluation time. A query that exceeds the budget is evaluated on a worker thread.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "lib/model/query.h"

namespace discovery::model::queries {

/// The rows that a query visits and the time for each. Times are in nanoseconds, measured and rounded up.
struct Cost {
  static constexpr std::size_t kBudget = 200'000;   ///< the most that may be spent on the event loop
  static constexpr std::size_t kVisit = 50;         ///< skipping or collecting one record
  static constexpr std::size_t kInstance = 400;     ///< an instance with its node
  static constexpr std::size_t kHealth = 1'200;     ///< an instance with its node and checks
  static constexpr std::size_t kFilter = 1'000;     ///< a filter expression on one row
  static constexpr std::size_t kPattern = 200'000;  ///< a regular expression, which may take any time
  static constexpr std::size_t kDistance = 400;     ///< sorting one row by distance
  static constexpr std::size_t kBytesPerNs = 4;     ///< copying speed

  std::size_t rows = 0;
  std::size_t each = kVisit;

  bool exceeds_budget() const { return rows * each > kBudget; }
};

/// The tables that can grow large. A comment names the owner for TableSizes::rows_of().
enum class Table : std::uint8_t {
  kKeys,
  kTombstones,
  kLockedKeys,
  kNodes,
  kServiceNames,
  kInstances,      ///< by node
  kChecks,         ///< by node
  kFailingChecks,  ///< by status
  kCoordinates,    ///< by node
  kSessions,
  kSessionChecks,  ///< by node
  kPreparedQueries,
  kKeyVersions,
};

/// Row counts of one snapshot. Counting may stop once the rows exceed the budget.
class TableSizes {
 public:
  std::size_t rows(Table table) const { return rows_below(table, {}); }
  virtual std::size_t rows_below(Table table, std::string_view prefix) const = 0;
  virtual std::size_t rows_of(Table table, std::string_view owner) const = 0;
  virtual std::size_t instances(std::string_view service, ServiceRole role) const = 0;
  /// The instances that a prepared query would examine.
  virtual std::size_t candidates(const ExecutePreparedQuery& query) const = 0;
  /// The total length of the keys below `prefix`, counted until it reaches `limit`.
  virtual std::size_t key_bytes(std::string_view prefix, std::size_t limit) const = 0;

 protected:
  ~TableSizes() = default;
};

}  // namespace discovery::model::queries
