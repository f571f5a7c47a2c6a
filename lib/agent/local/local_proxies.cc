#include "lib/agent/local/local_proxies.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "lib/agent/local/local_agent.h"
#include "lib/agent/proxycfg/reader.h"
#include "lib/agent/proxycfg/shared_watches.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/model/config/central_config.h"

namespace discovery::agent {

namespace {

void add_distinct(std::vector<std::string>& all, const std::vector<std::string>& more) {
  all.insert(all.end(), more.begin(), more.end());
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
}

}  // namespace

/// One subscription. It may come before its proxy is registered, and outlive it.
class LocalProxies::Stream final : public Subscription {
 public:
  Stream(LocalProxies& owner, std::string proxy_id, Subscriber& subscriber)
      : owner_(owner), subscriber_(subscriber), entry_(owner.streams_.emplace(std::move(proxy_id), this)) {}
  ~Stream() override { owner_.streams_.erase(entry_); }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void report(proxycfg::Outcome outcome) override { outcome_ = std::move(outcome); }
  const proxycfg::Outcome& outcome() const { return outcome_; }
  void wake() {
    if (!std::exchange(scheduled_, true)) owner_.env_.post(lifetime_.guard([this] { deliver(); }));
  }

 private:
  void deliver();

  LocalProxies& owner_;
  Subscriber& subscriber_;
  const std::multimap<std::string, Stream*>::iterator entry_;
  std::string announced_;
  proxycfg::SnapshotPtr delivered_;
  proxycfg::Outcome outcome_;
  bool scheduled_ = false;
  base::Lifetime lifetime_;
};

/// One registered proxy or gateway.
class LocalProxies::Proxy final : private proxycfg::Observer {
 public:
  Proxy(LocalProxies& owner, std::string id)
      : owner_(owner), id_(std::move(id)), central_(owner.manager_.shared_watches(), [this] { refresh(); }) {}
  ~Proxy() override {
    set_exposed_service({});
    release_waiters();
  }
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;

  void set_registration(model::ServiceSpec& spec) {
    if (registered_ && service() != proxycfg::represented_service(spec.service)) {
      watch_.reset();  // its snapshot has another service's key
      snapshot_.reset();
    }
    registered_ = std::make_shared<const model::ServiceInstance>(spec.service);
    token_ = spec.token;
    origin_ = spec.origin;
    spec.service.proxy = merge()->proxy;
    invalidate();
    wake_streams();
  }

  void invalidate() { central_.invalidate(); }
  std::string_view service() const { return proxycfg::represented_service(*registered_); }
  const proxycfg::SnapshotPtr& snapshot() const { return snapshot_; }
  const Status& read_error() const {
    return central_task_.status().ok() ? watch_task_.status() : central_task_.status();
  }

  void when_merged(UniqueFunction<void()> done) {
    if (merged_ || !central_task_.status().ok()) return done();
    waiters_.push_back(std::move(done));
    if (timeout_) return;
    timeout_ = owner_.env_.make_timer();
    timeout_->start(kMergeTimeout, [this] { release_waiters(); });
  }

 private:
  const std::string& token() const {
    const AclTokensConfig& tokens = owner_.config_.acl.tokens;
    if (!token_.empty()) return token_;
    const bool from_file =
        origin_ == model::Origin::kConfig && !tokens.config_file_service_registration.empty();
    return from_file ? tokens.config_file_service_registration : program_token(tokens);
  }

  /// The registration with the entries that are known. Sets `merged_` if that is all of them.
  model::ServicePtr merge() {
    model::ServicePtr result = registered_;
    merged_ = true;
    if (!owner_.manager_.settings().central_config) return result;
    central_.run(token(), [&](proxycfg::Inputs& inputs) {
      using Need = proxycfg::Reader::Need;
      proxycfg::Reader reader(inputs);
      bool differs = registered_->proxy && !registered_->proxy->mesh_gateway.mode.empty();
      const auto merged =
          model::merge_central_config(*registered_, [&](std::string_view kind, std::string_view name) {
            const bool own = kind == model::kProxyDefaults || name == service();
            model::ConfigEntryPtr entry = reader.entry(kind, name, own ? Need::kRequired : Need::kOptional);
            differs = differs || entry;
            return entry;
          });
      if (differs) result = merged;
      record(central_task_, reader.status());
      denial_ = reader.denial().message();
      return merged_ = reader.complete();
    });
    return result;
  }

  void refresh() {
    const model::ServicePtr merged = merge();
    if (merged_) owner_.agent_.set_proxy(id_, merged->proxy);
    if (merged_ || !denial_.empty()) {
      proxycfg::Registration registration{
          .service = merged_ ? with_exposed_checks(merged) : merged, .token = token(), .denial = denial_};
      if (watch_) {
        watch_->update(std::move(registration));
      } else if (owner_.streams_.contains(id_)) {
        watch_ = owner_.manager_.watch(std::move(registration), *this);
      }
    }
    if (merged_ || !central_task_.status().ok()) release_waiters();
  }

  model::ServicePtr with_exposed_checks(const model::ServicePtr& merged) {
    const bool exposes = merged->proxy && merged->proxy->expose.checks;
    set_exposed_service(exposes ? merged->proxy->destination_service_id : std::string());
    if (!exposing_) return merged;
    auto proxy = std::make_shared<model::ConnectProxy>(*merged->proxy);
    record(expose_task_, owner_.exposed_.expose(owner_.agent_.check_ids(proxy->destination_service_id),
                                                merged->address.empty() ? "127.0.0.1" : merged->address.str(),
                                                proxy->expose.paths));
    auto exposed = std::make_shared<model::ServiceInstance>(*merged);
    exposed->proxy = std::move(proxy);
    return exposed;
  }

  void set_exposed_service(const std::string& service_id) {
    if (exposing_ && (*exposing_)->first == service_id) return;
    if (exposing_) {
      // Later, because the agent may be inside a change.
      owner_.env_.post(owner_.lifetime_.guard([&owner = owner_, former = (*exposing_)->first] {
        if (!owner.exposing_.contains(former)) owner.exposed_.restore(owner.agent_.check_ids(former));
        owner.on_checks_changed(former);
      }));
      owner_.exposing_.erase(*exposing_);
      exposing_.reset();
    }
    if (!service_id.empty()) exposing_ = owner_.exposing_.emplace(service_id, this);
  }

  void release_waiters() {
    timeout_.reset();
    for (auto& waiter : std::exchange(waiters_, {})) owner_.env_.post(std::move(waiter));
  }

  /// Logs a failure once.
  void record(env::BackgroundTask& task, const Status& now) const {
    if (task.report(now)) {
      env::log_event(owner_.env_.log(), Level::kWarn, "agent.proxycfg", "Proxy configuration is incomplete",
                     {{"service_id", id_}, {"error", now.message()}});
    }
  }

  void wake_streams() {
    for (auto [at, end] = owner_.streams_.equal_range(id_); at != end; ++at) at->second->wake();
  }
  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override {
    snapshot_ = snapshot;
    wake_streams();
  }
  void on_status(const Status& status) override { record(watch_task_, status); }

  LocalProxies& owner_;
  const std::string id_;
  env::BackgroundTask central_task_{owner_.env_, "proxy", id_};
  env::BackgroundTask watch_task_{owner_.env_, "proxy", id_};
  env::BackgroundTask expose_task_{owner_.env_, "proxy", id_};
  model::ServicePtr registered_;
  std::string token_;
  model::Origin origin_ = model::Origin::kApi;
  proxycfg::Computation central_;
  bool merged_ = false;
  std::string denial_;
  std::vector<UniqueFunction<void()>> waiters_;
  std::unique_ptr<env::Timer> timeout_;
  std::optional<std::multimap<std::string, Proxy*>::iterator> exposing_;
  std::unique_ptr<proxycfg::ProxyWatch> watch_;
  proxycfg::SnapshotPtr snapshot_;
};

void LocalProxies::Stream::deliver() {
  scheduled_ = false;
  const Proxy* const proxy = owner_.find(entry_->first);
  if (proxy == nullptr) return;
  if (proxy->service() != announced_) {
    announced_ = proxy->service();
    wake();
    subscriber_.on_registered(std::string(announced_));
  } else if (const proxycfg::SnapshotPtr snapshot = proxy->snapshot(); snapshot && snapshot != delivered_) {
    delivered_ = snapshot;
    subscriber_.on_snapshot(snapshot);
  }
}

LocalProxies::LocalProxies(env::Env& env, NodeAgent& agent, proxycfg::Manager& manager, const Config& config)
    : env_(env),
      agent_(agent),
      manager_(manager),
      config_(config),
      exposed_(config.ports.expose_min_port, config.ports.expose_max_port,
               std::bind_front(&NodeAgent::reroute_check, &agent)) {
  agent_.set_proxies(this);
}

LocalProxies::~LocalProxies() {
  agent_.set_proxies(nullptr);
  lifetime_.end();
  proxies_.clear();
}

LocalProxies::Proxy* LocalProxies::find(const std::string& id) const {
  const auto found = proxies_.find(id);
  return found == proxies_.end() ? nullptr : found->second.get();
}

std::unique_ptr<proxycfg::Directory::Subscription> LocalProxies::subscribe(std::string proxy_id,
                                                                           Subscriber& subscriber) {
  if (Proxy* const proxy = find(proxy_id)) proxy->invalidate();
  auto stream = std::make_unique<Stream>(*this, std::move(proxy_id), subscriber);
  stream->wake();
  return stream;
}

model::ProxyStatus LocalProxies::status(const std::string& proxy_id) const {
  model::ProxyStatus status;
  for (auto [at, end] = streams_.equal_range(proxy_id); at != end; ++at) {
    ++status.streams;
    add_distinct(status.problems, at->second->outcome().problems);
    add_distinct(status.warnings, at->second->outcome().warnings);
  }
  if (!status.problems.empty()) status.rejection = status.problems.front();
  const Proxy* const proxy = find(proxy_id);
  if (proxy == nullptr) return status;
  status.read_error = proxy->read_error().message();
  status.configured = proxy->snapshot() && proxy->snapshot()->config->denial.empty();
  if (!status.configured) return status;
  for (const auto& [service, identity] : proxy->snapshot()->config->identities) {
    if (status.certificate_expiry.empty() || identity.leaf->valid_before < status.certificate_expiry)
      status.certificate_expiry = identity.leaf->valid_before;
  }
  return status;
}

void LocalProxies::on_tokens_changed() {
  for (const auto& [id, proxy] : proxies_) proxy->invalidate();
}

void LocalProxies::on_registering(model::ServiceSpec& spec) {
  const std::string id = spec.service.id.str();
  if (!model::takes_central_config(spec.service)) return on_service_removed(id);
  std::unique_ptr<Proxy>& proxy = proxies_[id];
  if (!proxy) proxy = std::make_unique<Proxy>(*this, id);
  proxy->set_registration(spec);
}

void LocalProxies::on_service_removed(const std::string& id) { proxies_.erase(id); }

void LocalProxies::on_check_added(const model::CheckSpec& spec) {
  exposed_.add(spec);
  on_checks_changed(spec.service_id);
}

void LocalProxies::on_check_removed(const std::string& id, const std::string& service_id) {
  exposed_.remove(id);
  on_checks_changed(service_id);
}

void LocalProxies::on_checks_changed(const std::string& service_id) {
  for (auto [at, end] = exposing_.equal_range(service_id); at != end; ++at) at->second->invalidate();
}

void LocalProxies::when_merged(const std::string& proxy_id, UniqueFunction<void()> done) {
  Proxy* const proxy = find(proxy_id);
  proxy != nullptr ? proxy->when_merged(std::move(done)) : done();
}

}  // namespace discovery::agent
