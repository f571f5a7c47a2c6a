#pragma once

/// \file
/// The key sets of jwt-provider entries, as Envoy needs them. Pure.

#include <cstdint>
#include <optional>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/config/shape.h"

namespace discovery::model {

/// Where a remote key set is fetched from. A view of its URI.
struct KeyServer {
  bool tls = false;
  std::string_view host{};
  std::int64_t port = 0;
};

/// Nothing unless `uri` is an HTTP or HTTPS URL without credentials.
std::optional<KeyServer> key_server(std::string_view uri);

/// Whether a `JSONWebKeySet` is a local one without keys. That is valid, but cannot be sent to Envoy.
bool is_empty_key_set(const Part& keys);

/// Whether a `JSONWebKeySet` is fetched over the network without verifying the server.
bool lacks_trusted_ca(const Part& keys);

/// kInvalidArgument, beginning with the field's path below `JSONWebKeySet`, if Envoy cannot use the key set.
Status check_usable_key_set(const Part& keys);

}  // namespace discovery::model
