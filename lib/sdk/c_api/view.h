#pragma once

// Views and watches in the form that C reads.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <discovery/c.h>
#include <discovery/instance.h>
#include <discovery/kv_store.h>
#include <discovery/watch.h>

#include "lib/sdk/c_api/call.h"

namespace discovery::c_api {

/// A discovery_instance with the arrays that it points to. The Instance must outlive it. Moving it keeps
/// those pointers valid.
class InstanceRecord {
 public:
  explicit InstanceRecord(const Instance& instance);
  InstanceRecord(InstanceRecord&&) noexcept = default;

  const discovery_instance* get() const noexcept { return &record_; }

 private:
  std::vector<std::string> meta_;
  std::vector<const char*> pointers_;  ///< the tags, null, the metadata, null
  discovery_instance record_{};
};

}  // namespace discovery::c_api

// NOLINTBEGIN(readability-identifier-naming): C types
struct discovery_view {
  discovery::Meta meta;
  std::shared_ptr<const void> owner;  ///< of the strings that the records point to
  std::vector<discovery::c_api::InstanceRecord> instances{};
  std::vector<discovery_entry> entries{};
};

struct discovery_watch {
  virtual ~discovery_watch() = default;
  /// Blocks, and throws a failure.
  virtual discovery_view next(const discovery::Call& call) = 0;
  virtual void on_change(discovery_watch_fn callback, void* user) = 0;
};
// NOLINTEND(readability-identifier-naming)

namespace discovery::c_api {

discovery_view to_view(const View<Instances>& view);
discovery_view to_view(const View<KvPairs>& view);
discovery_view to_view(const View<std::optional<KvPair>>& view);
discovery_view to_view(const View<std::vector<std::string>>& keys);

/// Calls the host's callback with the result of `make`, or with the failure that it throws.
void deliver(discovery_watch_fn callback, void* user, const std::function<discovery_view()>& make);

/// A watch whose views `convert` turns into those of C.
template <class T>
class TypedWatch final : public discovery_watch {
 public:
  using Convert = std::function<discovery_view(const View<T>&)>;

  explicit TypedWatch(Watch<T> watch, Convert convert)
      : watch_(std::move(watch)), convert_(std::move(convert)) {}

  discovery_view next(const Call& call) override { return convert_(await_read(watch_.next(), call).view); }

  void on_change(discovery_watch_fn callback, void* user) override {
    watch_.on_change([callback, user, convert = convert_](const Result<Update<T>>& update) {
      deliver(callback, user, [&] { return convert(value_of(update).view); });
    });
  }

 private:
  Watch<T> watch_;
  const Convert convert_;
};

/// A new handle for `watch`.
template <class T>
discovery_watch* new_watch(Watch<T> watch) {
  return new TypedWatch<T>(std::move(watch), [](const View<T>& view) { return to_view(view); });
}

}  // namespace discovery::c_api
