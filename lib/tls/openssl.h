#pragma once

/// \file
/// OpenSSL as it is used here. Its libraries are compiled against, but not linked: they are loaded when TLS
/// is first needed, since loading them alone costs 3 MB and 3 ms, and most agents speak no TLS.

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <discovery/status.h>

namespace discovery::tls {

/// The functions that are called, each with its own name and type. What OpenSSL has as a macro is called as
/// what the macro stands for. Threads: safe.
// NOLINTBEGIN(readability-identifier-naming)
struct OpenSsl {
  decltype(&::ASN1_INTEGER_get_uint64) ASN1_INTEGER_get_uint64;
  decltype(&::ASN1_INTEGER_set_uint64) ASN1_INTEGER_set_uint64;
  decltype(&::ASN1_TIME_set) ASN1_TIME_set;
  decltype(&::ASN1_TIME_to_tm) ASN1_TIME_to_tm;
  decltype(&::BIO_ctrl) BIO_ctrl;
  decltype(&::BIO_ctrl_pending) BIO_ctrl_pending;
  decltype(&::BIO_free_all) BIO_free_all;
  decltype(&::BIO_new) BIO_new;
  decltype(&::BIO_new_mem_buf) BIO_new_mem_buf;
  decltype(&::BIO_s_mem) BIO_s_mem;
  decltype(&::BIO_write) BIO_write;
  decltype(&::CRYPTO_free) CRYPTO_free;
  decltype(&::CRYPTO_memdup) CRYPTO_memdup;
  decltype(&::ERR_clear_error) ERR_clear_error;
  decltype(&::ERR_get_error) ERR_get_error;
  decltype(&::ERR_reason_error_string) ERR_reason_error_string;
  decltype(&::EVP_Digest) EVP_Digest;
  decltype(&::EVP_DigestVerify) EVP_DigestVerify;
  decltype(&::EVP_DigestVerifyInit) EVP_DigestVerifyInit;
  decltype(&::EVP_MD_CTX_free) EVP_MD_CTX_free;
  decltype(&::EVP_MD_CTX_new) EVP_MD_CTX_new;
  decltype(&::EVP_PKEY_CTX_set_rsa_padding) EVP_PKEY_CTX_set_rsa_padding;
  decltype(&::EVP_PKEY_Q_keygen) EVP_PKEY_Q_keygen;
  decltype(&::EVP_PKEY_free) EVP_PKEY_free;
  decltype(&::EVP_PKEY_get1_encoded_public_key) EVP_PKEY_get1_encoded_public_key;
  decltype(&::EVP_PKEY_get_bits) EVP_PKEY_get_bits;
  decltype(&::EVP_PKEY_is_a) EVP_PKEY_is_a;
  decltype(&::EVP_sha1) EVP_sha1;
  decltype(&::EVP_sha256) EVP_sha256;
  decltype(&::EVP_sha384) EVP_sha384;
  decltype(&::EVP_sha512) EVP_sha512;
  decltype(&::GENERAL_NAMES_free) GENERAL_NAMES_free;
  decltype(&::OBJ_nid2obj) OBJ_nid2obj;
  decltype(&::OPENSSL_cipher_name) OPENSSL_cipher_name;
  decltype(&::OPENSSL_sk_free) OPENSSL_sk_free;
  decltype(&::OPENSSL_sk_new_null) OPENSSL_sk_new_null;
  decltype(&::OPENSSL_sk_num) OPENSSL_sk_num;
  decltype(&::OPENSSL_sk_pop_free) OPENSSL_sk_pop_free;
  decltype(&::OPENSSL_sk_push) OPENSSL_sk_push;
  decltype(&::OPENSSL_sk_value) OPENSSL_sk_value;
  decltype(&::PEM_read_bio_PUBKEY) PEM_read_bio_PUBKEY;
  decltype(&::PEM_read_bio_PrivateKey) PEM_read_bio_PrivateKey;
  decltype(&::PEM_read_bio_X509) PEM_read_bio_X509;
  decltype(&::PEM_read_bio_X509_REQ) PEM_read_bio_X509_REQ;
  decltype(&::PEM_write_bio_PrivateKey_traditional) PEM_write_bio_PrivateKey_traditional;
  decltype(&::PEM_write_bio_X509) PEM_write_bio_X509;
  decltype(&::PEM_write_bio_X509_REQ) PEM_write_bio_X509_REQ;
  decltype(&::SSL_CTX_ctrl) SSL_CTX_ctrl;
  decltype(&::SSL_CTX_free) SSL_CTX_free;
  decltype(&::SSL_CTX_get_cert_store) SSL_CTX_get_cert_store;
  decltype(&::SSL_CTX_load_verify_locations) SSL_CTX_load_verify_locations;
  decltype(&::SSL_CTX_new) SSL_CTX_new;
  decltype(&::SSL_CTX_set_cipher_list) SSL_CTX_set_cipher_list;
  decltype(&::SSL_CTX_set_ciphersuites) SSL_CTX_set_ciphersuites;
  decltype(&::SSL_CTX_set_default_passwd_cb) SSL_CTX_set_default_passwd_cb;
  decltype(&::SSL_CTX_set_default_verify_paths) SSL_CTX_set_default_verify_paths;
  decltype(&::SSL_CTX_set_num_tickets) SSL_CTX_set_num_tickets;
  decltype(&::SSL_CTX_set_options) SSL_CTX_set_options;
  decltype(&::SSL_CTX_set_session_id_context) SSL_CTX_set_session_id_context;
  decltype(&::SSL_CTX_set_verify) SSL_CTX_set_verify;
  decltype(&::SSL_CTX_use_PrivateKey) SSL_CTX_use_PrivateKey;
  decltype(&::SSL_CTX_use_PrivateKey_file) SSL_CTX_use_PrivateKey_file;
  decltype(&::SSL_CTX_use_certificate) SSL_CTX_use_certificate;
  decltype(&::SSL_CTX_use_certificate_chain_file) SSL_CTX_use_certificate_chain_file;
  decltype(&::SSL_ctrl) SSL_ctrl;
  decltype(&::SSL_do_handshake) SSL_do_handshake;
  decltype(&::SSL_free) SSL_free;
  decltype(&::SSL_get0_param) SSL_get0_param;
  decltype(&::SSL_get0_peer_certificate) SSL_get0_peer_certificate;
  decltype(&::SSL_get_error) SSL_get_error;
  decltype(&::SSL_get_finished) SSL_get_finished;
  decltype(&::SSL_get_verify_result) SSL_get_verify_result;
  decltype(&::SSL_new) SSL_new;
  decltype(&::SSL_pending) SSL_pending;
  decltype(&::SSL_read_ex) SSL_read_ex;
  decltype(&::SSL_set1_host) SSL_set1_host;
  decltype(&::SSL_set_accept_state) SSL_set_accept_state;
  decltype(&::SSL_set_alpn_protos) SSL_set_alpn_protos;
  decltype(&::SSL_set_bio) SSL_set_bio;
  decltype(&::SSL_set_connect_state) SSL_set_connect_state;
  decltype(&::SSL_shutdown) SSL_shutdown;
  decltype(&::SSL_write_ex) SSL_write_ex;
  decltype(&::TLS_method) TLS_method;
  decltype(&::X509V3_EXT_conf_nid) X509V3_EXT_conf_nid;
  decltype(&::X509V3_get_d2i) X509V3_get_d2i;
  decltype(&::X509_ALGOR_copy) X509_ALGOR_copy;
  decltype(&::X509_EXTENSION_free) X509_EXTENSION_free;
  decltype(&::X509_NAME_add_entry_by_txt) X509_NAME_add_entry_by_txt;
  decltype(&::X509_NAME_get_text_by_NID) X509_NAME_get_text_by_NID;
  decltype(&::X509_PUBKEY_get0_param) X509_PUBKEY_get0_param;
  decltype(&::X509_PUBKEY_set0_param) X509_PUBKEY_set0_param;
  decltype(&::X509_REQ_add_extensions) X509_REQ_add_extensions;
  decltype(&::X509_REQ_free) X509_REQ_free;
  decltype(&::X509_REQ_get0_pubkey) X509_REQ_get0_pubkey;
  decltype(&::X509_REQ_get_X509_PUBKEY) X509_REQ_get_X509_PUBKEY;
  decltype(&::X509_REQ_get_extensions) X509_REQ_get_extensions;
  decltype(&::X509_REQ_new) X509_REQ_new;
  decltype(&::X509_REQ_set_version) X509_REQ_set_version;
  decltype(&::X509_REQ_sign) X509_REQ_sign;
  decltype(&::X509_REQ_verify) X509_REQ_verify;
  decltype(&::X509_STORE_add_cert) X509_STORE_add_cert;
  decltype(&::X509_VERIFY_PARAM_set1_ip_asc) X509_VERIFY_PARAM_set1_ip_asc;
  decltype(&::X509_add_ext) X509_add_ext;
  decltype(&::X509_check_ca) X509_check_ca;
  decltype(&::X509_check_host) X509_check_host;
  decltype(&::X509_check_private_key) X509_check_private_key;
  decltype(&::X509_delete_ext) X509_delete_ext;
  decltype(&::X509_digest) X509_digest;
  decltype(&::X509_free) X509_free;
  decltype(&::X509_get0_authority_key_id) X509_get0_authority_key_id;
  decltype(&::X509_get0_pubkey) X509_get0_pubkey;
  decltype(&::X509_get0_subject_key_id) X509_get0_subject_key_id;
  decltype(&::X509_get_X509_PUBKEY) X509_get_X509_PUBKEY;
  decltype(&::X509_get_ext_by_NID) X509_get_ext_by_NID;
  decltype(&::X509_get_ext_d2i) X509_get_ext_d2i;
  decltype(&::X509_get_serialNumber) X509_get_serialNumber;
  decltype(&::X509_get_subject_name) X509_get_subject_name;
  decltype(&::X509_getm_notAfter) X509_getm_notAfter;
  decltype(&::X509_getm_notBefore) X509_getm_notBefore;
  decltype(&::X509_new) X509_new;
  decltype(&::X509_set_issuer_name) X509_set_issuer_name;
  decltype(&::X509_set_pubkey) X509_set_pubkey;
  decltype(&::X509_set_version) X509_set_version;
  decltype(&::X509_sign) X509_sign;
  decltype(&::X509_verify_cert_error_string) X509_verify_cert_error_string;
  decltype(&::d2i_PUBKEY) d2i_PUBKEY;
  decltype(&::i2d_PUBKEY) i2d_PUBKEY;
  decltype(&::i2d_X509_PUBKEY) i2d_X509_PUBKEY;

  /// What OpenSSL has to say of the last failure on this thread; its queue is empty then.
  std::string last_error() const;
};
// NOLINTEND(readability-identifier-naming)

/// Loads the libraries, which then stay until the process ends. kUnavailable if they are not installed.
/// Blocks: reads them, the first time. Threads: safe.
Result<std::shared_ptr<const OpenSsl>> load_openssl();

// --- X.509 -------------------------------------------------------------------------------------------------
// What is made of OpenSSL's objects here and in other files of this room.

/// Frees by the function of the loaded library.
template <class T>
using Handle = std::unique_ptr<T, void (*)(T*)>;

using KeyHandle = Handle<EVP_PKEY>;
using CertificateHandle = Handle<X509>;

/// Bytes as "a0:0a:...".
std::string colon_hex(std::span<const unsigned char> bytes);

/// The first key, or certificate, of a PEM text; null: there is none. A key is not asked for a password.
KeyHandle read_key(const OpenSsl& api, const std::string& pem);
CertificateHandle read_certificate(const OpenSsl& api, const std::string& pem);

/// Which hosts a certificate is for, by name: its common name first, which may be empty.
std::vector<std::string> hosts_of(const OpenSsl& api, X509* certificate);

/// The URIs that a certificate is for.
std::vector<std::string> uris_of(const OpenSsl& api, X509* certificate);

}  // namespace discovery::tls
