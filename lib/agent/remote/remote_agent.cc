#include "lib/agent/remote/remote_agent.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "lib/agent/remote/agent_codec.h"
#include "lib/agent/remote/agent_requests.h"
#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/connections.h"
#include "lib/agent/remote/service_reconciler.h"
#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/deadline.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"

namespace discovery::remote {
namespace {

/// Between attempts to register with an agent that is not there yet.
constexpr Duration kLongestPause = std::chrono::seconds(1);

Request get(Target target) {
  Request request;
  request.message.target = std::move(target).take();
  return request;
}

Request maintenance(std::string path, bool enable, const std::string& reason) {
  Request request = get(
      std::move(Target(std::move(path)).add("enable", enable ? "true" : "false").add_if("reason", reason)));
  request.message.method = "PUT";
  return request;
}

}  // namespace

class RemoteAgent::Impl final : public std::enable_shared_from_this<Impl>, private Link::Observer {
 public:
  using UnitDone = Async<Unit>::Callback;

  explicit Impl(Link& link)
      : link_(link),
        process_(std::to_string(link.env().random().next())),
        remover_(link, process_,
                 {.intent = std::bind_front(&Impl::intent, this),
                  .verify =
                      [this](const std::string& id) {
                        if (services_.contains(id)) services_.at(id).verify();
                      },
                  .is_outdated =
                      [this](const AgentAddress& agent, const std::string& id, const ObservedService& seen) {
                        return services_.at(id).is_outdated(agent, seen);
                      }}),
        delayed_(link.env()),
        self_timer_(link.env().make_timer()) {}
  ~Impl() override { link_.forget(*this); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  env::Env& env() const noexcept { return link_.env(); }
  void on_token_changed() {
    for_each_service(&ServiceReconciler::on_default_token_changed);
    if (self_retry_.is_failing()) learn_self();
  }
  void release_service(const std::string& id) {
    if (services_.contains(id)) services_.at(id).release();
  }
  bool is_removing() const {
    return std::ranges::any_of(services_, [](const auto& each) { return each.second.is_removing(); });
  }
  void for_each_service(void (ServiceReconciler::*action)()) {
    for (auto& [id, service] : services_) (service.*action)();
  }

  void start() {
    link_.observe(*this);
    learn_self();
  }

  /// Registers; with a timeout again and again until the agent can be reached: it may be started after us.
  void register_service(model::ServiceSpec spec, const Call& call, UnitDone done) {
    sign_lease(spec, process_, std::chrono::duration_cast<Duration>(env().clock().wall().time_since_epoch()));
    const Duration until =
        call.timeout > Duration::zero() ? base::deadline_after(now(), call.timeout) : Duration::zero();
    try_to_register(std::make_shared<const model::ServiceSpec>(std::move(spec)), call, until, 0,
                    std::move(done));
  }

  void deregister(bool is_service, const std::string& id, const Call& call, UnitDone done) {
    if (is_service && services_.contains(id)) return services_.at(id).remove(call, std::move(done));
    if (ServiceReconciler* const service = is_service ? nullptr : service_with(id))
      return service->remove_check(id, std::move(done));
    change(deregister_request(is_service, id), call,
           [done = std::move(done)](const Result<Unit>& result) mutable {
             result.status().code() == Code::kNotFound ? done(Unit()) : done(result);
           });
  }

  void set_maintenance(const std::string& id, bool enable, const std::string& reason, const Call& call,
                       UnitDone done) {
    if (!services_.contains(id))
      return change(maintenance_request(id, enable, reason), call, std::move(done));
    services_.at(id).set_maintenance(enable ? std::optional(reason) : std::nullopt, call, std::move(done));
  }

  void update_check(const std::string& id, const std::string& status, const std::string& output,
                    const Call& call, UnitDone done) {
    if (ServiceReconciler* const service = service_with(id))
      return service->report(id, status, output, std::move(done));
    change(report_request(id, status, output), call, std::move(done));
  }

  void change(Request request, const Call& call, UnitDone done) {
    link_.call(std::move(request), call, [done = std::move(done)](const Ending& ending) mutable {
      const Status status = change_result(ending);
      status.ok() ? done(Unit()) : done(status);
    });
  }

  /// Asks, and reads the answer by `read(response)`.
  template <class T, class Read>
  void ask(Request&& request, const Call& call, Read read, typename Async<T>::Callback done) {
    link_.call(std::move(request), call,
               [read = std::move(read), done = std::move(done)](const Ending& ending) mutable {
                 if (!ending.response.ok()) return done(ending.response.status());
                 done(read(*ending.response));
               });
  }

  /// As ask(), of an answer of 200, by `read(body)`.
  template <class T, class Read>
  void ask_body(Request request, const Call& call, Read read, typename Async<T>::Callback done) {
    ask<T>(
        std::move(request), call,
        [read = std::move(read)](const http1::ClientResponse& response) -> Result<T> {
          if (Status failure = agent_failure(response, false); !failure.ok()) return failure;
          return read(response.body);
        },
        std::move(done));
  }

  /// The status of these answers tells the health, too: 200, 429 or 503.
  template <class Read>
  void ask_health(Request request, const Call& call, Read read,
                  Async<std::vector<model::ServiceHealth>>::Callback done) {
    using Healths = std::vector<model::ServiceHealth>;
    ask<Healths>(
        std::move(request), call,
        [read](const http1::ClientResponse& response) -> Result<Healths> {
          if (response.status == 404) return Healths();
          Result<Healths> healths = read(response.body);
          const bool tells = response.status == 200 || response.status == 429 || response.status == 503;
          if (tells && healths.ok()) return healths;
          Status failure = agent_failure(response, false);
          return failure.ok() ? std::move(healths) : Result<Healths>(std::move(failure));
        },
        std::move(done));
  }

  void service(const std::string& id, const std::string& hash, Duration until, const Call& call,
               Async<model::AgentService>::Callback done) {
    Target target("/v1/agent/service/" + base::percent_encode(id));
    const Duration left = std::max(until - link_.env().clock().monotonic(), Duration::zero());
    const bool waits = !hash.empty() && left > Duration::zero();
    if (waits) {
      const auto wait = std::chrono::ceil<std::chrono::milliseconds>(left).count();
      target.add("hash", hash).add("wait", std::to_string(wait) + "ms");
    }
    Request request = get(std::move(target));
    request.waits = waits;
    if (waits && call.timeout == Duration::zero()) request.timeout = patience(left);
    link_.call(
        std::move(request), call,
        [weak = weak_from_this(), id, hash, until, call, done = std::move(done)](Ending ending) mutable {
          const auto self = weak.lock();
          if (ending.interrupted && self) return self->service(id, hash, until, call, std::move(done));
          if (!ending.response.ok()) return done(ending.response.status());
          const http1::ClientResponse& response = *ending.response;
          if (Status failure = agent_failure(response, false); !failure.ok()) return done(std::move(failure));
          done(read_service(response.body, response.header("X-Consul-ContentHash")));
        });
  }

  void fetch_self(const Call& call, Async<model::AgentSelf>::Callback done) {
    ask_body<model::AgentSelf>(
        {.message = {.target = "/v1/agent/self"}, .traffic = Traffic::kProbe}, call, read_self,
        [weak = weak_from_this(), done = std::move(done)](Result<model::AgentSelf> found) mutable {
          const auto self = weak.lock();
          if (self && found.ok()) self->set_self(*found);
          done(std::move(found));
        });
  }

  model::AgentSelf self() const {
    const std::lock_guard lock(mutex_);
    self_wanted_ = true;
    return self_;
  }

 private:
  Duration now() const { return link_.env().clock().monotonic(); }

  CopyRemover::Intent intent(const std::string& id) const {
    const auto found = services_.find(id);
    return found == services_.end() ? CopyRemover::Intent::kGone : found->second.intent();
  }

  ServiceReconciler& reconciler(const std::string& id) {
    return services_
        .try_emplace(id, link_, remover_, id, process_,
                     [this, id] {
                       for (auto [at, end] = checks_of_.equal_range(id); at != end;
                            at = checks_of_.erase(at)) {
                         if (service_with(at->second) == nullptr) service_of_.erase(at->second);
                       }
                       services_.erase(services_.find(id));
                     })
        .first->second;
  }

  /// The one that has this TTL check, or null.
  ServiceReconciler* service_with(const std::string& check) {
    const auto id = service_of_.find(check);
    const auto found = id == service_of_.end() ? services_.end() : services_.find(id->second);
    const DesiredService* const desired = found == services_.end() ? nullptr : found->second.desired();
    return desired != nullptr && desired->has_ttl_check(check) ? &found->second : nullptr;
  }

  void index_checks(const std::string& id) {
    const DesiredService* const desired = services_.at(id).desired();
    if (desired == nullptr) return;
    for (const model::CheckSpec& check : desired->spec().checks) {
      if (std::exchange(service_of_[check.id], id) != id) checks_of_.emplace(id, check.id);
    }
  }

  void try_to_register(const std::shared_ptr<const model::ServiceSpec>& spec, Call call, Duration until,
                       std::uint32_t failures, UnitDone done) {
    if (until > Duration::zero()) call.timeout = std::max(until - now(), Duration(1));
    auto on_result = [this, weak = weak_from_this(), spec, call, until, failures,
                      done = std::move(done)](const Result<Unit>& result) mutable {
      if (weak.expired()) return done(result);
      if (result.ok()) index_checks(id_of(*spec));
      if (result.status().code() != Code::kUnavailable &&
          base::reason_of(result.status()) != base::Reason::kResponseLost)
        return done(result);
      const Duration pause = std::min(link_.retry_delay(failures), kLongestPause);
      if (now() + pause >= until) return done(result);
      delayed_.run_after(pause, [this, spec, call, until, failures, done = std::move(done)]() mutable {
        try_to_register(spec, call, until, failures + 1, std::move(done));
      });
    };
    reconciler(id_of(*spec)).add(*spec, call, std::move(on_result));
  }

  void on_up() override {
    if (std::exchange(was_down_, false) || !self_retry_.is_failing()) learn_self();
  }
  void on_down(const Status&) override { was_down_ = true; }

  void learn_self() {
    self_timer_->cancel();
    fetch_self({}, [this, weak = weak_from_this()](const Result<model::AgentSelf>& found) {
      if (weak.expired()) return;
      if (found.ok()) return void(self_retry_.note_success());
      if (!self_retry_.is_failing()) link_.detect_agentless();
      const bool lacks_permission =
          found.status().code() == Code::kPermissionDenied;  // agent:read is optional
      if (self_retry_.note_failure(found.status()) && !base::is_outage(found.status())) {
        env().log().write(lacks_permission ? Level::kDebug : Level::kWarn, "remote",
                          "failed to read the agent's identity: " + found.status().message());
      }
      learn_self_later(lacks_permission);
    });
  }

  void learn_self_later(bool only_if_wanted) {
    self_timer_->start(self_retry_.next_delay(env().random()), [this, only_if_wanted] {
      if (!link_.up()) return;  // on_up() follows
      only_if_wanted && !self_wanted_.exchange(false) ? learn_self_later(true) : learn_self();
    });
  }

  void set_self(const model::AgentSelf& found) {
    if (found.agentless) link_.note_agentless();
    const std::lock_guard lock(mutex_);
    self_ = found;
    if (std::exchange(known_, true)) return;
    link_.env().post([weak = weak_from_this()] {
      // From here on only registrations need to know soon whether it is there.
      if (const auto alive = weak.lock()) alive->only_notice();
    });
  }

  void only_notice() {
    link_.forget(*this);
    link_.observe(*this, Link::Interest::kNotice);
  }

  Link& link_;
  const std::string process_;  // see Claim
  CopyRemover remover_;
  std::map<std::string, ServiceReconciler> services_;
  std::map<std::string, std::string> service_of_;      // by check
  std::multimap<std::string, std::string> checks_of_;  // by service
  env::DelayedTasks delayed_;
  std::unique_ptr<env::Timer> self_timer_;
  base::RetryState self_retry_;
  bool was_down_ = false;
  mutable std::atomic<bool> self_wanted_ = false;
  mutable std::mutex mutex_;  // guards self_ and known_
  model::AgentSelf self_;
  bool known_ = false;
};

RemoteAgent::RemoteAgent(env::Env&, RemoteBackend& backend) : impl_(std::make_shared<Impl>(backend.link())) {
  impl_->start();
}

RemoteAgent::~RemoteAgent() = default;

template <class T, class Work>
Async<T> RemoteAgent::on_loop(Work work) {
  return env::on_loop<T>(impl_->env(), std::weak_ptr<const void>(impl_), base::agent_stopped(),
                         [impl = impl_.get(), work = std::move(work)](
                             typename Async<T>::Callback done) mutable { work(*impl, std::move(done)); });
}

Async<Unit> RemoteAgent::register_service(model::ServiceSpec spec, model::WaitingCall call) {
  return on_loop<Unit>([spec = std::move(spec), call = std::move(call)](Impl& impl, auto done) mutable {
    impl.register_service(std::move(spec), call, std::move(done));
  });
}

Async<Unit> RemoteAgent::deregister_service(std::string id, model::WaitingCall call) {
  return on_loop<Unit>([id = std::move(id), call = std::move(call)](Impl& impl, auto done) {
    impl.deregister(true, id, call, std::move(done));
  });
}

Async<Unit> RemoteAgent::register_check(model::CheckSpec spec, model::WaitingCall call) {
  return on_loop<Unit>([spec = std::move(spec), call = std::move(call)](Impl& impl, auto done) mutable {
    impl.change(register_request(spec), call, std::move(done));
  });
}

Async<Unit> RemoteAgent::deregister_check(std::string id, model::WaitingCall call) {
  return on_loop<Unit>([id = std::move(id), call = std::move(call)](Impl& impl, auto done) {
    impl.deregister(false, id, call, std::move(done));
  });
}

Async<Unit> RemoteAgent::update_check(std::string id, std::string status, std::string output,
                                      model::WaitingCall call) {
  return on_loop<Unit>(
      [id = std::move(id), status = std::move(status), output = std::move(output), call = std::move(call)](
          Impl& impl, auto done) mutable { impl.update_check(id, status, output, call, std::move(done)); });
}

Async<std::vector<model::AgentService>> RemoteAgent::services(std::string filter, Call call) {
  using Services = std::vector<model::AgentService>;
  return on_loop<Services>([filter = std::move(filter), call = std::move(call)](Impl& impl, auto done) {
    impl.ask_body<Services>(get(std::move(Target("/v1/agent/services").add_if("filter", filter))), call,
                            read_services, std::move(done));
  });
}

Async<model::AgentService> RemoteAgent::service(std::string id, std::string hash, Duration wait, Call call) {
  return on_loop<model::AgentService>(
      [id = std::move(id), hash = std::move(hash), wait, call = std::move(call)](Impl& impl, auto done) {
        const Duration most = wait == Duration::zero() ? kDefaultWait : std::min(wait, kMaxWait);
        impl.service(id, hash, impl.env().clock().monotonic() + most, call, std::move(done));
      });
}

Async<std::vector<model::CheckPtr>> RemoteAgent::checks(std::string filter, Call call) {
  using Checks = std::vector<model::CheckPtr>;
  return on_loop<Checks>([filter = std::move(filter), call = std::move(call)](Impl& impl, auto done) {
    impl.ask_body<Checks>(get(std::move(Target("/v1/agent/checks").add_if("filter", filter))), call,
                          read_checks, std::move(done));
  });
}

Async<Unit> RemoteAgent::set_service_maintenance(std::string id, bool enable, std::string reason,
                                                 model::WaitingCall call) {
  return on_loop<Unit>(
      [id = std::move(id), enable, reason = std::move(reason), call = std::move(call)](
          Impl& impl, auto done) { impl.set_maintenance(id, enable, reason, call, std::move(done)); });
}

Async<Unit> RemoteAgent::set_node_maintenance(bool enable, std::string reason, Call call) {
  return on_loop<Unit>(
      [request = maintenance("/v1/agent/maintenance", enable, reason), call = std::move(call)](
          Impl& impl, auto done) mutable { impl.change(std::move(request), call, std::move(done)); });
}

Async<model::CheckHistory> RemoteAgent::check_history(std::string id, Call call) {
  return on_loop<model::CheckHistory>([id = std::move(id), call = std::move(call)](Impl& impl, auto done) {
    impl.ask_body<model::CheckHistory>(
        get(Target("/v1/agent/check/" + base::percent_encode(id) + "/history")), call, read_history,
        std::move(done));
  });
}

Async<std::vector<model::ServiceHealth>> RemoteAgent::service_health_by_id(std::string id, Call call) {
  return on_loop<std::vector<model::ServiceHealth>>(
      [id = std::move(id), call = std::move(call)](Impl& impl, auto done) {
        impl.ask_health(get(Target("/v1/agent/health/service/id/" + base::percent_encode(id))), call,
                        read_health, std::move(done));
      });
}

Async<std::vector<model::ServiceHealth>> RemoteAgent::service_health_by_name(std::string name, Call call) {
  return on_loop<std::vector<model::ServiceHealth>>(
      [name = std::move(name), call = std::move(call)](Impl& impl, auto done) {
        impl.ask_health(get(Target("/v1/agent/health/service/name/" + base::percent_encode(name))), call,
                        read_health_list, std::move(done));
      });
}

void RemoteAgent::on_token_changed() { impl_->on_token_changed(); }
bool RemoteAgent::is_removing() const { return impl_->is_removing(); }
void RemoteAgent::release_service(const std::string& id) { impl_->release_service(id); }

void RemoteAgent::retry_now() { impl_->for_each_service(&ServiceReconciler::retry_now); }

model::AgentSelf RemoteAgent::self() const { return impl_->self(); }

Async<std::vector<model::Member>> RemoteAgent::members(bool wan, std::string filter, Call call) {
  using Members = std::vector<model::Member>;
  return on_loop<Members>([wan, filter = std::move(filter), call = std::move(call)](Impl& impl, auto done) {
    impl.ask_body<Members>(
        get(std::move(Target("/v1/agent/members").add_if("wan", wan ? "1" : "").add_if("filter", filter))),
        call, read_members, std::move(done));
  });
}

Async<model::AgentSelf> RemoteAgent::fetch_self(Call call) {
  return on_loop<model::AgentSelf>(
      [call = std::move(call)](Impl& impl, auto done) { impl.fetch_self(call, std::move(done)); });
}

}  // namespace discovery::remote
