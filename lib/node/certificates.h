#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lib/agent/diagnosis/self_check.h"
#include "lib/agent/local/config.h"

namespace discovery::node {

/// The validity of the certificates that this configuration presents, and of the CAs that they depend on.
/// Skips what cannot be read, and pipes, which can be read only once. Blocks: reads the files. Threads: any.
std::vector<diagnosis::Certificate> configured_certificates(const agent::Config& config);

/// The validity of the first certificate of a PEM text, if there is one. Threads: any.
std::optional<diagnosis::Certificate> read_validity(diagnosis::Symptom kind, const std::string& pem);

/// The settings in `telemetry.certificate`. Pure.
diagnosis::ExpiryThresholds expiry_thresholds(const agent::Config& config);

}  // namespace discovery::node
