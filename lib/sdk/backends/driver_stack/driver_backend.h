#pragma once

#include <memory>
#include <optional>
#include <string>

#include "lib/sdk/backends/driver/driver.h"
#include "lib/sdk/backends/driver_stack/feeds.h"

namespace discovery::backends {

/// Translates the API's reads, writes and watches for a driver, and refuses those that no driver has.
/// Threads: the loop's.
class DriverBackend final : public model::Backend {
 public:
  /// `source` tells the saved views of different registries and users apart. `node` is the only node that a
  /// session can name. The references outlive it.
  DriverBackend(Driver& driver, const FeedContext& context, std::string source, std::string node);

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

  /// \name As in api::DirectBackend
  /// @{
  void find_instances(const std::string& service, const Lookup& lookup, Callback<View<Instances>> done);
  std::unique_ptr<model::WatchHandle> watch_instances(const std::string& service, const Lookup& lookup,
                                                      api::ViewCallback<Instances> callback);
  std::unique_ptr<model::WatchHandle> watch_leader(const std::string& key, const Read& read,
                                                   api::ViewCallback<std::optional<Leader>> callback);
  /// @}

  /// Refuses the members of a call that only Consul has.
  Status check(const Call& call) const;
  std::size_t watches() const noexcept { return instances_.size() + keys_.size() + leaders_.size(); }

 private:
  template <class T>
  struct Question {
    std::string name;
    typename Feed<T>::Follow follow;
  };

  Status check(const std::string& filter, const Call& call) const;
  /// A question that fails with `cause`, and shares no feed with a valid one.
  template <class T>
  static Question<T> refused(const Status& cause);
  Question<Instances> instance_question(const std::string& service, const Lookup& lookup, bool once) const;
  Question<model::KvEntries> key_question(const model::Query& query, const model::Read& read,
                                          bool once) const;
  void start_query(const model::Query& query, const model::Read& read, Callback<model::Answer> done);
  void start_command(model::Command command, const Call& call, Callback<model::Outcome> done);
  void start_session_command(const model::SessionCommand& command, const Call& call,
                             Callback<model::Outcome> done);

  Driver& driver_;
  const std::string source_;
  const std::string node_;
  Feeds<Instances> instances_;
  Feeds<model::KvEntries> keys_;
  Feeds<std::optional<Leader>> leaders_;
};

}  // namespace discovery::backends
