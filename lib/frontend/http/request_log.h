#pragma once

#include "lib/frontend/http/request.h"
#include "lib/net/http1/handler.h"

namespace discovery::http {

/// `responder`, or one that also tells the log how the request ended, at the levels of Consul's: a write that
/// fails is an error, the end of any request is for those who debug. Tokens are left out. Threads: the
/// loop's.
/// A refusal by ACLs gets headers that say which rule decided and which one would allow it, and the log says
/// the same.
http1::Responder log_request(const Request& request, http1::Responder responder);

}  // namespace discovery::http
