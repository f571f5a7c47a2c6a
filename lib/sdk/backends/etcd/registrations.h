#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/agent/probes/checker.h"
#include "lib/sdk/backends/etcd/publication.h"

namespace discovery::backends::etcd {

/// The services of this process. It runs their checks, and publishes their health.
class Registrations final : public Registrar {
 public:
  /// The references outlive it.
  Registrations(const Host& host, Client& client, std::string root);

  void add(std::vector<model::ServiceSpec> specs, const Call& call, Callback<Unit> done) override;
  void remove(const std::string& id, Callback<Unit> done) override;
  void set_maintenance(const std::string& id, bool enable, Callback<Unit> done) override;
  void report(const std::string& check_id, std::string_view status) override;
  void keep(const std::string& id) override;

 private:
  struct Check {
    model::CheckSpec spec;  ///< `status` is the current one
    std::unique_ptr<env::Timer> expiry{};
    std::unique_ptr<env::Timer> removal{};
  };
  struct Service {
    model::ServicePtr definition;
    model::NodePtr node{};
    Duration lease{};
    std::map<std::string, Check> checks{};
    bool in_maintenance = false;
    std::unique_ptr<Publication> publication{};

    Instance instance() const;
  };
  /// Services on their way to etcd.
  struct Batch {
    std::vector<Service> services;
    std::size_t published = 0;
    Duration deadline{};  ///< until which transient failures are retried
    std::stop_token stop;
    Callback<Unit> done;
    std::unique_ptr<env::Timer> pause;
  };

  Result<Service> prepare(model::ServiceSpec spec) const;
  /// The address of instances that have none.
  Result<std::string> own_address() const;
  void publish_next(std::uint64_t number);
  void on_published(std::uint64_t number, const Status& result);
  void finish(std::uint64_t number, const Status& result);
  void activate(Service service);
  void retire(std::unique_ptr<Publication> publication, Callback<Unit> done);
  void arm(Check& check, bool became_critical);

  const Host& host_;
  Client& client_;
  const std::string root_;
  std::map<std::string, Service> services_;        // by ID
  std::map<std::string, std::string> service_of_;  // by the ID of a check
  std::map<std::uint64_t, Batch> batches_;
  std::uint64_t last_batch_ = 0;
  std::vector<std::unique_ptr<Publication>> retired_;
  bool has_tls_ = false;
  bool warned_of_loopback_ = false;
  health::Checker checker_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends::etcd
