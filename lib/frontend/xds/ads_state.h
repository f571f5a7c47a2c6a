#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "lib/frontend/xds/messages.h"

namespace discovery::xds {

/// Tracks what one client holds, and decides what to send it next
/// (https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol). Pure.
class AdsState {
 public:
  virtual ~AdsState() = default;

  /// kResourceExhausted if the client subscribes to too much.
  virtual Status on_request(const Request& request) = 0;
  virtual void set_resources(const ResourceSet& resources) = 0;
  /// The next response that is due, which counts as sent.
  virtual std::optional<Response> next_response() = 0;
  /// Offers rejected resources again: the cause, such as a port in use, may have passed.
  virtual void retry_rejected() {}
  /// The client's reason for a rejection that still stands; empty if none does.
  virtual std::string_view rejection(ResourceType type) const = 0;
  /// An estimate of the memory for the client's subscriptions.
  virtual std::size_t bytes() const = 0;

 protected:
  static constexpr std::size_t kBytesPerName = 256;  ///< besides its text
  static std::string_view reason_of(const Request& nack) {
    return nack.error->empty() ? "no reason given" : *nack.error;
  }
};

}  // namespace discovery::xds
