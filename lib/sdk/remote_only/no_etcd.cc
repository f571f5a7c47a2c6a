// Replaces lib/sdk/backends/etcd in a client library that is built without it.

#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {

Result<std::unique_ptr<Driver>> make_etcd_driver(const Host& /*host*/, const BackendUrl& url) {
  return not_built_in(url.scheme);
}

}  // namespace discovery::backends
