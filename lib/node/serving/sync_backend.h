#pragma once

#include <memory>
#include <string>
#include <utility>

#include "lib/model/backend.h"
#include "lib/model/call_origin.h"

namespace discovery::node {

/// Marks the reads and writes by which an agent synchronizes its registrations. `inner` outlives it.
class SyncBackend final : public model::Backend {
 public:
  explicit SyncBackend(model::Backend& inner) : inner_(inner) {}

  Async<model::Outcome> apply(model::Command command, Call call) override {
    mark(call);
    return inner_.apply(std::move(command), std::move(call));
  }
  Async<model::Answer> query(model::Query query, model::Read read) override {
    mark(read.call);
    return inner_.query(std::move(query), std::move(read));
  }
  Async<model::SessionPtr> renew_session(std::string id, Call call) override {
    return inner_.renew_session(std::move(id), std::move(call));
  }
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read,
                                            model::Sink& sink) override {
    return inner_.watch(std::move(query), std::move(read), sink);
  }

 private:
  static void mark(Call& call) {
    if (!call.stop.stop_possible()) call.stop = model::origin_mark(model::CallOrigin::kSync);
  }

  model::Backend& inner_;
};

}  // namespace discovery::node
