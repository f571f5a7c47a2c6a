// Binds OpenSSL at run time, when it is first needed.

#include <mutex>

#include "lib/foundation/base/loaded_library.h"
#include "lib/net/tls/cleanup.h"
#include "lib/net/tls/openssl.h"

namespace discovery::tls {
namespace {

// Only the major version of the headers has their ABI.
#define DISCOVERY_OPENSSL_ABI OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)

constexpr const char* kLibrary = "libssl.so." DISCOVERY_OPENSSL_ABI;  // brings libcrypto along
constexpr const char* kNeeded =
    "TLS needs OpenSSL " DISCOVERY_OPENSSL_ABI ", Debian's libssl" DISCOVERY_OPENSSL_ABI;

[[gnu::section(".note.dlopen"), gnu::used, gnu::aligned(4)]] constexpr base::LoadNote kNote = {
    .text = {R"([{"soname":["libssl.so.)" DISCOVERY_OPENSSL_ABI
             R"("],"feature":"tls","description":"TLS","priority":"recommended"}])"}};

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
    if (Status status = library.status(kNeeded); !status.ok()) return status;
    guard_against_cleanup(api);
    resolved = true;
  }
  return &api;
}

}  // namespace discovery::tls
