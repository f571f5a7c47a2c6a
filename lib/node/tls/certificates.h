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

/// The same for one complete stanza.
std::vector<diagnosis::Certificate> stanza_certificates(const agent::TlsStanza& stanza);

/// Fails if a certificate that the agent would present has no key. Otherwise returns a warning for each TLS
/// file that cannot be read, as on another machine or by another user. Blocks on the disk. Threads: any.
Result<std::vector<std::string>> check_tls_files(const agent::Config& config);

/// The validity of the first certificate of a PEM text, if there is one. Threads: any.
std::optional<diagnosis::Certificate> read_validity(diagnosis::Symptom kind, const std::string& pem);

/// The settings in `telemetry.certificate`. Pure.
diagnosis::ExpiryThresholds expiry_thresholds(const agent::Config& config);

}  // namespace discovery::node
