#include "lib/frontend/proxy/remote_watch.h"

#include <optional>
#include <utility>

#include "lib/agent/remote_mesh/default_intention.h"
#include "lib/agent/remote_mesh/mesh_answers.h"
#include "lib/agent/remote_mesh/remote_leaves.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::proxy {
namespace {

class RemoteWatch final : public proxycfg::ProxyWatch,
                          private proxycfg::Observer,
                          private remote::Link::Observer {
 public:
  RemoteWatch(remote::RemoteBackend& backend, proxycfg::Registration registration,
              proxycfg::Observer& observer)
      : backend_(backend),
        link_(backend.link()),
        observer_(observer),
        registration_(std::move(registration)),
        leaves_(link_),
        timer_(link_.env().make_timer()) {
    backend.set_decoder(remote::decode_with_mesh);
    link_.observe(*this, remote::Link::Interest::kNotice);
    probe();
  }
  ~RemoteWatch() override { link_.forget(*this); }
  RemoteWatch(const RemoteWatch&) = delete;
  RemoteWatch& operator=(const RemoteWatch&) = delete;

  void update(proxycfg::Registration registration) override {
    registration_ = std::move(registration);
    if (!watch_) return;
    watch_->update(registration_);
    probe();
  }

 private:
  static constexpr Duration kProbeInterval = std::chrono::minutes(1);

  std::string service() const { return std::string(proxycfg::represented_service(*registration_.service)); }

  bool lacks_default() const {
    return !default_allow_ && source_ &&
           model::find_decisive(source_->config->identities.begin()->second.intentions, "*") == nullptr;
  }

  void probe() {
    timer_->cancel();
    probe_ = remote::ask_default_intention(
        link_, service(), registration_.token,
        [this](const Result<std::optional<bool>>& result) { on_probed(result); });
  }

  void on_probed(const Result<std::optional<bool>>& result) {
    probe_.reset();
    if (result.ok()) default_allow_ = *result;
    if (!watch_) return result.ok() ? find_datacenter() : retry_start("intentions", result.status());
    const bool settled = result.ok() && !lacks_default();
    if (settled) failures_ = 0;
    timer_->start(settled ? kProbeInterval : link_.retry_delay(failures_++), [this] { probe(); });
    publish();
  }

  /// /v1/agent/self needs agent:read, but the service's own certificate also names the datacenter.
  void find_datacenter() {
    leaves_.leaf({.service = service(), .call = {.token = registration_.token}})
        .then(lifetime_.guard([this](const Result<model::LeafAnswer>& answer) {
          if (!answer.ok()) return retry_start("certificate", answer.status());
          proxycfg::AgentSettings settings{
              .datacenter = model::parse_spiffe_id(answer->leaf->uri)->datacenter, .default_allow = false};
          manager_.emplace(link_.env(), backend_, leaves_, std::move(settings));
          watch_ = manager_->watch(registration_, *this);
          timer_->start(kProbeInterval, [this] { probe(); });
          if (std::exchange(failures_, 0) > 0) observer_.on_status({});
        }));
  }

  void retry_start(const std::string& what, const Status& cause) {
    timer_->start(link_.retry_delay(failures_++), [this] { probe(); });
    observer_.on_status({cause.code(), what + " of " + base::go_quote(service()) + ": " + cause.message()});
  }

  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override {
    if (source_ && source_->config != snapshot->config) config_.reset();
    source_ = snapshot;
    has_news_ = true;
    // When a wildcard intention is deleted, the snapshot waits for one probe, so that no caller is denied
    // wrongly.
    if (!lacks_default()) return publish();
    if (!probe_) probe();
  }

  void publish() {
    if (!source_) return;
    if (const bool allow = default_allow_.value_or(false); !config_ || config_->default_allow != allow) {
      config_ = std::make_shared<proxycfg::ProxyConfig>(*source_->config);
      config_->default_allow = allow;
      has_news_ = true;
    }
    if (std::exchange(has_news_, false))
      observer_.on_snapshot(
          std::make_shared<const proxycfg::Snapshot>(proxycfg::Snapshot{config_, source_->instances}));
  }

  void on_status(const Status& status) override { observer_.on_status(status); }
  /// The agent may have restarted with another default.
  void on_up() override {
    if (watch_) probe();
  }
  void on_down(const Status&) override {}

  remote::RemoteBackend& backend_;
  remote::Link& link_;
  proxycfg::Observer& observer_;
  proxycfg::Registration registration_;
  remote::RemoteLeaves leaves_;
  std::optional<proxycfg::Manager> manager_;
  std::unique_ptr<proxycfg::ProxyWatch> watch_;
  proxycfg::SnapshotPtr source_;
  std::shared_ptr<proxycfg::ProxyConfig> config_;  // that of `source_`, with the default
  std::optional<bool> default_allow_;
  bool has_news_ = false;
  std::uint32_t failures_ = 0;
  std::unique_ptr<remote::Link::Ticket> probe_;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<proxycfg::ProxyWatch> watch_remotely(remote::RemoteBackend& backend,
                                                     proxycfg::Registration registration,
                                                     proxycfg::Observer& observer) {
  return std::make_unique<RemoteWatch>(backend, std::move(registration), observer);
}

}  // namespace discovery::proxy
