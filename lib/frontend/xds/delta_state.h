#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "lib/frontend/xds/ads_state.h"

namespace discovery::xds {

/// Delta ADS, as Envoy needs it: clusters, endpoints, listeners, routes, and last the removal of clusters.
/// Each type has at most one unacknowledged response. Rejected resources are retried apart from new changes,
/// so that one bad resource does not hold up the others.
class DeltaState final : public AdsState {
 public:
  Status on_request(const Request& request) override;
  void set_resources(const ResourceSet& resources) override;
  std::optional<Response> next_response() override;
  void retry_rejected() override;
  std::string_view rejection(ResourceType type) const override { return types_[type].rejection; }
  std::size_t bytes() const override { return bytes_; }

 private:
  /// What the client knows of a resource.
  struct Entry {
    std::string version{};  ///< as last sent; empty: that it does not exist
    bool subscribed = false;
    bool awaited = false;   ///< the client needs an answer even if nothing has changed
    bool accepted = false;  ///< it holds some version
    bool rejected = false;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;
  struct TypeState {
    Entries entries;
    bool requested = false, wildcard = false, answered = false;
    bool dirty = false;        ///< may differ from the resources
    bool retry = false;        ///< rejected entries are due
    bool awaited = false;      ///< some entry may be
    bool held_back = false;    ///< a resource waits for a rejected cluster
    bool has_removal = false;  ///< an entry waits for the last step
    std::string rejection;
    std::string pending_nonce;  ///< empty: no response is unacknowledged
    std::vector<std::string> pending_names;
    bool pending_awaited = false;
  };

  Entry& entry(TypeState& state, std::string_view name);
  void erase(TypeState& state, Entries::iterator position);
  void update_subscriptions(ResourceType type, const Request& request);
  void acknowledge(TypeState& state, const Request& request);
  std::optional<Response> updates(ResourceType type);
  /// The differences, or else the rejected entries.
  Response collect(ResourceType type, bool rejected);
  std::optional<Response> removals(ResourceType type);
  Response record_sent(Response response);
  bool needs_rejected_cluster(const Resource& resource) const;

  ResourceSet resources_;
  std::array<TypeState, kTypeCount> types_;
  std::uint64_t last_nonce_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace discovery::xds
