/// \file
/// Keeps the statically linked glibc and OpenSSL from depending on the host's distribution. Only the portable
/// daemon contains this file. The linker sends calls of `f` to `__wrap_f`: see packaging/release/link-flags.

#include <netdb.h>
#include <nss.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include <initializer_list>

#include <openssl/crypto.h>

namespace {

[[gnu::constructor]] void ignore_host_modules() {
  // These two services are part of glibc since 2.34. Any other in nsswitch.conf is a shared library.
  static_assert(__GLIBC_PREREQ(2, 34));
  __nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"passwd", "group", "initgroups", "services"})
    __nss_configure_lookup(database, "files");
  // The host's openssl.cnf is written for its own OpenSSL, and may name providers or unknown settings.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

bool is_localhost(const char* name) {
  return name != nullptr && (strcasecmp(name, "localhost") == 0 || strcasecmp(name, "localhost.") == 0);
}

}  // namespace

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
extern "C" {

// A shared library would bring a second C library into the process. The first is OpenSSL's way to its
// modules, the second glibc's to those for NSS, gconv and IDN.
void* __wrap_dlopen(const char* /*file*/, int /*mode*/) { return nullptr; }
void* __wrap___libc_dlopen_mode(const char* /*file*/, int /*mode*/) { return nullptr; }

int __real_getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found);

/// `localhost` is the loopback address also without /etc/hosts (RFC 6761, section 6.3).
int __wrap_getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found) {
  if (!is_localhost(name)) return __real_getaddrinfo(name, service, hints, found);
  if (access("/etc/hosts", R_OK) == 0 && __real_getaddrinfo(name, service, hints, found) == 0) return 0;
  const bool wants_ipv6 = hints != nullptr && hints->ai_family == AF_INET6;
  return __real_getaddrinfo(wants_ipv6 ? "::1" : "127.0.0.1", service, hints, found);
}

/// OpenSSL calls these two unless SSL_CERT_FILE and SSL_CERT_DIR are set.
const char* __wrap_X509_get_default_cert_file() {
  for (const char* bundle : {
           "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Alpine, Arch
           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Red Hat, Fedora
           "/etc/pki/tls/certs/ca-bundle.crt",                   // older Red Hat
           "/etc/ssl/ca-bundle.pem",                             // SUSE
       }) {
    if (access(bundle, R_OK) == 0) return bundle;
  }
  return "/etc/ssl/cert.pem";  // Alpine without ca-certificates
}

const char* __wrap_X509_get_default_cert_dir() { return "/etc/ssl/certs"; }
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
