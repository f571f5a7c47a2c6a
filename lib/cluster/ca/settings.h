#pragma once

/// \file
/// The CA's initial configuration, and warnings about settings without effect. Threads: the loop's.

#include "lib/cluster/ca/authority.h"

namespace discovery::mesh {

/// What the agent's files configure. It applies until a configuration is stored.
model::CaConfig initial_config(const CertificateAuthority::Options& options);

/// Logs each name that the provider does not read.
void warn_of_unknown_settings(env::Env& env, const model::CaConfig& config);

/// Logs what has no effect in the agent's files, given the configuration that is `current`.
void warn_of_unused_files(env::Env& env, const CertificateAuthority::Options& options,
                          const model::CaConfig& current);

}  // namespace discovery::mesh
