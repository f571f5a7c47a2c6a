// Services that belong to the host process.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/agent/local/local_agent.h"

namespace discovery::agent {

/// One definition of a service. While it is pending, it links to the one that a failure puts back.
struct NodeAgent::Owned {
  enum class State : std::uint8_t { kPending, kConfirmed, kWithdrawn };

  model::ServiceSpec spec;
  State state = State::kPending;
  bool released = false;
  bool reverted = false;  ///< a failed disk write has already put the stored definition back
  std::optional<std::string> maintenance{};  ///< the reason, if the owner has enabled it
  OwnedPtr replaced{};
};

void NodeAgent::register_owned(std::vector<model::ServiceSpec> specs, const Call& call,
                               Async<Unit>::Callback done) {
  if (Status status = refuse_if_full(); !status.ok()) return done(std::move(status));
  for (model::ServiceSpec& spec : specs) {
    if (const auto checked = check_and_complete(spec); !checked.ok()) return done(checked.status());
  }
  std::vector<OwnedPtr> added;
  std::vector<SyncUnit*> units;
  std::vector<std::string> ids;
  for (model::ServiceSpec& spec : specs) {
    const std::string& id = ids.emplace_back(spec.service.id.str());
    auto owned = std::make_shared<Owned>(Owned{.spec = spec, .replaced = owned_[id]});
    const auto unit = register_and_keep(std::move(spec), true);
    if (!unit.ok()) return done(unit.status());  // a complete definition does not fail
    units.push_back(*unit);
    owned_[id] = owned;
    added.push_back(std::move(owned));
  }
  if (units.size() > 1) sync_.push_together(units);
  after_change(units.size() == 1 ? units.front() : nullptr);
  auto conclude = [this, life = lifetime_.token(), added = std::move(added),
                   done = std::move(done)](const Result<Unit>& result) mutable {
    if (life.expired()) return done(result);
    for (const OwnedPtr& owned : added) {
      owned->state = result.ok() ? Owned::State::kConfirmed : Owned::State::kWithdrawn;
      result.ok() ? owned->replaced.reset() : roll_back(*owned);
    }
    if (!result.ok()) {  // only now, or the rest of a batch would be pushed
      for (const OwnedPtr& owned : added) sync_.retry(owned->spec.service.id.str());
      after_change(nullptr);
    }
    done(result);
  };
  keep_and_confirm(std::move(ids), AntiEntropy::Scope::kService, call, std::move(conclude));
}

void NodeAgent::roll_back(Owned& failed) {
  const std::string id = failed.spec.service.id.str();
  const auto current = owned_.find(id);
  if (current == owned_.end() || current->second.get() != &failed) return;
  OwnedPtr former = failed.replaced;
  while (former && former->state == Owned::State::kWithdrawn) former = former->replaced;
  if (failed.reverted && (former || !failed.replaced)) {
    former ? void(current->second = former) : void(owned_.erase(current));
    return;
  }
  if (!former) {
    state_.deregister_service(id);
  } else if (register_and_keep(former->spec, !former->released).ok()) {
    owned_[id] = former;
    if (former->maintenance) (void)state_.set_maintenance(id, true, *former->maintenance, now());
  }
  if (store_) store_->commit(nullptr);
}

void NodeAgent::note_reverted(const std::string& id) {
  if (const auto found = owned_.find(id); found != owned_.end()) found->second->reverted = true;
}

NodeAgent::OwnedPtr NodeAgent::confirmed_definition(const std::string& id) const {
  const auto found = owned_.find(id);
  OwnedPtr owned = found == owned_.end() ? nullptr : found->second;
  while (owned && owned->state != Owned::State::kConfirmed) owned = owned->replaced;
  return owned;
}

void NodeAgent::deregister_owned(const std::string& id, Async<Unit>::Callback done) {
  if (const OwnedPtr owned = confirmed_definition(id); owned && owned != owned_.at(id)) {
    owned->state = Owned::State::kWithdrawn;  // the pending replacement is not the caller's to remove
    return done(Unit{});
  }
  if (Status status = refuse_if_full(); !status.ok()) return done(std::move(status));
  after_change(state_.deregister_service(id));
  keep_and_confirm({id}, AntiEntropy::Scope::kService, {}, std::move(done));
}

void NodeAgent::set_owned_maintenance(const std::string& id, bool enable, const std::string& reason,
                                      Async<Unit>::Callback done) {
  if (Status status = refuse_if_full(); !status.ok()) return done(std::move(status));
  const auto unit = state_.set_maintenance(id, enable, reason, now());
  if (!unit.ok()) return done(unit.status());
  if (const OwnedPtr owned = confirmed_definition(id))
    owned->maintenance = enable ? std::optional(reason) : std::nullopt;
  after_change(*unit);
  keep_and_confirm({id}, AntiEntropy::Scope::kWithChecks, {}, std::move(done));
}

void NodeAgent::release_owned(const std::string& id) {
  const OwnedPtr owned = confirmed_definition(id);
  if (!owned) return;
  owned->released = true;
  if (!store_ || owned != owned_.at(id)) return;
  store_->put(StoredService{owned->spec.service, owned->spec.token});
  store_->commit(nullptr);
}

void NodeAgent::keep_and_confirm(std::vector<std::string> ids, AntiEntropy::Scope scope, const Call& call,
                                 Async<Unit>::Callback done) {
  struct Both {
    Async<Unit>::Callback done;
    int pending = 2;
    Status failure{};

    void finish() {
      failure.ok() ? std::exchange(done, nullptr)(Unit{}) : std::exchange(done, nullptr)(failure);
    }
  };
  const auto both = std::make_shared<Both>(Both{std::move(done)});
  confirmations_.await(std::move(ids), scope, call, [both](const Status& confirmed) {
    both->failure = confirmed;
    if (--both->pending == 0 && both->done) both->finish();
  });
  answer_when_kept({}, [both](const Result<Unit>& kept) {
    if (!kept.ok()) both->failure = kept.status();
    if (--both->pending == 0 || !kept.ok()) both->finish();
  });
}

}  // namespace discovery::agent
