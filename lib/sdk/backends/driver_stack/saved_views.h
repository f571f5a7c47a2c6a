#pragma once

/// \file
/// The bodies of saved views: JSON arrays. kDataLoss if one cannot be read. Pure.

#include <string>
#include <string_view>

#include <discovery/instance.h>

#include "lib/model/query.h"

namespace discovery::backends {

std::string encode_view(const Instances& instances);
std::string encode_view(const model::KvEntries& entries);
Status decode_view(std::string_view body, Instances& instances);
Status decode_view(std::string_view body, model::KvEntries& entries);

}  // namespace discovery::backends
