#include <algorithm>
#include <cstddef>
#include <ctime>
#include <string>
#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/net/tls/certificate.h"
#include "lib/net/tls/openssl.h"

namespace discovery::tls {
namespace {

/// What the first PEM block of a text calls itself; empty: there is none (RFC 7468).
std::string_view label_of(std::string_view text) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  constexpr std::string_view kDashes = "-----";
  const std::size_t begin = text.find(kBegin);
  if (begin == std::string_view::npos) return {};
  text.remove_prefix(begin + kBegin.size());
  const std::string_view label = text.substr(0, text.find(kDashes));
  return text.find("-----END " + std::string(label) + "-----") == std::string_view::npos ? std::string_view()
                                                                                         : label;
}

/// Whether DNS could carry a name (RFC 1035, section 2.3.4).
bool is_host(std::string_view name) {
  constexpr std::size_t kMaxName = 253;
  constexpr std::size_t kMaxLabel = 63;
  if (name.ends_with('.')) name.remove_suffix(1);
  if (name.empty()) return true;
  const auto labels = base::split(name, '.');
  return name.size() <= kMaxName && std::all_of(labels.begin(), labels.end(), [](std::string_view label) {
           return !label.empty() && label.size() <= kMaxLabel;
         });
}

}  // namespace

Status check_key_pair(const std::string& certificate, const std::string& private_key) {
  constexpr int kMinRsaBits = 2048;  // Envoy silently refuses shorter ones
  const std::string_view label = label_of(private_key);
  if (label.empty()) return invalid_argument("failed to parse private key PEM");
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const KeyHandle key = read_key(api, private_key);
  if (!key && label == "RSA PRIVATE KEY") return invalid_argument("x509: failed to parse private key");
  if (key && api.EVP_PKEY_is_a(key.get(), "RSA") == 1 && api.EVP_PKEY_get_bits(key.get()) < kMinRsaBits)
    return invalid_argument("key length must be at least 2048 bits");
  if (const int bits =
          key && api.EVP_PKEY_is_a(key.get(), "EC") == 1 ? api.EVP_PKEY_get_bits(key.get()) : 256;
      bits != 256 && bits != 384 && bits != 521)
    return invalid_argument("the key's curve must be P-256, P-384 or P-521");
  if (label_of(certificate).empty()) return invalid_argument("failed to parse certificate PEM");
  const CertificateHandle read = read_certificate(api, certificate);
  if (!read) return invalid_argument("failed to parse certificate: x509: malformed certificate");
  if (!key) return invalid_argument("tls: failed to parse private key");
  EVP_PKEY* const public_key = api.X509_get0_pubkey(read.get());
  for (const char* const kind : {"RSA", "EC"}) {
    if (public_key != nullptr && api.EVP_PKEY_is_a(key.get(), kind) != api.EVP_PKEY_is_a(public_key, kind))
      return invalid_argument("tls: private key type does not match public key type");
  }
  const bool match = api.X509_check_private_key(read.get(), key.get()) == 1;
  api.ERR_clear_error();
  if (!match) return invalid_argument("tls: private key does not match public key");
  for (const std::string& host : hosts_of(api, read.get())) {
    if (!is_host(host)) return invalid_argument("host \"" + host + "\" must be a valid DNS hostname");
  }
  return {};
}

}  // namespace discovery::tls
