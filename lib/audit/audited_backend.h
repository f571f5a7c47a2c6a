#pragma once

#include <memory>
#include <string>

#include "lib/audit/entry.h"
#include "lib/model/backend.h"

namespace discovery::audit {

/// Records the commands, the reads of secrets and the refusals of the callers of one origin. It is cheap
/// enough to make for one call, and its operations and watches may outlive it. Threads: as the inner backend.
class AuditedBackend final : public model::Backend {
 public:
  /// What `origin` refers to outlives this object.
  AuditedBackend(model::Backend& inner, const Origin& origin) : inner_(inner), origin_(origin) {}

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

 private:
  std::shared_ptr<Entry> begin_read(const model::Query& query, const Call& call) const;

  model::Backend& inner_;
  const Origin origin_;
};

/// Backend::watch(). Unless `entry` is null, it records the first answer of a watch of secrets, or the first
/// refusal.
std::unique_ptr<model::WatchHandle> recorded_watch(std::shared_ptr<Entry> entry, model::Backend& backend,
                                                   model::Query query, model::Read read, model::Sink& sink);

}  // namespace discovery::audit
