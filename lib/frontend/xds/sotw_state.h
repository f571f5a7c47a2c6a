#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "lib/frontend/xds/ads_state.h"

namespace discovery::xds {

/// State-of-the-world ADS for gRPC clients, which request every resource by name. Only listeners are ever
/// withdrawn. The rest is kept until the client unsubscribes, since its current routes may still use it.
class SotwState final : public AdsState {
 public:
  Status on_request(const Request& request) override;
  void set_resources(const ResourceSet& resources) override;
  std::optional<Response> next_response() override;
  bool holds(ResourceType type) const override;
  std::string_view rejection(ResourceType type) const override { return types_[type].rejection; }
  std::size_t bytes() const override;

 private:
  struct TypeState {
    std::map<std::string, ResourcePtr, std::less<>> sent;  ///< for each subscribed name; null: nothing
    std::size_t bytes = 0;
    bool dirty = false;
    bool resumed = false;  ///< the client has resources from an earlier stream
    std::string pending_nonce, rejection;
  };

  std::optional<Response> updates(ResourceType type);

  ResourceSet resources_;
  std::array<TypeState, kTypeCount> types_;
  std::uint64_t last_nonce_ = 0;
};

}  // namespace discovery::xds
