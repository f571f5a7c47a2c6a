#include "daemon/cli/key_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <set>

#include "daemon/cli/data_source.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/env/random.h"

namespace discovery::cli {
namespace {

tls::Terms terms_for(int days) {
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  // Other machines' clocks may be behind.
  return {env::SystemRandom().next() / 2 + 1, now - std::chrono::minutes(5), now + std::chrono::days(days)};
}

/// Copies the files of a pair into a subdirectory, which -config-dir does not read.
Status keep_previous(Context& context, const std::string& stem) {
  const std::string folder = stem + "-previous";
  std::string copy;
  for (int number = 1; copy.empty() || is_taken(copy + ".pem") || is_taken(copy + "-key.pem"); ++number)
    copy = folder + "/" + std::to_string(number);
  for (const char* suffix : {".pem", "-key.pem"}) {
    if (!is_taken(stem + suffix)) continue;
    const Result<std::string> bytes = read_bytes(stem + suffix);
    Status status = bytes.ok() ? env::PosixFiles().make_directory(folder) : bytes.status();
    if (status.ok()) status = save_new(context, copy + suffix, *bytes);
    if (!status.ok()) return status;
  }
  return {};
}

/// An agent must still be able to read a file that root has renewed.
Status replace_for_owner(const std::string& path, const std::string& content) {
  struct stat old {};
  const bool keeps_owner = ::geteuid() == 0 && ::stat(path.c_str(), &old) == 0;
  Status status = env::PosixFiles().replace(path, content);
  if (status.ok() && keeps_owner && ::lchown(path.c_str(), old.st_uid, old.st_gid) != 0)
    return env::posix_error("cannot restore the owner of " + path, errno);
  return status;
}

}  // namespace

Result<KeyPair> make_authority(const std::string& name, const std::string& trust_domain, int days,
                               const std::vector<std::string>& permitted_domains) {
  const Result<std::string> key = tls::make_private_key("ec", 256);
  if (!key.ok()) return key.status();
  const tls::Terms terms = terms_for(days);
  const Result<std::string> certificate = tls::make_root_certificate(
      {name.empty() ? "Consul Agent CA " + std::to_string(terms.serial_number) : name,
       "spiffe://" + trust_domain, terms.serial_number, terms.not_before, terms.not_after, permitted_domains},
      *key);
  if (!certificate.ok()) return certificate.status();
  return KeyPair{*certificate, *key};
}

Result<KeyPair> certify(const KeyPair& authority, std::vector<std::string> hosts, int days) {
  const auto issuer = tls::load_issuer(authority);
  if (!issuer.ok()) return issuer.status();
  if (!tls::has_matching_key(**issuer))
    return invalid_argument("the CA's key does not belong to its certificate");
  hosts.insert(hosts.end(), {"localhost", "127.0.0.1"});
  std::set<std::string> seen;
  std::erase_if(hosts, [&](const std::string& host) { return !seen.insert(host).second; });
  const auto request = tls::make_signing_request("dns:" + hosts.front(), hosts);
  if (!request.ok()) return request.status();
  const auto certificate =
      tls::sign_leaf(request->request, **issuer, terms_for(days), [](tls::RequestedNames& names) {
        names.uris.clear();
        return Status();
      });
  if (!certificate.ok()) return certificate.status();
  return KeyPair{*certificate, request->private_key};
}

bool is_taken(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

Status save_new(Context& context, const std::string& path, const std::string& content) {
  if (is_taken(path)) return {Code::kFailedPrecondition, path + " already exists."};
  Status status = env::PosixFiles().replace(path, content);
  if (status.ok()) context.out << "==> Saved " << path << '\n';
  return status;
}

Status save_pair(Context& context, const std::string& stem, const Result<KeyPair>& pair) {
  if (!pair.ok()) return pair.status();
  if (is_taken(stem + "-key.pem") && !is_taken(stem + ".pem"))
    return {Code::kFailedPrecondition, stem + "-key.pem already exists."};
  const Status status = save_new(context, stem + ".pem", pair->certificate);
  return status.ok() ? save_new(context, stem + "-key.pem", pair->private_key) : status;
}

std::vector<std::string> names_in_file(const std::string& path) {
  const Result<std::string> pem = base::decode_pem_file(read_bytes(path));
  const Result<tls::CertificateFacts> facts = pem.ok() ? tls::inspect_certificate(*pem) : pem.status();
  if (!facts.ok()) return {};
  std::vector<std::string> names(facts->hosts.begin() + 1, facts->hosts.end());
  names.insert(names.end(), facts->addresses.begin(), facts->addresses.end());
  return names;
}

Status replace_pair(Context& context, const std::string& stem, const Result<KeyPair>& pair) {
  if (!pair.ok()) return pair.status();
  Status status = keep_previous(context, stem);
  if (status.ok()) status = replace_for_owner(stem + "-key.pem", pair->private_key);
  if (status.ok()) status = replace_for_owner(stem + ".pem", pair->certificate);
  if (status.ok()) context.out << "==> Saved " << stem << ".pem\n==> Saved " << stem << "-key.pem\n";
  return status;
}

}  // namespace discovery::cli
