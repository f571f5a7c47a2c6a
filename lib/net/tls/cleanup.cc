#include "lib/net/tls/cleanup.h"

#include <atomic>
#include <cstdlib>

#include "lib/net/tls/openssl.h"

namespace discovery::tls {
namespace {

std::atomic<void (*)()>& cleanup_hook() {
  static constinit std::atomic<void (*)()> hook = nullptr;
  return hook;
}

}  // namespace

void guard_against_cleanup(const OpenSsl& api) {
  // This changes nothing, and fails once OpenSSL has allocated memory.
  const bool is_unused = api.CRYPTO_set_mem_functions(nullptr, nullptr, nullptr) == 1;
  api.OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  if (is_unused) return;
  // Exit handlers run in reverse order.
  (void)std::atexit([] {
    if (const auto stop_threads = cleanup_hook().load()) stop_threads();
  });
}

void call_before_cleanup(void (*stop_threads)()) { cleanup_hook() = stop_threads; }

}  // namespace discovery::tls
