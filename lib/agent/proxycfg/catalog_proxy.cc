#include "lib/agent/proxycfg/catalog_proxy.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/staleness.h"

namespace discovery::proxycfg {
namespace {

/// The service whose certificate a proxy presents.
std::string certified_name(const model::ServiceInstance& proxy) {
  return proxy.kind == model::kConnectProxy && proxy.proxy ? proxy.proxy->destination_service_name
                                                           : proxy.name.str();
}

}  // namespace

CatalogProxy::CatalogProxy(env::Env& env, const model::ServerView& server, Manager& manager, Key key,
                           Directory::Subscriber& subscriber)
    : env_(env), server_(server), manager_(manager), key_(std::move(key)), subscriber_(subscriber) {
  read_after(Duration::zero(), 0);
}

// All proxies of a node share one evaluation.
void CatalogProxy::read_after(Duration delay, Index index) {
  timer_->start(delay, [this, index] {
    model::Read read;
    read.min_index = index;
    read.call.stop = stop_.get_token();
    server_.read(model::GetNodeServices{key_.node, true}, std::move(read))
        .then(lifetime_.guard([this](const Result<model::Answer>& answer) {
          if (stop_.stop_requested()) return;
          if (!answer.ok()) {
            on_status(answer.status());
            return read_after(std::chrono::seconds(1), 0);
          }
          read_after(Duration::zero(), std::max<Index>(answer->meta.index, 1));
          if (!model::check_current(answer->meta, index_).ok()) return;
          index_ = answer->meta.index;
          update(std::get<model::NodeServices>(answer->value()));
        }));
  });
}

void CatalogProxy::update(const model::NodeServices& registered) {
  const auto found = std::find_if(
      registered.services.begin(), registered.services.end(), [&](const model::ServicePtr& service) {
        return !service->kind.empty() && base::equal_ignoring_case(service->id, key_.id);
      });
  if (found == registered.services.end()) {
    watch_.reset();
    return on_status({Code::kNotFound, "it is not registered as a proxy or gateway"});
  }
  const model::ServicePtr before = std::exchange(service_, *found);
  if (watch_ && before->same_content(*service_)) return;
  if (watch_ && certified_name(*before) == certified_name(*service_))
    return watch_->update({service_, key_.token});
  watch_ = manager_.watch({service_, key_.token}, *this);
  subscriber_.on_registered(certified_name(*service_));  // may destroy this
}

void CatalogProxy::on_status(const Status& status) {
  if (std::exchange(logged_, status.message()) == status.message() || status.ok()) return;
  env_.log().write(
      status.code() == Code::kNotFound ? Level::kInfo : Level::kWarn, "agent.proxycfg",
      "proxy " + base::go_quote(key_.id) + " on node " + base::go_quote(key_.node) + ": " + status.message());
}

}  // namespace discovery::proxycfg
