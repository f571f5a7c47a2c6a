#pragma once

#include <memory>

#include "lib/model/backend.h"

namespace discovery::api {

/// Watches and lookups that report when they are stale, for a backend that does not. Threads: the loop's.
class Views {
 public:
  virtual ~Views() = default;

  /// As Backend::watch(). A stale view is delivered before the error that explains it. The sink must not
  /// destroy a watch from within a call.
  virtual std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read,
                                                    model::Sink& sink) = 0;
  /// As Backend::query(). `done` may be destroyed uncalled with this object.
  virtual void query(model::Query query, model::Read read, Async<model::Answer>::Callback done) = 0;
};

}  // namespace discovery::api
