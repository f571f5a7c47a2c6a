// The stack of an agent whose URL selects a driver.

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/api/mode_stack.h"
#include "lib/sdk/api/option_checks.h"
#include "lib/sdk/backends/driver_stack/absent_agent.h"
#include "lib/sdk/backends/driver_stack/driver_backend.h"

namespace discovery::backends {
namespace {

Result<std::unique_ptr<Driver>> make_driver(const Host& host, const BackendUrl& url) {
  if (url.scheme == "etcd") return make_etcd_driver(host, url);
  if (!url.user.empty()) return invalid_argument("only etcd takes a user in the URL");
  if (url.scheme == "kubernetes") return make_kubernetes_driver(host, url);
  return url.scheme == "dns" ? make_dns_driver(host, url) : make_file_driver(host, url);
}

class DriverStack final : public api::ModeStack, public api::DirectBackend {
 public:
  DriverStack(env::Env& env, AgentOptions options)
      : env_(env),
        options_(std::move(options)),
        metrics_(env.clock(), {}),
        host_{env, options_, [this] { return begin_request(); },
              [this](const Status& record) { report(record); },
              [this](const Status& result) { connection_->note(result); }} {}
  ~DriverStack() override { lifetime_.end(); }
  DriverStack(const DriverStack&) = delete;
  DriverStack& operator=(const DriverStack&) = delete;

  Status start() override {
    const Result<BackendUrl> url = parse_backend_urls(options_.remote_urls);
    if (!url.ok()) return in_context("AgentOptions::remote_urls", url.status());
    // Without the parameters, of which a mistyped one may hold a password.
    const std::string location(base::split(url->redacted(), '?').front());
    connection_ = base::StateTracker::connection(options_.observer, location);
    Result<std::unique_ptr<Driver>> driver = make_driver(host_, *url);
    if (!driver.ok()) return in_context(location, driver.status());
    driver_ = *std::move(driver);
    if (!driver_->uses_token() && !(options_.token.empty() && options_.token_file.empty()))
      warn_unused("token");
    if (!driver_->uses_tls() && api::names_certificates(options_.tls)) warn_unused("tls");

    const remote::Limits limits;
    if (!options_.data_dir.empty()) {
      if (Status status = base::prepare_digests(); !status.ok())
        return in_context("AgentOptions::data_dir", status);
      files_ = std::make_unique<remote::AnswerFiles>(env_, options_.data_dir, limits);
    }
    const std::string node = options_.node.empty() ? driver_->name() : options_.node;
    context_.emplace(FeedContext{env_, *driver_, files_.get(), limits.max_cached_bytes});
    backend_.emplace(*driver_, *context_, url->redacted() + driver_->location(), node);
    agent_.emplace(*driver_, env_.log(), node);
    bad_records_ = metrics_.declare(metrics::Kind::kCounter, "remote.bad_records");
    metrics_.on_collect([this] {
      metrics_.set(metrics_.series(metrics::Kind::kGauge, "remote.watches"),
                   static_cast<double>(backend_->watches()));
    });
    return {};
  }

  /// Waits for requests under way, such as a deregistration.
  void shutdown(Duration grace, UniqueFunction<void()> done) override { when_idle(grace, std::move(done)); }
  void flush(UniqueFunction<void()> done) override { when_idle(kMaxFlushTime, std::move(done)); }

  node::Parts parts() override {
    return {.env = &env_,
            .backend = &*backend_,
            .local = &*agent_,
            .events = &*agent_,
            .metrics = &metrics_,
            .in_process = false,
            .ends_with_process = false};
  }
  std::string http_address() const override { return {}; }
  std::string dns_address() const override { return {}; }

  const AgentOptions& options() const override { return options_; }
  Status set_credentials(AgentOptions options) override {
    const bool sets_token = options.token != options_.token || options.token_file != options_.token_file;
    if (sets_token && !driver_->uses_token()) return unsupported("a token with this URL");
    if (!sets_token && !driver_->uses_tls() &&
        (options.token_file.empty() || api::names_certificates(options.tls)))
      return unsupported("TLS options with this URL");
    Status status = driver_->load_credentials(options);
    if (status.ok()) options_ = std::move(options);
    return status;
  }
  Status reload() override { return driver_->load_credentials(options_); }
  Status readiness() override { return {}; }
  void leave(UniqueFunction<void()> done) override { flush(std::move(done)); }
  void request(http1::ClientRequest, const Call&, Responded done) override {
    done(unsupported("Consul's HTTP API or snapshots"));
  }
  std::string default_token() const override { return {}; }
  std::unique_ptr<api::Views> make_views() override { return nullptr; }

  void register_services(std::vector<model::ServiceSpec> specs, const Call& call, Done done) override {
    if (driver_->registrar() == nullptr) return done(unsupported("registering services"));
    if (Status status = backend_->check(call); !status.ok()) return done(std::move(status));
    driver_->registrar()->add(std::move(specs), call, std::move(done));
  }
  // These follow a successful registration.
  void deregister_service(const std::string& id, const Call&, Done done) override {
    driver_->registrar()->remove(id, std::move(done));
  }
  void set_maintenance(const std::string& id, bool enable, const std::string&, const Call&,
                       Done done) override {
    driver_->registrar()->set_maintenance(id, enable, std::move(done));
  }
  void release_service(const std::string& id) override { driver_->registrar()->keep(id); }

  Status unsupported(std::string_view feature) const override { return driver_->unsupported(feature); }
  void find_instances(const std::string& service, const Lookup& lookup,
                      Callback<View<Instances>> done) override {
    backend_->find_instances(service, lookup, std::move(done));
  }
  std::unique_ptr<model::WatchHandle> watch_instances(const std::string& service, const Lookup& lookup,
                                                      api::ViewCallback<Instances> callback) override {
    return backend_->watch_instances(service, lookup, std::move(callback));
  }
  std::unique_ptr<model::WatchHandle> watch_leader(
      const std::string& key, const Read& read, api::ViewCallback<std::optional<Leader>> callback) override {
    return backend_->watch_leader(key, read, std::move(callback));
  }
  Result<std::unique_ptr<api::Claim>> claim(api::ClaimSpec spec, api::ClaimObserver& observer) override {
    return driver_->claim(std::move(spec), observer);
  }

 private:
  /// By then, each request that began earlier with the default timeout has ended.
  static constexpr Duration kMaxFlushTime = std::chrono::seconds(20);

  struct IdleWaiter {
    UniqueFunction<void()> done;
    std::unique_ptr<env::Timer> limit;
  };

  std::shared_ptr<void> begin_request() {
    ++requests_;
    return {nullptr, lifetime_.guard([this](void*) {
              --requests_;
              check_idle();
            })};
  }

  void when_idle(Duration limit, UniqueFunction<void()> done) {
    const auto waiter = waiters_.insert(waiters_.end(), IdleWaiter{std::move(done), env_.make_timer()});
    waiter->limit->start(limit, [this, waiter] { wake(waiter); });
    check_idle();
  }

  /// Decides from the loop, because the end of one request may start the next.
  void check_idle() {
    if (requests_ > 0 || waiters_.empty()) return;
    env_.post(lifetime_.guard([this] {
      if (requests_ == 0 && !waiters_.empty()) wake(waiters_.begin());
    }));
  }

  /// May destroy this.
  void wake(std::list<IdleWaiter>::iterator waiter) {
    UniqueFunction<void()> done = std::move(waiter->done);
    waiters_.erase(waiter);
    check_idle();
    done();
  }

  void report(const Status& record) {
    metrics_.add(bad_records_);
    env_.log().write(Level::kWarn, driver_->name(), record.message());
  }

  void warn_unused(const std::string& option) {
    env_.log().write(Level::kWarn, "api",
                     "AgentOptions::" + option + " has no effect with this " + driver_->name() + " URL");
  }

  env::Env& env_;
  AgentOptions options_;
  metrics::Registry metrics_;
  metrics::Series* bad_records_ = nullptr;
  base::Lifetime lifetime_;
  std::size_t requests_ = 0;
  std::list<IdleWaiter> waiters_;
  std::optional<base::StateTracker> connection_;
  const Host host_;
  std::unique_ptr<Driver> driver_;
  std::unique_ptr<remote::AnswerFiles> files_;
  std::optional<FeedContext> context_;
  std::optional<DriverBackend> backend_;
  std::optional<AbsentAgent> agent_;
};

}  // namespace
}  // namespace discovery::backends

namespace discovery::api {

Result<std::unique_ptr<node::Stack>> make_direct_stack(env::Env& env, const AgentOptions& options) {
  return std::unique_ptr<node::Stack>(std::make_unique<backends::DriverStack>(env, options));
}

}  // namespace discovery::api
