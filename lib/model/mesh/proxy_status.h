#pragma once

#include <cstdint>
#include <string>

namespace discovery::model {

/// What an agent knows about the Envoys of one registered proxy.
struct ProxyStatus {
  std::int64_t streams = 0;          ///< open xDS streams
  bool configured = false;           ///< whether there is a complete snapshot
  std::string read_error{};          ///< why an input of the snapshot is missing or stale
  std::string rejection{};           ///< why the latest snapshot is not in effect
  std::string certificate_expiry{};  ///< RFC 3339; of the leaf that expires first
};

template <class Archive>
void describe(Archive& archive, const ProxyStatus& status) {
  archive.field("Streams", status.streams);
  archive.field("Configured", status.configured);
  archive.field("ReadError", status.read_error);
  archive.field("Rejection", status.rejection);
  archive.field("CertificateExpiry", status.certificate_expiry);
}

}  // namespace discovery::model
