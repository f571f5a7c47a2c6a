#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lib/sdk/backends/kubernetes/informer.h"

namespace discovery::backends::kubernetes {

/// Follows a Service without EndpointSlices, to tell one of type ExternalName from one that is empty or
/// absent. The check is optional: after a failure it keeps what it has seen, and after a refusal it stops.
class ExternalNameCheck final : private RecordObserver<Message> {
 public:
  struct Target {
    std::string name_space;
    std::string service;
    std::function<void(const Status&)> on_failure;
  };

  /// The references outlive it. `changed` is called with each verdict, and must not destroy it.
  ExternalNameCheck(ApiClient& client, const Target& target, Reading reading, std::function<void()> changed);

  /// Ok if the service counts as empty. Nothing while it briefly waits for the first response.
  const std::optional<Status>& verdict() const noexcept { return verdict_; }

 private:
  void on_listing() override { seen_ = {}; }
  void on_put(const Message& service) override;
  void on_delete(std::string_view) override { seen_ = {}; }
  void on_commit(Index) override { decide(); }
  void on_error(const Status& cause) override;
  void decide();

  const Target& target_;
  const std::function<void()> changed_;
  Status seen_;
  std::optional<Status> verdict_;
  const std::unique_ptr<env::Timer> patience_;
  const std::unique_ptr<env::Timer> stop_;
  std::optional<Informer> informer_;
};

}  // namespace discovery::backends::kubernetes
