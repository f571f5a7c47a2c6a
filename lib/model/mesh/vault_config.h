#pragma once

/// \file
/// The settings of the Vault CA provider (https://developer.hashicorp.com/consul/docs/connect/ca/vault).
/// All functions are pure, and no error quotes a credential.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/hcl/hcl.h"
#include "lib/model/mesh/ca_config.h"

namespace discovery::model {

inline constexpr std::string_view kVaultProvider = "vault";

/// A PKI secrets engine.
struct VaultMount {
  std::string path;             ///< percent-encoded, without a slash at either end
  std::string vault_namespace;  ///< empty: the root namespace

  friend bool operator==(const VaultMount&, const VaultMount&) = default;
};

/// A login request.
struct VaultLogin {
  /// A parameter that is read from a file for each login.
  struct File {
    std::string parameter;
    std::string path;
    bool optional = false;  ///< it is omitted if the file is empty
  };

  std::string path;  ///< below /v1/, percent-encoded
  hcl::Value::Object parameters;
  std::vector<File> files;
};

/// A checked configuration. Exactly one of `token` and `login` is set.
struct VaultConfig {
  CaRules rules;
  std::string address;  ///< http or https, without a trailing slash
  std::string token;
  std::optional<VaultLogin> login;
  std::string vault_namespace;  ///< of the token
  VaultMount root, intermediate;
  std::string ca_file, ca_path, cert_file, key_file, tls_server_name;
  bool tls_skip_verify = false;
};

/// Reads and checks a configuration, whose names may be spelled as in the API or as in agent files.
/// kInvalidArgument, with Consul's text where Consul has the same check.
Result<VaultConfig> read_vault_config(const codec::Opaque& config);

/// Renames the settings to the spelling of the API, which is the only one that Consul's servers read.
codec::Opaque respell_vault_config(const codec::Opaque& config);

/// Whether the provider reads a setting of this name, in either spelling.
bool is_vault_setting(const std::string& name);

}  // namespace discovery::model
