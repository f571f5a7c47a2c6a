#pragma once

/// \file
/// Reads and writes the peering records of Consul's snapshots, which are protocol buffers. `unknown` gets the
/// fields that are dropped. Errors: kDataLoss. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "lib/model/mesh/peering.h"

namespace discovery::model {

Status decode_saved(std::string_view message, Peering& out, std::vector<std::string>& unknown);
Status decode_saved(std::string_view message, TrustBundle& out, std::vector<std::string>& unknown);
Status decode_saved(std::string_view message, StoredSecrets& out, std::vector<std::string>& unknown);

std::string encode_saved_secrets(const Peering& peering);
/// The inverse of decode_saved(). A peering's secrets, bundle and stream status are left out.
std::string encode_saved(const Peering& peering);
std::string encode_saved(const TrustBundle& bundle);

}  // namespace discovery::model
