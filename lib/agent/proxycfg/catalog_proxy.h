#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "lib/agent/proxycfg/directory.h"
#include "lib/agent/proxycfg/manager.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/agent/server_view.h"

namespace discovery::proxycfg {

/// Follows a proxy that is registered in the catalog but with no agent, for one stream at a server. Its
/// configuration is read with the stream's token. While it is not registered as a proxy or gateway, the
/// subscriber hears nothing. Threads: the loop's.
class CatalogProxy final : public Directory::Subscription, private Observer {
 public:
  struct Key {
    std::string node, id, token;
  };

  /// The references outlive it.
  CatalogProxy(env::Env& env, const model::ServerView& server, Manager& manager, Key key,
               Directory::Subscriber& subscriber);
  ~CatalogProxy() override { stop_.request_stop(); }
  CatalogProxy(const CatalogProxy&) = delete;
  CatalogProxy& operator=(const CatalogProxy&) = delete;

  void report(Outcome /*outcome*/) override {}  // the stream logs it, and no agent shows it

 private:
  void read_after(Duration delay, Index index);
  void update(const model::NodeServices& registered);
  void on_snapshot(const SnapshotPtr& snapshot) override { subscriber_.on_snapshot(snapshot); }
  void on_status(const Status& status) override;

  env::Env& env_;
  const model::ServerView& server_;
  Manager& manager_;
  const Key key_;
  Directory::Subscriber& subscriber_;
  const std::unique_ptr<env::Timer> timer_ = env_.make_timer();
  std::stop_source stop_;
  model::ServicePtr service_;
  Index index_ = 0;  ///< of the registration that is in use
  std::unique_ptr<ProxyWatch> watch_;
  std::string logged_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::proxycfg
