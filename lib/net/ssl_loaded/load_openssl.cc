// Binds OpenSSL at run time, when it is first needed.

#include <mutex>

#include "lib/foundation/base/loaded_library.h"
#include "lib/net/tls/cleanup.h"
#include "lib/net/tls/openssl.h"

namespace discovery::tls {
namespace {

constexpr const char* kLibrary = "libssl.so.3";  // brings libcrypto.so.3 along
static_assert(OPENSSL_SHLIB_VERSION == 3);

[[gnu::section(".note.dlopen"), gnu::used, gnu::aligned(4)]] constexpr base::LoadNote kNote = {
    .text = {R"([{"soname":["libssl.so.3"],"feature":"tls","description":"TLS","priority":"recommended"}])"}};

}  // namespace

Result<const OpenSsl*> load_openssl() {
  // Trivially destructible, so that threads can use it while the process exits. A failure is not cached: it
  // may be temporary, such as a lack of file descriptors.
  static constinit std::mutex mutex;  // guards `api` until it is resolved
  static constinit OpenSsl api{};
  static constinit bool resolved = false;
  const std::lock_guard lock(mutex);
  if (!resolved) {
    base::LoadedLibrary library(kLibrary);
#define DISCOVERY_OPENSSL_FUNCTION(name) library.find(#name, api.name);
#include "lib/net/tls/openssl_functions.inc"
#undef DISCOVERY_OPENSSL_FUNCTION
    if (Status status = library.status("TLS needs OpenSSL 3, Debian's libssl3"); !status.ok()) return status;
    guard_against_cleanup(api);
    resolved = true;
  }
  return &api;
}

}  // namespace discovery::tls
