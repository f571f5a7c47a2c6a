#include "lib/net/tls/certificate.h"

#include <arpa/inet.h>

#include <array>
#include <cstddef>
#include <ctime>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/tls/openssl.h"

namespace discovery::tls {
namespace {

using Bio = std::unique_ptr<BIO, decltype(&::BIO_free_all)>;
using Request = Handle<X509_REQ>;

constexpr long kVersion3 = 2;

using Extension = Handle<X509_EXTENSION>;

/// Null on failure.
Handle<ASN1_STRING> asn1_string(const OpenSsl& api, int type, std::string_view bytes) {
  Handle<ASN1_STRING> string(api.ASN1_STRING_type_new(type), api.ASN1_STRING_free);
  if (string && api.ASN1_STRING_set(string.get(), bytes.data(), static_cast<int>(bytes.size())) != 1)
    string.reset();
  return string;
}

/// Subject Alternative Name (RFC 5280, section 4.2.1.6); null on failure. The names are untrusted, so they
/// never pass through OpenSSL's configuration syntax, where a comma starts another name.
Extension alternative_names(const OpenSsl& api, const RequestedNames& names, bool critical) {
  const Handle<GENERAL_NAMES> list(api.GENERAL_NAMES_new(), api.GENERAL_NAMES_free);
  const auto add = [&](int kind, int type, const std::vector<std::string>& values) {
    for (const std::string& value : values) {
      Handle<ASN1_STRING> string = asn1_string(api, type, value);
      GENERAL_NAME* const name = string ? api.GENERAL_NAME_new() : nullptr;
      if (name == nullptr) return false;
      api.GENERAL_NAME_set0_value(name, kind, string.release());
      if (api.OPENSSL_sk_push(reinterpret_cast<OPENSSL_STACK*>(list.get()), name) <= 0) {
        api.GENERAL_NAME_free(name);
        return false;
      }
    }
    return true;
  };
  const bool complete = list && add(GEN_DNS, V_ASN1_IA5STRING, names.dns) &&
                        add(GEN_IPADD, V_ASN1_OCTET_STRING, names.addresses) &&
                        add(GEN_URI, V_ASN1_IA5STRING, names.uris);
  return {complete ? api.X509V3_EXT_i2d(NID_subject_alt_name, critical ? 1 : 0, list.get()) : nullptr,
          api.X509_EXTENSION_free};
}

/// Authority Key Identifier (RFC 5280, section 4.2.1.1); null on failure.
Extension authority_key_id(const OpenSsl& api, std::string_view key_id) {
  const Handle<AUTHORITY_KEYID> id(api.AUTHORITY_KEYID_new(), api.AUTHORITY_KEYID_free);
  if (id) id->keyid = asn1_string(api, V_ASN1_OCTET_STRING, key_id).release();
  const bool complete = id && id->keyid != nullptr;
  return {complete ? api.X509V3_EXT_i2d(NID_authority_key_identifier, 0, id.get()) : nullptr,
          api.X509_EXTENSION_free};
}

/// SHA-256 of a public key's bytes, which `write` allocates; as Go's x509.MarshalPKIXPublicKey() has it.
template <class Write>
std::string hash_written(const OpenSsl& api, Write write) {
  unsigned char* der = nullptr;
  const int size = write(&der);
  if (size <= 0) return {};
  std::string id = base::sha256({reinterpret_cast<const char*>(der), static_cast<std::size_t>(size)});
  api.CRYPTO_free(der, OPENSSL_FILE, OPENSSL_LINE);
  return id;
}
std::string key_id_of(const OpenSsl& api, EVP_PKEY* key) {
  return hash_written(api, [&](unsigned char** der) { return api.i2d_PUBKEY(key, der); });
}
/// The same without encoding the key anew, which takes ten times as long.
std::string key_id_of(const OpenSsl& api, X509_REQ* request) {
  return hash_written(api, [&](unsigned char** der) {
    return api.i2d_X509_PUBKEY(api.X509_REQ_get_X509_PUBKEY(request), der);
  });
}

std::string_view text_of(const OpenSsl& api, const ASN1_STRING* text) {
  const int size = text == nullptr ? 0 : api.ASN1_STRING_length(text);
  if (size <= 0) return {};
  return {reinterpret_cast<const char*>(api.ASN1_STRING_get0_data(text)), static_cast<std::size_t>(size)};
}
std::string hex_of(std::string_view bytes) {
  return colon_hex({reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size()});
}

/// Writes one object as PEM; empty if that fails.
template <class Write>
std::string to_pem(const OpenSsl& api, Write write) {
  const Bio bio(api.BIO_new(api.BIO_s_mem()), api.BIO_free_all);
  if (!bio || write(bio.get()) != 1) return {};
  char* bytes = nullptr;
  const long size = api.BIO_ctrl(bio.get(), BIO_CTRL_INFO, 0, &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

Status failure(const OpenSsl& api, std::string_view what) {
  return {Code::kInternal, "cannot create " + std::string(what) + ": " + api.last_error()};
}

/// One certificate in the making; the first failure counts.
class Maker {
 public:
  /// Begins from nothing, or from another certificate.
  Maker(const OpenSsl& api, CertificateHandle certificate)
      : api_(api), certificate_(std::move(certificate)), ok_(certificate_ != nullptr) {}

  X509* get() const { return certificate_.get(); }
  void require(bool condition) { ok_ = ok_ && condition; }

  void set(const Terms& terms) {
    require(ok_ && api_.X509_set_version(get(), kVersion3) == 1 &&
            api_.ASN1_INTEGER_set_uint64(api_.X509_get_serialNumber(get()), terms.serial_number) == 1 &&
            api_.ASN1_TIME_set(api_.X509_getm_notBefore(get()),
                               terms.not_before.time_since_epoch().count()) != nullptr &&
            api_.ASN1_TIME_set(api_.X509_getm_notAfter(get()), terms.not_after.time_since_epoch().count()) !=
                nullptr);
  }
  void set_subject(const std::string& common_name) {
    const Handle<X509_NAME> name(api_.X509_NAME_new(), api_.X509_NAME_free);
    const auto* const text = reinterpret_cast<const unsigned char*>(common_name.c_str());
    require(ok_ && name &&
            api_.X509_NAME_add_entry_by_txt(name.get(), "CN", MBSTRING_UTF8, text, -1, -1, 0) == 1 &&
            api_.X509_set_subject_name(get(), name.get()) == 1);
  }
  void extend(const Extension& extension) {
    require(ok_ && extension && api_.X509_add_ext(get(), extension.get(), -1) == 1);
  }
  void extend(int kind, const std::string& value) {
    extend(
        Extension(api_.X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str()), api_.X509_EXTENSION_free));
  }
  void identify(std::string_view own_key, std::string_view issuers_key) {
    extend(NID_subject_key_identifier, hex_of(own_key));
    name_issuer(issuers_key);
  }
  void name_issuer(std::string_view key) { extend(authority_key_id(api_, key)); }
  void drop(int kind) {
    if (!ok_) return;
    const int at = api_.X509_get_ext_by_NID(get(), kind, -1);
    if (at >= 0) api_.X509_EXTENSION_free(api_.X509_delete_ext(get(), at));
  }

  Result<std::string> sign(EVP_PKEY* key) {
    require(ok_ && api_.X509_sign(get(), key, api_.EVP_sha256()) > 0);
    std::string pem;
    if (ok_) pem = to_pem(api_, [&](BIO* out) { return api_.PEM_write_bio_X509(out, get()); });
    if (pem.empty()) return failure(api_, "a certificate");
    return pem;
  }

 private:
  const OpenSsl& api_;
  CertificateHandle certificate_;
  bool ok_;
};

std::chrono::sys_seconds moment(const OpenSsl& api, const ASN1_TIME* time) {
  std::tm parts{};
  if (api.ASN1_TIME_to_tm(time, &parts) != 1) return {};
  return std::chrono::sys_seconds(std::chrono::seconds(::timegm(&parts)));
}

/// The names of a kind, of a list that a certificate or a request has.
std::vector<std::string> names_in(const OpenSsl& api, const GENERAL_NAMES* names, int kind) {
  std::vector<std::string> found;
  const auto* const list = reinterpret_cast<const OPENSSL_STACK*>(names);
  const int size = names == nullptr ? 0 : api.OPENSSL_sk_num(list);
  for (int at = 0; at < size; ++at) {
    const auto* const name = static_cast<const GENERAL_NAME*>(api.OPENSSL_sk_value(list, at));
    if (name->type == kind) found.emplace_back(text_of(api, name->d.ia5));
  }
  return found;
}

/// A request's extensions, to be read and then freed.
class Extensions {
 public:
  Extensions(const OpenSsl& api, X509_REQ* request)
      : api_(api), list_(api.X509_REQ_get_extensions(request)) {}
  ~Extensions() {
    const auto free = reinterpret_cast<OPENSSL_sk_freefunc>(api_.X509_EXTENSION_free);
    api_.OPENSSL_sk_pop_free(reinterpret_cast<OPENSSL_STACK*>(list_), free);
  }
  Extensions(const Extensions&) = delete;
  Extensions& operator=(const Extensions&) = delete;

  Handle<GENERAL_NAMES> names() const {
    void* const names =
        list_ == nullptr ? nullptr : api_.X509V3_get_d2i(list_, NID_subject_alt_name, nullptr, nullptr);
    return {static_cast<GENERAL_NAMES*>(names), api_.GENERAL_NAMES_free};
  }

 private:
  const OpenSsl& api_;
  STACK_OF(X509_EXTENSION) * list_;
};

Request read_request(const OpenSsl& api, const std::string& pem) {
  const Bio bio(api.BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), api.BIO_free_all);
  Request request(api.PEM_read_bio_X509_REQ(bio.get(), nullptr, nullptr, nullptr), api.X509_REQ_free);
  api.ERR_clear_error();
  return request;
}

KeyHandle make_key(const OpenSsl& api, std::string_view type, std::int64_t bits) {
  EVP_PKEY* key = nullptr;
  if (type == "rsa") {
    key = api.EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", static_cast<std::size_t>(bits));
  } else {
    const std::string curve = "P-" + std::to_string(bits);
    key = api.EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve.c_str());
  }
  return {key, api.EVP_PKEY_free};
}

/// In the form that names the kind of key, as Go's programs write it.
std::string key_to_pem(const OpenSsl& api, EVP_PKEY* key) {
  return to_pem(api, [&](BIO* out) {
    return api.PEM_write_bio_PrivateKey_traditional(out, key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

/// \name Public keys as they are encoded already
/// X509_set_pubkey() encodes one and decodes it again, which takes longer than all the rest of a certificate.
/// @{
/// Of the curve P-256. Takes over `bytes`.
bool set_point(const OpenSsl& api, X509_PUBKEY* to, unsigned char* bytes, int size) {
  const bool set = bytes != nullptr &&
                   api.X509_PUBKEY_set0_param(to, api.OBJ_nid2obj(NID_X9_62_id_ecPublicKey), V_ASN1_OBJECT,
                                              api.OBJ_nid2obj(NID_X9_62_prime256v1), bytes, size) == 1;
  if (!set) api.CRYPTO_free(bytes, OPENSSL_FILE, OPENSSL_LINE);
  return set;
}

bool set_public_key(const OpenSsl& api, X509_PUBKEY* to, EVP_PKEY* p256) {
  unsigned char* bytes = nullptr;
  const std::size_t size = api.EVP_PKEY_get1_encoded_public_key(p256, &bytes);
  return set_point(api, to, bytes, static_cast<int>(size));
}

/// Of any kind.
bool copy_public_key(const OpenSsl& api, X509_PUBKEY* to, const X509_PUBKEY* from) {
  const unsigned char* bytes = nullptr;
  int size = 0;
  X509_ALGOR* kind = nullptr;
  X509_ALGOR* own_kind = nullptr;
  if (api.X509_PUBKEY_get0_param(nullptr, &bytes, &size, &kind, from) != 1) return false;
  void* const copy = api.CRYPTO_memdup(bytes, static_cast<std::size_t>(size), OPENSSL_FILE, OPENSSL_LINE);
  return set_point(api, to, static_cast<unsigned char*>(copy), size) &&
         api.X509_PUBKEY_get0_param(nullptr, nullptr, nullptr, &own_kind, to) == 1 &&
         api.X509_ALGOR_copy(own_kind, kind) == 1;
}
/// @}

/// Whoever made the request has the key, if this is well.
Result<RequestedNames> names_of(const OpenSsl& api, X509_REQ* request) {
  if (request == nullptr) return invalid_argument("no PEM-encoded data found");
  EVP_PKEY* const key = api.X509_REQ_get0_pubkey(request);
  const bool genuine = key != nullptr && api.X509_REQ_verify(request, key) == 1;
  api.ERR_clear_error();
  if (!genuine) return invalid_argument("the certificate signing request is not signed with its own key");
  const Extensions extensions(api, request);
  const Handle<GENERAL_NAMES> names = extensions.names();
  RequestedNames result;
  result.uris = names_in(api, names.get(), GEN_URI);
  result.dns = names_in(api, names.get(), GEN_DNS);
  result.emails = names_in(api, names.get(), GEN_EMAIL);
  result.addresses = names_in(api, names.get(), GEN_IPADD);
  return result;
}

/// Adds the names to a request that has its public key, and signs it. Returns PEM; empty on failure.
std::string finish_request(const OpenSsl& api, X509_REQ* request, const RequestedNames& names,
                           EVP_PKEY* key) {
  const Extension extension = alternative_names(api, names, /*critical=*/true);
  OPENSSL_STACK* const list = api.OPENSSL_sk_new_null();
  const bool named =
      extension != nullptr && list != nullptr && api.OPENSSL_sk_push(list, extension.get()) > 0 &&
      api.X509_REQ_add_extensions(request, reinterpret_cast<STACK_OF(X509_EXTENSION)*>(list)) == 1;
  api.OPENSSL_sk_free(list);
  if (!named || api.X509_REQ_set_version(request, 0) != 1 ||
      api.X509_REQ_sign(request, key, api.EVP_sha256()) <= 0)
    return {};
  return to_pem(api, [&](BIO* out) { return api.PEM_write_bio_X509_REQ(out, request); });
}

}  // namespace

struct LoadedIssuer {
  const OpenSsl* api;
  CertificateHandle certificate;
  KeyHandle key;
  std::string key_id;  ///< as its certificate names it
};

Result<LoadedIssuerPtr> load_issuer(const Issuer& issuer) {
  auto api = load_openssl();
  if (!api.ok()) return api.status();
  auto loaded = std::make_shared<LoadedIssuer>(LoadedIssuer{
      *api, read_certificate(**api, issuer.certificate), read_key(**api, issuer.private_key), {}});
  if (!loaded->certificate || !loaded->key)
    return invalid_argument("the issuer's certificate or key is invalid");
  loaded->key_id = text_of(**api, (*api)->X509_get0_subject_key_id(loaded->certificate.get()));
  if (loaded->key_id.empty()) loaded->key_id = key_id_of(**api, loaded->key.get());
  return LoadedIssuerPtr(std::move(loaded));
}

std::string colon_hex(std::span<const unsigned char> bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  text.reserve(3 * bytes.size());
  for (const unsigned char byte : bytes) {
    if (!text.empty()) text += ':';
    text += kDigits[byte >> 4U];
    text += kDigits[byte & 15U];
  }
  return text;
}

KeyHandle read_key(const OpenSsl& api, const std::string& pem) {
  const Bio bio(api.BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), api.BIO_free_all);
  const auto no_password = [](char*, int, int, void*) { return -1; };
  KeyHandle key(api.PEM_read_bio_PrivateKey(bio.get(), nullptr, no_password, nullptr), api.EVP_PKEY_free);
  api.ERR_clear_error();
  return key;
}

CertificateHandle read_certificate(const OpenSsl& api, const std::string& pem) {
  const Bio bio(api.BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), api.BIO_free_all);
  CertificateHandle certificate(api.PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr), api.X509_free);
  api.ERR_clear_error();
  return certificate;
}

std::vector<std::string> hosts_of(const OpenSsl& api, X509* certificate) {
  constexpr int kMaxName = 1024;
  std::array<char, kMaxName> common_name{};
  api.X509_NAME_get_text_by_NID(api.X509_get_subject_name(certificate), NID_commonName, common_name.data(),
                                kMaxName);
  const Handle<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(api.X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      api.GENERAL_NAMES_free);
  std::vector<std::string> hosts = names_in(api, names.get(), GEN_DNS);
  hosts.insert(hosts.begin(), common_name.data());
  api.ERR_clear_error();
  return hosts;
}

std::vector<std::string> uris_of(const OpenSsl& api, X509* certificate) {
  const Handle<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(api.X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      api.GENERAL_NAMES_free);
  return names_in(api, names.get(), GEN_URI);
}

Result<std::string> make_private_key(std::string_view type, std::int64_t bits) {
  const auto api = load_openssl();
  if (!api.ok()) return api.status();
  const KeyHandle key = make_key(**api, type, bits);
  std::string pem = key ? key_to_pem(**api, key.get()) : std::string();
  if (pem.empty()) return failure(**api, "a key");
  return pem;
}

Result<CertificateFacts> inspect_certificate(const std::string& certificate) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const CertificateHandle read = read_certificate(api, certificate);
  X509* const it = read.get();
  EVP_PKEY* const key = it == nullptr ? nullptr : api.X509_get0_pubkey(it);
  if (key == nullptr) return invalid_argument("not a certificate");
  CertificateFacts facts;
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned length = 0;
  if (api.X509_digest(it, api.EVP_sha1(), digest.data(), &length) != 1) return failure(api, "a digest");
  facts.fingerprint = colon_hex(std::span(digest).first(length));
  facts.key_id = hex_of(text_of(api, api.X509_get0_subject_key_id(it)));
  facts.issuer_key_id = hex_of(text_of(api, api.X509_get0_authority_key_id(it)));
  const ASN1_INTEGER* const serial = api.X509_get_serialNumber(it);
  facts.serial_number = hex_of(text_of(api, serial));
  if (api.ASN1_INTEGER_get_uint64(&facts.serial, serial) != 1) facts.serial = 0;
  facts.not_before = moment(api, api.X509_getm_notBefore(it));
  facts.not_after = moment(api, api.X509_getm_notAfter(it));
  facts.key_type = api.EVP_PKEY_is_a(key, "RSA") == 1 ? "rsa" : "ec";
  facts.key_bits = api.EVP_PKEY_get_bits(key);
  facts.authority = api.X509_check_ca(it) > 0;
  facts.uris = uris_of(api, it);
  facts.hosts = hosts_of(api, it);
  const Handle<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(api.X509_get_ext_d2i(it, NID_subject_alt_name, nullptr, nullptr)),
      api.GENERAL_NAMES_free);
  for (const std::string& bytes : names_in(api, names.get(), GEN_IPADD)) {
    const int family = bytes.size() == sizeof(in_addr)    ? AF_INET
                       : bytes.size() == sizeof(in6_addr) ? AF_INET6
                                                          : AF_UNSPEC;
    if (std::array<char, INET6_ADDRSTRLEN> text{};
        ::inet_ntop(family, bytes.data(), text.data(), text.size()) != nullptr)
      facts.addresses.emplace_back(text.data());
  }
  api.ERR_clear_error();
  return facts;
}

Result<std::string> make_root_certificate(const RootSubject& subject, const std::string& private_key) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const KeyHandle key = read_key(api, private_key);
  if (!key) return invalid_argument("not a private key");
  Maker maker(api, {api.X509_new(), api.X509_free});
  maker.set({subject.serial_number, subject.not_before, subject.not_after});
  maker.set_subject(subject.common_name);
  maker.require(api.X509_set_issuer_name(maker.get(), api.X509_get_subject_name(maker.get())) == 1 &&
                api.X509_set_pubkey(maker.get(), key.get()) == 1);
  maker.extend(NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign");
  maker.extend(NID_basic_constraints, "critical,CA:TRUE");
  const std::string key_id = key_id_of(api, key.get());
  maker.identify(key_id, key_id);
  std::string constraints;
  for (const std::string& domain : subject.permitted_domains) {
    // Also keeps OpenSSL's configuration syntax out of the value.
    if (domain.empty() || base::to_lower(domain).find_first_not_of(
                              "abcdefghijklmnopqrstuvwxyz0123456789.-_") != std::string::npos)
      return invalid_argument("the name constraint " + base::go_quote(domain) + " is not a DNS domain");
    constraints += ",permitted;DNS:" + domain;
  }
  if (!constraints.empty()) maker.extend(NID_name_constraints, "critical" + constraints);
  RequestedNames names;
  names.uris.push_back(subject.uri);
  maker.extend(alternative_names(api, names, /*critical=*/false));
  return maker.sign(key.get());
}

Result<SigningRequest> make_signing_request(const std::string& uri, const std::vector<std::string>& hosts) {
  constexpr std::int64_t kBits = 256;
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const KeyHandle key = make_key(api, "ec", kBits);
  const Request request(api.X509_REQ_new(), api.X509_REQ_free);
  if (!key || !request) return failure(api, "a key");
  RequestedNames names;
  names.uris.push_back(uri);
  for (const std::string& host : hosts) {
    if (const auto address = base::IpAddress::parse_exact(host)) {
      names.addresses.emplace_back(address->bytes().begin(), address->bytes().end());
    } else {
      names.dns.push_back(host);
    }
  }
  SigningRequest result;
  if (set_public_key(api, api.X509_REQ_get_X509_PUBKEY(request.get()), key.get()))
    result = {finish_request(api, request.get(), names, key.get()), key_to_pem(api, key.get())};
  if (result.request.empty() || result.private_key.empty())
    return failure(api, "a certificate signing request");
  return result;
}

Result<RequestedNames> read_signing_request(const std::string& request) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  return names_of(api, read_request(api, request).get());
}

Result<std::string> sign_leaf(const std::string& request, const LoadedIssuer& issuer, const Terms& terms,
                              const std::function<Status(RequestedNames&)>& check) {
  const OpenSsl& api = *issuer.api;
  const Request read = read_request(api, request);
  Result<RequestedNames> names = names_of(api, read.get());
  if (!names.ok()) return names.status();
  if (Status status = check(*names); !status.ok()) return status;
  Maker maker(api, {api.X509_new(), api.X509_free});
  maker.set(terms);
  // OpenSSL 4 returns it as const, but X509_set_pubkey would encode the key anew.
  auto* const public_key = const_cast<X509_PUBKEY*>(api.X509_get_X509_PUBKEY(maker.get()));
  maker.require(api.X509_set_issuer_name(maker.get(), api.X509_get_subject_name(issuer.certificate.get())) ==
                    1 &&
                copy_public_key(api, public_key, api.X509_REQ_get_X509_PUBKEY(read.get())));
  maker.extend(NID_key_usage, "critical,digitalSignature,keyEncipherment,dataEncipherment,keyAgreement");
  maker.extend(NID_ext_key_usage, "clientAuth,serverAuth");
  maker.extend(NID_basic_constraints, "critical,CA:FALSE");
  maker.identify(key_id_of(api, read.get()), issuer.key_id);
  // It names nobody but here, so that whoever does not understand this must refuse it.
  maker.extend(alternative_names(api, *names, /*critical=*/true));
  return maker.sign(issuer.key.get());
}

Result<std::string> cross_sign(const std::string& root, const Issuer& issuer, const Terms& terms) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const Result<LoadedIssuerPtr> signer = load_issuer(issuer);
  if (!signer.ok()) return signer.status();
  Maker maker(api, read_certificate(api, root));
  maker.set(terms);
  if (maker.get() == nullptr) return invalid_argument("not a certificate");
  maker.require(
      api.X509_set_issuer_name(maker.get(), api.X509_get_subject_name((*signer)->certificate.get())) == 1);
  maker.drop(NID_authority_key_identifier);
  maker.name_issuer((*signer)->key_id);
  return maker.sign((*signer)->key.get());
}

Result<std::string> make_intermediate_request(const std::string& uri, const std::string& private_key) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const KeyHandle key = read_key(api, private_key);
  if (!key) return invalid_argument("the private key cannot be parsed");
  const Request request(api.X509_REQ_new(), api.X509_REQ_free);
  const CertificateHandle encoded(api.X509_new(), api.X509_free);  // encodes a public key of any type
  RequestedNames names;
  names.uris.push_back(uri);
  std::string pem;
  if (request && encoded && api.X509_set_pubkey(encoded.get(), key.get()) == 1 &&
      copy_public_key(api, api.X509_REQ_get_X509_PUBKEY(request.get()),
                      api.X509_get_X509_PUBKEY(encoded.get())))
    pem = finish_request(api, request.get(), names, key.get());
  if (pem.empty()) return failure(api, "a certificate signing request");
  return pem;
}

Result<std::string> sign_intermediate(const std::string& request, const std::string& uri,
                                      const Issuer& issuer, const Terms& terms) {
  const Result<LoadedIssuerPtr> signer = load_issuer(issuer);
  if (!signer.ok()) return signer.status();
  const OpenSsl& api = *(*signer)->api;
  const Request read = read_request(api, request);
  const Result<RequestedNames> requested = names_of(api, read.get());
  if (!requested.ok()) return requested.status();
  for (const std::string& other : requested->uris) {
    if (!base::equal_ignoring_case(other, uri))
      return invalid_argument("the CSR names " + base::go_quote(other) + " instead of the trust domain " +
                              uri);
  }
  Maker maker(api, {api.X509_new(), api.X509_free});
  if (maker.get() == nullptr) return failure(api, "a certificate");
  maker.set(terms);
  maker.set_subject("sec-" + std::to_string(terms.serial_number) + ".consul.ca");
  maker.require(
      api.X509_set_issuer_name(maker.get(), api.X509_get_subject_name((*signer)->certificate.get())) == 1 &&
      api.X509_set_pubkey(maker.get(), api.X509_REQ_get0_pubkey(read.get())) == 1);
  maker.extend(NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign");
  maker.extend(NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  maker.identify(key_id_of(api, read.get()), (*signer)->key_id);
  RequestedNames names;
  names.uris.push_back(uri);
  maker.extend(alternative_names(api, names, /*critical=*/false));
  return maker.sign((*signer)->key.get());
}

bool has_matching_key(const LoadedIssuer& issuer) {
  const bool matches = issuer.api->X509_check_private_key(issuer.certificate.get(), issuer.key.get()) == 1;
  issuer.api->ERR_clear_error();
  return matches;
}

}  // namespace discovery::tls
