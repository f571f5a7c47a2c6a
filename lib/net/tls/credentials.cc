#include "lib/net/tls/credentials.h"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <system_error>

#include "lib/foundation/base/user_text.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/os/paths.h"
#include "lib/foundation/os/settings.h"

namespace discovery::tls {
namespace {

constexpr std::size_t kMaxPemBytes = std::size_t{16} << 20;
constexpr std::size_t kMaxCaPathEntries = 10'000;

/// Adds all certificates of a PEM text; false if there is none.
bool add_certificates(const OpenSsl& api, SSL_CTX& context, const std::string& text) {
  const Handle<BIO> bio(api.BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), api.BIO_free_all);
  int count = 0;
  while (true) {
    const CertificateHandle one(api.PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr), api.X509_free);
    if (!one) break;
    count += api.X509_STORE_add_cert(api.SSL_CTX_get_cert_store(&context), one.get());
  }
  api.ERR_clear_error();
  return count > 0;
}

/// Nobody is asked for a passphrase: a program's terminal is its own.
int no_passphrase(char*, int, int, void*) { return 0; }

Status take_identity(const OpenSsl& api, SSL_CTX& context, const std::string& text) {
  const Handle<BIO> bio(api.BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), api.BIO_free_all);
  const auto next = [&] {
    return CertificateHandle(api.PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr), api.X509_free);
  };
  bool good = api.SSL_CTX_use_certificate(&context, next().get()) == 1;
  while (const CertificateHandle between = next())
    good = good && api.SSL_CTX_ctrl(&context, SSL_CTRL_CHAIN_CERT, 1, between.get()) == 1;
  good = good && api.SSL_CTX_use_PrivateKey(&context, read_key(api, text).get()) == 1 &&
         api.SSL_CTX_check_private_key(&context) == 1;
  return good ? Status() : invalid_argument("cannot use the issued certificate: " + api.last_error());
}

/// OpenSSL's file functions read neither UTF-16 nor CR line ends.
struct DecodedPem {
  std::string text{};
  bool converted = false;  ///< whether the file holds other bytes
};

DecodedPem decode_pem(const std::string& path) {
  if (std::error_code ignored; !std::filesystem::is_regular_file(os::native_path(path), ignored))
    return {};  // a pipe reads only once
  const Result<std::string> bytes = env::PosixFiles().read(path, kMaxPemBytes);
  const Result<std::string> text = base::decode_pem_file(bytes);
  return text.ok() ? DecodedPem{*text, *text != *bytes} : DecodedPem{};
}

enum class PemKind : std::uint8_t { kCertificate, kKey };

/// Why OpenSSL has just refused a file. Its own reasons, such as "no start line", rarely name the mistake.
std::string diagnose_pem(const OpenSsl& api, const std::string& path, PemKind wanted) {
  std::string reason = api.last_error();
  const Result<std::string> text = env::PosixFiles().read(path, kMaxPemBytes);
  if (!text.ok()) return text.status().message();
  const auto has = [&](std::string_view part) { return text->find(part) != std::string::npos; };
  if (text->empty()) return "the file is empty";
  if (has(std::string_view("B\0E\0G\0I\0N", 9))) return "the file is in UTF-16; save it as PEM in ASCII";
  if (!has("-----BEGIN ")) return "the file is not in PEM format; convert DER or PKCS#12 to PEM with openssl";
  const bool has_key = has("PRIVATE KEY-----"), has_certificate = has("CERTIFICATE-----");
  if (wanted == PemKind::kCertificate && !has_certificate)
    return has_key ? "the file holds a private key, not a certificate" : "the file holds no certificate";
  if (wanted == PemKind::kKey && !has_key)
    return has_certificate ? "the file holds a certificate, not a private key"
                           : "the file holds no private key";
  if (wanted == PemKind::kKey && (has("BEGIN ENCRYPTED") || has(",ENCRYPTED")))
    return "the key has a passphrase; remove it with `openssl pkey`";
  if (!has("\n-----END ")) return "the PEM text is truncated, indented, or lacks line feeds";
  return reason;
}

/// Adds the certificates of all files below `path`, whatever their names. Returns whether there were any.
Result<bool> add_directory(const OpenSsl& api, SSL_CTX& context, const std::string& path) {
  bool found = false;
  std::size_t entries = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator entry(os::native_path(path), error), end;
       !error && entry != end; entry.increment(error)) {
    if (++entries > kMaxCaPathEntries)
      return invalid_argument("it has more than " + std::to_string(kMaxCaPathEntries) + " entries");
    if (std::error_code dangling; !entry->is_regular_file(dangling)) continue;
    const Result<std::string> text =
        base::decode_pem_file(env::PosixFiles().read(os::path_text(entry->path()), kMaxPemBytes));
    if (!text.ok()) return text.status();
    found = add_certificates(api, context, *text) || found;
  }
  if (error == std::errc::not_a_directory)
    return api.SSL_CTX_load_verify_locations(&context, path.c_str(), nullptr) == 1;
  if (error) return invalid_argument(error.message());
  return found;
}

void add_system_roots(const OpenSsl& api, SSL_CTX& context) {
  if (const auto roots = os::root_certificates()) {
    for (const std::string& root : *roots) add_certificates(api, context, root);
  } else {
    api.SSL_CTX_set_default_verify_paths(&context);
  }
}

/// Go judges a leaf's purpose by its extended key usage alone; OpenSSL also by key usage and Netscape type.
template <std::uint32_t kUsage>
int verify_purpose(int verified, X509_STORE_CTX* chain) {
  if (verified == 1) return 1;
  const OpenSsl& api = **load_openssl();  // it is the caller, so it is loaded
  if (api.X509_STORE_CTX_get_error(chain) != X509_V_ERR_INVALID_PURPOSE ||
      api.X509_STORE_CTX_get_error_depth(chain) != 0)
    return 0;
  const std::uint32_t usage = api.X509_get_extended_key_usage(api.X509_STORE_CTX_get_current_cert(chain));
  if ((usage & (kUsage | XKU_ANYEKU)) == 0) return 0;
  api.X509_STORE_CTX_set_error(chain, X509_V_OK);
  return 1;
}

}  // namespace

Status load_trust(const OpenSsl& api, SSL_CTX& context, const Context::Options& options) {
  api.SSL_CTX_set_verify(&context,
                         options.verify ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_NONE,
                         options.serves ? &verify_purpose<XKU_SSL_CLIENT> : &verify_purpose<XKU_SSL_SERVER>);
  api.X509_STORE_set_flags(api.SSL_CTX_get_cert_store(&context), X509_V_FLAG_PARTIAL_CHAIN);
  const auto unreadable = [](const std::string& path, const std::string& why) {
    return invalid_argument("cannot read the certificates of " + path + ": " + why);
  };
  const DecodedPem roots = decode_pem(options.ca_file);
  const bool loaded = roots.converted && add_certificates(api, context, roots.text);
  if (!loaded && !options.ca_file.empty() &&
      api.SSL_CTX_load_verify_locations(&context, options.ca_file.c_str(), nullptr) != 1)
    return unreadable(options.ca_file, diagnose_pem(api, options.ca_file, PemKind::kCertificate));
  if (!options.ca_path.empty()) {
    const Result<bool> found = add_directory(api, context, options.ca_path);
    if (!found.ok()) return unreadable(options.ca_path, found.status().message());
    if (!*found && options.ca_file.empty()) return unreadable(options.ca_path, "it holds no PEM certificate");
  }
  if (!options.ca_text.empty() && !add_certificates(api, context, options.ca_text))
    return invalid_argument("the CA's PEM text contains no certificate");
  if (options.verify && options.ca_file.empty() && options.ca_path.empty() && options.ca_text.empty())
    add_system_roots(api, context);
  return {};
}

Status load_identity(const OpenSsl& api, SSL_CTX& context, const Context::Options& options) {
  if (!options.identity_text.empty()) return take_identity(api, context, options.identity_text);
  if (options.cert_file.empty() && options.key_file.empty()) return {};
  if (options.cert_file.empty() || options.key_file.empty())
    return invalid_argument("both client cert and client key must be provided");
  const std::string whose = options.serves ? "server" : "client";
  api.SSL_CTX_set_default_passwd_cb(&context, no_passphrase);
  const DecodedPem chain = decode_pem(options.cert_file), key = decode_pem(options.key_file);
  if ((chain.converted || key.converted) && take_identity(api, context, chain.text + "\n" + key.text).ok())
    return {};
  if (api.SSL_CTX_use_certificate_chain_file(&context, options.cert_file.c_str()) != 1) {
    return invalid_argument("cannot read the " + whose + " certificate " + options.cert_file + ": " +
                            diagnose_pem(api, options.cert_file, PemKind::kCertificate));
  }
  const std::string unusable = "cannot use the " + whose + " key " + options.key_file + ": ";
  if (api.SSL_CTX_use_PrivateKey_file(&context, options.key_file.c_str(), SSL_FILETYPE_PEM) != 1)
    return invalid_argument(unusable + diagnose_pem(api, options.key_file, PemKind::kKey));
  // Loading compares a key only with a certificate of the same algorithm.
  if (api.SSL_CTX_check_private_key(&context) == 1) return {};
  api.ERR_clear_error();
  return invalid_argument(unusable + "its type does not match the certificate " + options.cert_file);
}

}  // namespace discovery::tls
