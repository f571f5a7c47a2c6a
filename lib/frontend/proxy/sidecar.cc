#include "lib/frontend/proxy/sidecar.h"

#include <utility>

#include "lib/agent/remote/agent_codec.h"
#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/spelling.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"

namespace discovery::proxy {

Sidecar::Sidecar(remote::RemoteBackend& backend, const std::function<void(const Status&)>& failed,
                 std::size_t loops)
    : backend_(backend),
      link_(backend.link()),
      failed_(failed),
      proxy_(link_.env(), failed, loops),
      timer_(link_.env().make_timer()) {}

void Sidecar::configure(model::ServicePtr service) {
  proxycfg::Registration registration{.service = std::move(service),
                                      .consumer = proxycfg::Consumer::kBuiltIn};
  if (watch_) return watch_->update(std::move(registration));
  watch_ = watch_remotely(backend_, std::move(registration), *this);
}

void Sidecar::fetch(const std::string& id, const std::string& hash) {
  remote::Target target("/v1/agent/service/" + base::percent_encode(id));
  remote::Request request{.waits = !hash.empty(), .timeout = link_.options().limits.call_timeout};
  if (request.waits) {
    const Duration wait = link_.connections().crowded() ? remote::Limits::kTurn : remote::kDefaultWait;
    target.add("hash", hash).add("wait", base::format_go_duration(wait));
    request.timeout = remote::patience(wait);
  }
  request.message.target = std::move(target).take();
  fetching_ = link_.send(std::move(request), {},
                         [this, id, hash](const remote::Ending& ending) { on_fetched(id, hash, ending); });
}

void Sidecar::on_fetched(const std::string& id, const std::string& hash, const remote::Ending& ending) {
  if (ending.interrupted) return fetch(id, hash);
  const Status failure = remote::read_failure(ending);
  Result<model::AgentService> found =
      failure.ok()
          ? remote::read_service(ending.response->body, ending.response->header("X-Consul-ContentHash"))
          : failure;
  if (found.ok() && (found->service->kind != model::kConnectProxy || !found->service->proxy)) {
    found = invalid_argument("the service " + base::go_quote(id) + " is not a connect-proxy");
    if (!watch_) return failed_(found.status());
  }
  report("registration " + base::go_quote(id), found.status(), fetch_failure_);
  if (!found.ok()) return timer_->start(link_.retry_delay(failures_++), [this, id] { fetch(id, {}); });
  failures_ = 0;
  if (hash.empty() || found->content_hash != hash) configure(found->service);
  timer_->start(found->content_hash == hash ? link_.retry_delay(0) : Duration::zero(),
                [this, id, next = found->content_hash] { fetch(id, next); });
}

void Sidecar::report(const std::string& subject, const Status& status, std::string& previous) {
  if (std::exchange(previous, status.message()) == status.message()) return;
  link_.env().log().write(status.ok() ? Level::kInfo : Level::kWarn, "proxy",
                          status.ok() ? "the " + subject + " can be read again"
                                      : "cannot read the " + subject + ", retrying: " + status.message());
}

}  // namespace discovery::proxy
