#include "lib/tls/openssl.h"

#include "lib/base/process.h"

namespace discovery::tls {
namespace {

constexpr const char* kLibrary = "libssl.so.3";  // brings libcrypto.so.3 along
static_assert(OPENSSL_SHLIB_VERSION == 3);

[[gnu::section(".note.dlopen"), gnu::used, gnu::aligned(4)]] constexpr base::LoadNote kNote = {
    .text = {R"([{"soname":["libssl.so.3"],"feature":"tls","description":"TLS","priority":"recommended"}])"}};

}  // namespace

std::string OpenSsl::last_error() const {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER)
    return "first record does not look like a TLS handshake";  // as Go says it: "wrong version" misleads
  const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "the connection was closed" : reason;
}

namespace {

void find_connections(base::LoadedLibrary& library, OpenSsl& api) {
  library.find("SSL_CTX_ctrl", api.SSL_CTX_ctrl);
  library.find("SSL_CTX_free", api.SSL_CTX_free);
  library.find("SSL_CTX_get_cert_store", api.SSL_CTX_get_cert_store);
  library.find("SSL_CTX_load_verify_locations", api.SSL_CTX_load_verify_locations);
  library.find("SSL_CTX_new", api.SSL_CTX_new);
  library.find("SSL_CTX_set_default_passwd_cb", api.SSL_CTX_set_default_passwd_cb);
  library.find("SSL_CTX_set_default_verify_paths", api.SSL_CTX_set_default_verify_paths);
  library.find("SSL_CTX_set_verify", api.SSL_CTX_set_verify);
  library.find("SSL_CTX_use_PrivateKey_file", api.SSL_CTX_use_PrivateKey_file);
  library.find("SSL_CTX_use_certificate_chain_file", api.SSL_CTX_use_certificate_chain_file);
  library.find("OPENSSL_cipher_name", api.OPENSSL_cipher_name);
  library.find("SSL_CTX_set_cipher_list", api.SSL_CTX_set_cipher_list);
  library.find("SSL_CTX_set_ciphersuites", api.SSL_CTX_set_ciphersuites);
  library.find("SSL_CTX_set_options", api.SSL_CTX_set_options);
  library.find("SSL_CTX_set_session_id_context", api.SSL_CTX_set_session_id_context);
  library.find("SSL_get0_peer_certificate", api.SSL_get0_peer_certificate);
  library.find("SSL_set_accept_state", api.SSL_set_accept_state);
  library.find("X509_check_host", api.X509_check_host);
  library.find("SSL_CTX_set_num_tickets", api.SSL_CTX_set_num_tickets);
  library.find("SSL_CTX_use_PrivateKey", api.SSL_CTX_use_PrivateKey);
  library.find("SSL_CTX_use_certificate", api.SSL_CTX_use_certificate);
  library.find("SSL_ctrl", api.SSL_ctrl);
  library.find("SSL_do_handshake", api.SSL_do_handshake);
  library.find("SSL_free", api.SSL_free);
  library.find("SSL_get0_param", api.SSL_get0_param);
  library.find("SSL_get_error", api.SSL_get_error);
  library.find("SSL_get_finished", api.SSL_get_finished);
  library.find("SSL_get_verify_result", api.SSL_get_verify_result);
  library.find("SSL_new", api.SSL_new);
  library.find("SSL_pending", api.SSL_pending);
  library.find("SSL_read_ex", api.SSL_read_ex);
  library.find("SSL_set1_host", api.SSL_set1_host);
  library.find("SSL_set_alpn_protos", api.SSL_set_alpn_protos);
  library.find("SSL_set_bio", api.SSL_set_bio);
  library.find("SSL_set_connect_state", api.SSL_set_connect_state);
  library.find("SSL_shutdown", api.SSL_shutdown);
  library.find("SSL_write_ex", api.SSL_write_ex);
  library.find("TLS_method", api.TLS_method);
}

void find_certificates(base::LoadedLibrary& library, OpenSsl& api) {
  library.find("ASN1_INTEGER_get_uint64", api.ASN1_INTEGER_get_uint64);
  library.find("ASN1_INTEGER_set_uint64", api.ASN1_INTEGER_set_uint64);
  library.find("ASN1_TIME_set", api.ASN1_TIME_set);
  library.find("ASN1_TIME_to_tm", api.ASN1_TIME_to_tm);
  library.find("GENERAL_NAMES_free", api.GENERAL_NAMES_free);
  library.find("PEM_read_bio_PrivateKey", api.PEM_read_bio_PrivateKey);
  library.find("PEM_read_bio_PUBKEY", api.PEM_read_bio_PUBKEY);
  library.find("PEM_read_bio_X509", api.PEM_read_bio_X509);
  library.find("PEM_read_bio_X509_REQ", api.PEM_read_bio_X509_REQ);
  library.find("PEM_write_bio_PrivateKey_traditional", api.PEM_write_bio_PrivateKey_traditional);
  library.find("PEM_write_bio_X509", api.PEM_write_bio_X509);
  library.find("PEM_write_bio_X509_REQ", api.PEM_write_bio_X509_REQ);
  library.find("X509V3_EXT_conf_nid", api.X509V3_EXT_conf_nid);
  library.find("X509V3_get_d2i", api.X509V3_get_d2i);
  library.find("X509_EXTENSION_free", api.X509_EXTENSION_free);
  library.find("X509_NAME_add_entry_by_txt", api.X509_NAME_add_entry_by_txt);
  library.find("X509_NAME_get_text_by_NID", api.X509_NAME_get_text_by_NID);
  library.find("X509_REQ_add_extensions", api.X509_REQ_add_extensions);
  library.find("X509_REQ_free", api.X509_REQ_free);
  library.find("X509_REQ_get0_pubkey", api.X509_REQ_get0_pubkey);
  library.find("X509_REQ_get_X509_PUBKEY", api.X509_REQ_get_X509_PUBKEY);
  library.find("X509_REQ_get_extensions", api.X509_REQ_get_extensions);
  library.find("X509_REQ_new", api.X509_REQ_new);
  library.find("X509_REQ_set_version", api.X509_REQ_set_version);
  library.find("X509_REQ_sign", api.X509_REQ_sign);
  library.find("X509_REQ_verify", api.X509_REQ_verify);
  library.find("X509_STORE_add_cert", api.X509_STORE_add_cert);
  library.find("X509_VERIFY_PARAM_set1_ip_asc", api.X509_VERIFY_PARAM_set1_ip_asc);
  library.find("CRYPTO_memdup", api.CRYPTO_memdup);
  library.find("EVP_PKEY_get1_encoded_public_key", api.EVP_PKEY_get1_encoded_public_key);
  library.find("OBJ_nid2obj", api.OBJ_nid2obj);
  library.find("X509_ALGOR_copy", api.X509_ALGOR_copy);
  library.find("X509_PUBKEY_get0_param", api.X509_PUBKEY_get0_param);
  library.find("X509_PUBKEY_set0_param", api.X509_PUBKEY_set0_param);
  library.find("X509_get_X509_PUBKEY", api.X509_get_X509_PUBKEY);
  library.find("X509_add_ext", api.X509_add_ext);
  library.find("X509_check_ca", api.X509_check_ca);
  library.find("X509_check_private_key", api.X509_check_private_key);
  library.find("X509_delete_ext", api.X509_delete_ext);
  library.find("X509_digest", api.X509_digest);
  library.find("X509_free", api.X509_free);
  library.find("X509_get0_authority_key_id", api.X509_get0_authority_key_id);
  library.find("X509_get0_pubkey", api.X509_get0_pubkey);
  library.find("X509_get0_subject_key_id", api.X509_get0_subject_key_id);
  library.find("X509_get_ext_by_NID", api.X509_get_ext_by_NID);
  library.find("X509_get_ext_d2i", api.X509_get_ext_d2i);
  library.find("X509_get_serialNumber", api.X509_get_serialNumber);
  library.find("X509_get_subject_name", api.X509_get_subject_name);
  library.find("X509_getm_notAfter", api.X509_getm_notAfter);
  library.find("X509_getm_notBefore", api.X509_getm_notBefore);
  library.find("X509_new", api.X509_new);
  library.find("X509_set_issuer_name", api.X509_set_issuer_name);
  library.find("X509_set_pubkey", api.X509_set_pubkey);
  library.find("X509_set_version", api.X509_set_version);
  library.find("X509_sign", api.X509_sign);
  library.find("X509_verify_cert_error_string", api.X509_verify_cert_error_string);
  library.find("d2i_PUBKEY", api.d2i_PUBKEY);
  library.find("i2d_PUBKEY", api.i2d_PUBKEY);
  library.find("i2d_X509_PUBKEY", api.i2d_X509_PUBKEY);
}

}  // namespace

Result<std::shared_ptr<const OpenSsl>> load_openssl() {
  base::LoadedLibrary library(kLibrary);
  auto api = std::make_shared<OpenSsl>();
  find_connections(library, *api);
  find_certificates(library, *api);
  library.find("BIO_ctrl", api->BIO_ctrl);
  library.find("BIO_ctrl_pending", api->BIO_ctrl_pending);
  library.find("BIO_free_all", api->BIO_free_all);
  library.find("BIO_new", api->BIO_new);
  library.find("BIO_new_mem_buf", api->BIO_new_mem_buf);
  library.find("BIO_s_mem", api->BIO_s_mem);
  library.find("BIO_write", api->BIO_write);
  library.find("CRYPTO_free", api->CRYPTO_free);
  library.find("ERR_clear_error", api->ERR_clear_error);
  library.find("ERR_get_error", api->ERR_get_error);
  library.find("ERR_reason_error_string", api->ERR_reason_error_string);
  library.find("EVP_Digest", api->EVP_Digest);
  library.find("EVP_DigestVerify", api->EVP_DigestVerify);
  library.find("EVP_DigestVerifyInit", api->EVP_DigestVerifyInit);
  library.find("EVP_MD_CTX_free", api->EVP_MD_CTX_free);
  library.find("EVP_MD_CTX_new", api->EVP_MD_CTX_new);
  library.find("EVP_PKEY_CTX_set_rsa_padding", api->EVP_PKEY_CTX_set_rsa_padding);
  library.find("EVP_PKEY_Q_keygen", api->EVP_PKEY_Q_keygen);
  library.find("EVP_PKEY_free", api->EVP_PKEY_free);
  library.find("EVP_PKEY_get_bits", api->EVP_PKEY_get_bits);
  library.find("EVP_PKEY_is_a", api->EVP_PKEY_is_a);
  library.find("EVP_sha1", api->EVP_sha1);
  library.find("EVP_sha256", api->EVP_sha256);
  library.find("EVP_sha384", api->EVP_sha384);
  library.find("EVP_sha512", api->EVP_sha512);
  library.find("OPENSSL_sk_free", api->OPENSSL_sk_free);
  library.find("OPENSSL_sk_new_null", api->OPENSSL_sk_new_null);
  library.find("OPENSSL_sk_num", api->OPENSSL_sk_num);
  library.find("OPENSSL_sk_pop_free", api->OPENSSL_sk_pop_free);
  library.find("OPENSSL_sk_push", api->OPENSSL_sk_push);
  library.find("OPENSSL_sk_value", api->OPENSSL_sk_value);
  if (Status status = library.status("TLS needs OpenSSL 3, Debian's libssl3"); !status.ok()) return status;
  return std::shared_ptr<const OpenSsl>(std::move(api));
}

}  // namespace discovery::tls
