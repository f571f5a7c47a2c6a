#include "lib/cluster/ca/settings.h"

#include "lib/foundation/base/strings.h"

namespace discovery::mesh {

model::CaConfig initial_config(const CertificateAuthority::Options& options) {
  model::CaConfig first;
  first.config = options.config.empty() ? model::first_ca_config({}) : options.config;
  first.cluster_id = options.cluster_id;
  if (!options.provider.empty()) first.provider = options.provider;
  if (first.provider == model::kVaultProvider) first.config = model::respell_vault_config(first.config);
  return first;
}

void warn_of_unknown_settings(env::Env& env, const model::CaConfig& config) {
  for (const std::string& name : model::unknown_ca_settings(config.provider, config.config))
    env.log().write(Level::kWarn, "connect.ca", "the CA setting " + base::go_quote(name) + " is ignored");
}

void warn_of_unused_files(env::Env& env, const CertificateAuthority::Options& options,
                          const model::CaConfig& current) {
  const model::CaConfig files = initial_config(options);
  if (!options.enabled || files.config == model::first_ca_config({})) return;
  if (files.provider == current.provider && files.config == current.config)
    return warn_of_unknown_settings(env, files);
  env.log().write(Level::kWarn, "connect.ca",
                  "connect.ca_config is ignored because the cluster has stored a different CA configuration; "
                  "change that with `connect ca set-config`");
}

}  // namespace discovery::mesh
