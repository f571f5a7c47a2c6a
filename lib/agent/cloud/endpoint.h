#pragma once

/// \file
/// The base URLs of provider APIs. All functions are pure.

#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/net/dial/url.h"

namespace discovery::cloud {

/// Parses "[scheme://]host[:port][/path]"; the scheme defaults to https. kInvalidArgument, which names
/// `setting` and does not quote `text`.
Result<health::Url> parse_endpoint(std::string_view setting, const std::string& text);

/// Appends `path`, which starts with a slash and may have a query.
health::Url with_path(health::Url base, std::string_view path);

/// Whether credentials sent to `url` are encrypted or stay on this host.
bool is_confidential(const health::Url& url);

}  // namespace discovery::cloud
