#include "lib/frontend/proxy/self_registration.h"

#include <utility>

#include "lib/agent/remote/agent_codec.h"
#include "lib/agent/remote/answers.h"
#include "lib/foundation/base/encoding.h"

namespace discovery::proxy {

SelfRegistration::SelfRegistration(remote::Link& link, const model::ServiceInstance& service)
    : link_(link), id_(service.id.str()), timer_(link.env().make_timer()) {
  model::ServiceSpec spec;
  spec.service = service;
  model::CheckSpec& check = spec.checks.emplace_back();
  check.id = id_ + "-ttl";
  check.name = "proxy heartbeat";
  check.status = model::kPassing;
  check.ttl = kTtl;
  body_ = remote::service_body(spec);
  add();
}

void SelfRegistration::add() {
  put("/v1/agent/service/register", body_, [this](const Status& status) {
    if (!status.ok()) {
      link_.env().log().write(Level::kWarn, "proxy",
                              "cannot register " + id_ + ", retrying: " + status.message());
      return timer_->start(kTtl / 6, [this] { add(); });
    }
    link_.env().log().write(Level::kInfo, "proxy", "registered " + id_);
    schedule_heartbeat();
  });
}

void SelfRegistration::schedule_heartbeat() {
  timer_->start(kTtl / 3, [this] {
    put("/v1/agent/check/pass/" + base::percent_encode(id_ + "-ttl"), {},
        [this](const Status& status) { status.ok() ? schedule_heartbeat() : add(); });
  });
}

void SelfRegistration::remove(UniqueFunction<void()> done) {
  timer_->cancel();
  put("/v1/agent/service/deregister/" + base::percent_encode(id_), {},
      [this, done = std::move(done)](const Status& status) mutable {
        if (!status.ok())
          link_.env().log().write(Level::kWarn, "proxy",
                                  "cannot deregister " + id_ + ": " + status.message());
        done();
      });
}

void SelfRegistration::put(std::string target, std::string body, UniqueFunction<void(const Status&)> done) {
  remote::Request request{.message = {.method = "PUT", .target = std::move(target)},
                          .timeout = link_.options().limits.pulse_timeout};
  request.message.body = std::move(body);
  request_ = link_.send(
      std::move(request), {},
      [done = std::move(done)](const remote::Ending& ending) mutable { done(remote::read_failure(ending)); });
}

}  // namespace discovery::proxy
