#pragma once

/// \file
/// What an authority's configuration says
/// (https://developer.hashicorp.com/consul/docs/connect/ca/consul#configuration).

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::model {

/// A configuration, with what counts where it says nothing.
struct CaRules {
  Duration leaf_ttl = std::chrono::hours(72);
  Duration intermediate_ttl = std::chrono::hours(24 * 365);
  Duration root_ttl = std::chrono::hours(24 * 3650);
  std::string private_key_type = "ec";  ///< or "rsa"
  std::int64_t private_key_bits = 256;
  std::string private_key;               ///< PEM; empty: one is made
  std::string root_cert;                 ///< PEM, of that key; empty: one is made
  double requests_per_second = 50;       ///< so many certificates are signed at most; 0: any number
  std::int64_t concurrent_requests = 0;  ///< so many at a time, if the former is 0; 0: any number
  bool disable_cross_signing = false;

  /// What the key of such a root is kept under.
  std::string key_id() const;
};

/// What an object says, as configurations are kept: equal for equal ones.
codec::Opaque canonical_config(const hcl::Value& config);

/// What a fresh cluster is told: Consul's defaults, and over them the object `settings` with names as files
/// spell them ("leaf_cert_ttl"), as JSON. Empty text says nothing.
codec::Opaque first_ca_config(std::string_view settings);

/// Reads a configuration without checking it. kInvalidArgument with Consul's text: a value has the wrong
/// type.
Result<CaRules> read_ca_rules(const codec::Opaque& config);

/// Reads and checks one. kInvalidArgument with Consul's text.
Result<CaRules> check_ca_rules(const codec::Opaque& config);

/// The names in a configuration that `provider` does not read.
std::vector<std::string> unknown_ca_settings(std::string_view provider, const codec::Opaque& config);

}  // namespace discovery::model
