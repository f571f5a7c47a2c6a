#pragma once

#include "daemon/cli/api_client.h"
#include "daemon/cli/command.h"
#include "lib/model/config/entry_review.h"

namespace discovery::cli {

/// Prints the review's warnings, and one for each of its names that the cluster does not know. It looks them
/// up with the caller's token, so a hidden name gets the same warning as an absent one.
void print_review(Context& context, ApiClient& client, const model::Review& review);

}  // namespace discovery::cli
