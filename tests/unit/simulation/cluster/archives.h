#pragma once

#include <map>
#include <string>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::node {

/// The values that `keys` have in a snapshot archive; empty for a missing key. Errors: the archive is
/// damaged.
Result<std::map<std::string, std::string>> values_in_archive(const std::string& archive,
                                                             const std::vector<std::string>& keys);

/// A copy of an archive in which all of `keys` have `value`, and whose index is at least `min_index`.
/// The keys are written `skipped` indexes after the end of the original.
Result<std::string> rewrite_archive(const std::string& archive, const std::vector<std::string>& keys,
                                    const std::string& value, Index skipped, Index min_index);

}  // namespace discovery::node
