#include <utility>

#include "lib/http/v1/endpoints.h"

namespace discovery::http::v1 {

void debug_pprof(Request&, Reply reply) {
  http1::Response response{.status = 404};
  response.headers.add("Vary", "Accept-Encoding");
  std::move(reply).send(std::move(response));
}

}  // namespace discovery::http::v1
