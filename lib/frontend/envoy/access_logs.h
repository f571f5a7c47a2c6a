#pragma once

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

/// The `access_log` list of a TCP proxy or an HTTP connection manager; absent if logs are off.
Json traffic_logs(Context& context);
/// The same for a listener, which logs only the connections that match no filter chain.
Json listener_logs(Context& context);
/// One element of the admin interface's list.
Json admin_logger(const model::AccessLogs& logs, Diagnostics& diagnostics);

}  // namespace discovery::envoy
