#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace discovery::model {

/// What an agent knows about the Envoys of one registered proxy.
struct ProxyStatus {
  std::int64_t streams = 0;          ///< open xDS streams
  bool configured = false;           ///< whether there is a complete snapshot
  std::string read_error{};          ///< why an input of the snapshot is missing or stale
  std::string rejection{};           ///< the first of `problems`
  std::string certificate_expiry{};  ///< RFC 3339; of the leaf that expires first
  /// The parts of the configuration that are not in effect, with the cause. The proxy is degraded if there
  /// are any.
  std::vector<std::string> problems{};
  std::vector<std::string> warnings{};  ///< settings that have no effect
};

template <class Archive>
void describe(Archive& archive, const ProxyStatus& status) {
  archive.field("Streams", status.streams);
  archive.field("Configured", status.configured);
  archive.field("ReadError", status.read_error);
  archive.field("Rejection", status.rejection);
  archive.field("CertificateExpiry", status.certificate_expiry);
  archive.field("Problems", status.problems);
  archive.field("Warnings", status.warnings);
}

}  // namespace discovery::model
