#include "lib/node/tls/certificates.h"

#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include "lib/foundation/base/user_text.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/net/tls/certificate.h"
#include "lib/net/tls/connection.h"

namespace discovery::node {
namespace {

struct FiledCertificate {
  tls::CertificateFacts facts;
  std::string path;
};
using FiledCertificates = std::vector<FiledCertificate>;

void add_pem_text(std::string_view text, const std::string& path, FiledCertificates& certificates) {
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----", kEnd = "-----END CERTIFICATE-----";
  for (std::size_t begin = text.find(kBegin); begin != std::string_view::npos;) {
    const std::size_t end = text.find(kEnd, begin);
    if (end == std::string_view::npos) return;
    auto facts = tls::inspect_certificate(std::string(text.substr(begin, end + kEnd.size() - begin)) + "\n");
    if (facts.ok()) certificates.push_back({*std::move(facts), path});
    begin = text.find(kBegin, end);
  }
}

void add_pem_file(const std::string& path, FiledCertificates& certificates) {
  constexpr std::size_t kMaxBytes = std::size_t{16} << 20;
  if (std::error_code ignored; path.empty() || !std::filesystem::is_regular_file(path, ignored)) return;
  const Result<std::string> text = base::decode_pem_file(env::PosixFiles().read(path, kMaxBytes));
  if (text.ok()) add_pem_text(*text, path, certificates);
}

FiledCertificates trust_anchors(const agent::TlsStanza& stanza) {
  constexpr std::size_t kMaxEntries = 10'000;
  FiledCertificates anchors;
  add_pem_text(stanza.ca_text, "", anchors);
  add_pem_file(stanza.ca_file, anchors);
  if (stanza.ca_path.empty()) return anchors;
  add_pem_file(stanza.ca_path, anchors);
  std::error_code error;
  std::size_t entries = 0;
  for (std::filesystem::recursive_directory_iterator entry(stanza.ca_path, error), end;
       !error && entry != end && ++entries <= kMaxEntries; entry.increment(error))
    add_pem_file(entry->path(), anchors);
  return anchors;
}

/// The anchor that lasts longest, of those with this key unless `key_id` is empty; null if there is none.
const FiledCertificate* longest_lasting(const FiledCertificates& anchors, const std::string& key_id) {
  const FiledCertificate* best = nullptr;
  for (const FiledCertificate& anchor : anchors) {
    if (!key_id.empty() && anchor.facts.key_id != key_id) continue;
    if (best == nullptr || anchor.facts.not_after > best->facts.not_after) best = &anchor;
  }
  return best;
}

std::vector<agent::TlsStanza> stanzas_in_use(const agent::Config& config) {
  std::vector<agent::TlsStanza> stanzas;
  const agent::TlsStanza rpc = config.tls.complete(config.tls.internal_rpc);
  const agent::TlsStanza https = config.tls.complete(config.tls.https);
  const agent::TlsStanza for_grpc = config.tls.complete(config.tls.grpc);
  if (has_certificate(rpc) || rpc.verify_outgoing == true || config.auto_encrypt.tls ||
      config.auto_config.enabled)
    stanzas.push_back(rpc);
  if (config.ports.https != agent::kPortOff && has_certificate(https)) stanzas.push_back(https);
  if (config.ports.grpc_tls != agent::kPortOff && has_certificate(for_grpc)) stanzas.push_back(for_grpc);
  return stanzas;
}

/// The errno value that reading would fail with, or 0.
int read_error(const std::string& path) { return ::access(path.c_str(), R_OK) == 0 ? 0 : errno; }

/// Loads a certificate with its key, as the agent does. Skips pipes, which can be read only once.
Status load_pair(const agent::TlsStanza& stanza) {
  for (const std::string* path : {&stanza.cert_file, &stanza.key_file}) {
    if (std::error_code ignored; read_error(*path) != 0 || !std::filesystem::is_regular_file(*path, ignored))
      return {};
  }
  const auto context = tls::Context::create(
      {.verify = false, .cert_file = stanza.cert_file, .key_file = stanza.key_file, .serves = true});
  return context.status();
}

}  // namespace

/// A bundle may hold retired CAs, so only the chain up to its anchor counts. If the issuer is not in the
/// bundle, trust ends at the latest with its last CA.
std::vector<diagnosis::Certificate> stanza_certificates(const agent::TlsStanza& stanza) {
  std::vector<diagnosis::Certificate> certificates;
  const auto add = [&certificates](diagnosis::Symptom kind, const FiledCertificate& one) {
    certificates.push_back({kind, one.facts.not_before, one.facts.not_after, one.path});
  };
  FiledCertificates chain;
  stanza.identity_text.empty() ? add_pem_file(stanza.cert_file, chain)
                               : add_pem_text(stanza.identity_text, "", chain);
  const FiledCertificates anchors = trust_anchors(stanza);
  const FiledCertificate* anchor = nullptr;
  for (std::size_t i = 0; i < chain.size() && anchor == nullptr; ++i) {
    add(i == 0 ? diagnosis::Symptom::kAgentCertificate : diagnosis::Symptom::kAgentCa, chain[i]);
    if (!chain[i].facts.issuer_key_id.empty())
      anchor = longest_lasting(anchors, chain[i].facts.issuer_key_id);
  }
  if (anchor == nullptr) anchor = longest_lasting(anchors, "");
  if (anchor != nullptr) add(diagnosis::Symptom::kAgentCa, *anchor);
  return certificates;
}

std::vector<diagnosis::Certificate> configured_certificates(const agent::Config& config) {
  std::vector<diagnosis::Certificate> certificates;
  std::set<std::vector<std::string>> seen;
  for (const agent::TlsStanza& tls : stanzas_in_use(config)) {
    if (!seen.insert({tls.cert_file, tls.identity_text, tls.ca_file, tls.ca_path, tls.ca_text}).second)
      continue;
    for (diagnosis::Certificate& each : stanza_certificates(tls)) certificates.push_back(std::move(each));
  }
  return certificates;
}

Result<std::vector<std::string>> check_tls_files(const agent::Config& config) {
  std::set<std::string> warnings;
  for (const agent::TlsStanza& tls : stanzas_in_use(config)) {
    if (read_error(tls.cert_file) == 0 && read_error(tls.key_file) == ENOENT)
      return invalid_argument("the certificate " + tls.cert_file + " has no key: key_file " +
                              (tls.key_file.empty() ? "is not set" : tls.key_file + " does not exist"));
    if (Status status = load_pair(tls); !status.ok()) return status;
    for (const std::string* path : {&tls.ca_file, &tls.ca_path, &tls.cert_file, &tls.key_file}) {
      if (const int error = path->empty() ? 0 : read_error(*path); error != 0)
        warnings.insert("cannot check " + *path + ": " + std::generic_category().message(error));
    }
  }
  return std::vector(warnings.begin(), warnings.end());
}

std::optional<diagnosis::Certificate> read_validity(diagnosis::Symptom kind, const std::string& pem) {
  if (pem.empty()) return std::nullopt;
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(pem);
  if (!facts.ok()) return std::nullopt;
  return diagnosis::Certificate{kind, facts->not_before, facts->not_after};
}

diagnosis::ExpiryThresholds expiry_thresholds(const agent::Config& config) {
  return {std::chrono::days(config.telemetry.certificate_warning_days),
          std::chrono::days(config.telemetry.certificate_critical_days)};
}

}  // namespace discovery::node
