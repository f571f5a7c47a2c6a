#pragma once

#include "lib/env/env.h"
#include "lib/http1/message.h"

namespace discovery::http {

/// `responder`, or one that also tells the log how the request ended, at the levels of Consul's: a write that
/// fails is an error, the end of any request is for those who debug. Tokens are left out. Threads: the
/// loop's.
http1::Responder log_request(const http1::Request& request, http1::Responder responder, env::Env& env);

}  // namespace discovery::http
