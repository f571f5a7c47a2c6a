#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include <discovery/instance.h>

#include "lib/foundation/base/recycler.h"
#include "lib/model/list_edit.h"

namespace discovery::model {

/// Turns consecutive versions of a service's health into views that share their unchanged instances. A small
/// change of a long list is applied to the vector of a view that its readers have released, because a copy
/// would touch every instance.
///
/// Threads: one at a time; views may be released on any. Blocks: never.
class InstanceViews {
 public:
  /// Returns nothing for a row that the view omits. It must depend on the row alone.
  using Convert = std::function<std::optional<Instance>(const CheckServiceNode&)>;

  InstanceViews() = default;
  InstanceViews(InstanceViews&&) = default;
  InstanceViews& operator=(InstanceViews&&) = default;

  /// Calls `convert` for the rows that have changed since the previous call.
  std::shared_ptr<const Instances> next(const CheckServiceNodes& rows, const Convert& convert);

 private:
  /// The way from one view to the next.
  struct Step {
    std::vector<ListEdit> edits{};
    Instances inserted{};
  };
  struct View {
    Instances instances;
    std::uint64_t version;
  };

  Step convert_edits(const HealthEdits& change, const Convert& convert);
  Instances convert_all(const CheckServiceNodes& rows, const Convert& convert);
  Instances copy_of_view();
  void publish(Instances instances);

  CheckServiceNodes rows_;
  std::vector<char> shown_;  ///< by row: whether it is in the view
  std::shared_ptr<const Instances> view_ = std::make_shared<const Instances>();
  std::uint64_t version_ = 0;  ///< of `view_`
  std::vector<Step> steps_;    ///< the last one leads to `view_`
  base::Recycler<View> released_;
};

}  // namespace discovery::model
