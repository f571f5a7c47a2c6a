#pragma once

#include "lib/frontend/http/request.h"
#include "lib/frontend/http/router.h"
#include "lib/net/http1/handler.h"

namespace discovery::http {

/// Gives the request its audit entry, and returns a responder that finishes it with the response. A request
/// that may write is recorded by its route unless it applies a command, so no route can be left out.
/// REQUIRES: there is an audit log. Threads: the loop's.
http1::Responder audit_request(Request& request, const Route& route, http1::Responder responder);

}  // namespace discovery::http
