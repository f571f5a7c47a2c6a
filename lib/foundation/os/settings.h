#pragma once

/// \file
/// System settings that Unix keeps in files, and Windows behind an API. Calls may block briefly.

#include <optional>
#include <string>
#include <vector>

namespace discovery::os {

/// The root certificates that are trusted for TLS servers, each as PEM. None if OpenSSL's default paths
/// apply.
std::optional<std::vector<std::string>> root_certificates();
/// The name servers in the format of resolv.conf. None if that file applies.
std::optional<std::string> resolver_settings();

}  // namespace discovery::os
