#include "lib/sdk/backends/kubernetes/external_name.h"

#include <chrono>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::backends::kubernetes {
namespace {

/// How long a lookup waits for the Service.
constexpr Duration kPatience = std::chrono::seconds(2);

}  // namespace

ExternalNameCheck::ExternalNameCheck(ApiClient& client, const Target& target, Reading reading,
                                     std::function<void()> changed)
    : target_(target),
      changed_(std::move(changed)),
      patience_(client.env().make_timer()),
      stop_(client.env().make_timer()) {
  patience_->start(kPatience, [this] { decide(); });
  const Collection services{
      .api = "/api/v1", .name_space = target.name_space, .resource = "services", .may_be_forbidden = true};
  informer_.emplace(client, services.named(target.service), reading,
                    static_cast<RecordObserver<Message>&>(*this));
}

void ExternalNameCheck::on_put(const Message& service) {
  const Message spec = service.child({2, "spec"});
  seen_ = {};
  if (spec.text({4, "type"}) != "ExternalName") return;
  seen_ = in_context(
      "kubernetes: the Service " + base::go_quote(target_.service),
      {Code::kFailedPrecondition, "its type is ExternalName, so it has no endpoints; look up " +
                                      base::go_quote(spec.text({10, "externalName"})) + " in DNS"});
}

void ExternalNameCheck::on_error(const Status& cause) {
  if (cause.code() == Code::kPermissionDenied) stop_->start({}, [this] { informer_.reset(); });
  target_.on_failure(cause);
  decide();
}

void ExternalNameCheck::decide() {
  patience_->cancel();
  verdict_ = seen_;
  changed_();
}

}  // namespace discovery::backends::kubernetes
