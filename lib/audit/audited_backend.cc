#include "lib/audit/audited_backend.h"

#include <utility>

namespace discovery::audit {
namespace {

/// Records the first answer of a watch of secrets, and the first refusal of any watch.
class AuditedWatch final : public model::WatchHandle, public model::Sink {
 public:
  AuditedWatch(std::shared_ptr<Entry> entry, model::Sink& sink) : entry_(std::move(entry)), sink_(sink) {}

  void hold(std::unique_ptr<model::WatchHandle> handle) { handle_ = std::move(handle); }
  void on_answer(const model::Answer& answer) override {
    if (!entry_->activity().operation.empty()) entry_->finish(Status());
    sink_.on_answer(answer);
  }
  void on_error(const Status& status) override {
    if (acl::is_denial(status)) entry_->finish(status);
    sink_.on_error(status);
  }

 private:
  const std::shared_ptr<Entry> entry_;
  model::Sink& sink_;
  std::unique_ptr<model::WatchHandle> handle_;
};

}  // namespace

std::shared_ptr<Entry> AuditedBackend::begin_read(const model::Query& query, const Call& call) const {
  return begin(origin_, call, model::secret_read_of(query).value_or(model::Activity()));
}

Async<model::Outcome> AuditedBackend::apply(model::Command command, Call call) {
  if (origin_.log == nullptr) return inner_.apply(std::move(command), std::move(call));
  std::shared_ptr<Entry> entry = begin(origin_, call, model::activity_of(command));
  return recorded(std::move(entry), inner_.apply(std::move(command), std::move(call)));
}

Async<model::Answer> AuditedBackend::query(model::Query query, model::Read read) {
  if (origin_.log == nullptr) return inner_.query(std::move(query), std::move(read));
  std::shared_ptr<Entry> entry = begin_read(query, read.call);
  return recorded(std::move(entry), inner_.query(std::move(query), std::move(read)));
}

Async<model::SessionPtr> AuditedBackend::renew_session(std::string id, Call call) {
  if (origin_.log == nullptr) return inner_.renew_session(std::move(id), std::move(call));
  std::shared_ptr<Entry> entry =
      begin(origin_, call, {.operation = "session.renew", .target = id, .routine = true});
  return recorded(std::move(entry), inner_.renew_session(std::move(id), std::move(call)));
}

std::unique_ptr<model::WatchHandle> AuditedBackend::watch(model::Query query, model::Read read,
                                                          model::Sink& sink) {
  std::shared_ptr<Entry> entry = origin_.log != nullptr ? begin_read(query, read.call) : nullptr;
  return recorded_watch(std::move(entry), inner_, std::move(query), std::move(read), sink);
}

std::unique_ptr<model::WatchHandle> recorded_watch(std::shared_ptr<Entry> entry, model::Backend& backend,
                                                   model::Query query, model::Read read, model::Sink& sink) {
  if (!entry) return backend.watch(std::move(query), std::move(read), sink);
  auto watch = std::make_unique<AuditedWatch>(std::move(entry), sink);
  watch->hold(backend.watch(std::move(query), std::move(read), *watch));
  return watch;
}

}  // namespace discovery::audit
