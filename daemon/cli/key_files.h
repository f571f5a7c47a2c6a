#pragma once

/// \file
/// Issues agent certificates and stores them. A pair is stored as STEM.pem and STEM-key.pem. All functions
/// block.

#include <string>
#include <vector>

#include "daemon/cli/command.h"
#include "lib/net/tls/certificate.h"

namespace discovery::cli {

inline constexpr int kAuthorityDays = 1825, kCertificateDays = 365;

/// A certificate with its key.
using KeyPair = tls::Issuer;

/// Creates a CA. An empty `name` is generated.
Result<KeyPair> make_authority(const std::string& name, const std::string& trust_domain, int days,
                               const std::vector<std::string>& permitted_domains = {});

/// Issues a certificate for host names and IP addresses, and for loopback.
Result<KeyPair> certify(const KeyPair& authority, std::vector<std::string> hosts, int days);

/// The DNS names and addresses in a certificate file; none if there is no such certificate.
std::vector<std::string> names_in_file(const std::string& path);

/// Whether a file or directory exists.
bool is_taken(const std::string& path);

/// Creates a file that only its owner can read. Fails if it exists.
Status save_new(Context& context, const std::string& path, const std::string& content);

/// save_new() for both files of a pair.
Status save_pair(Context& context, const std::string& stem, const Result<KeyPair>& pair);

/// Replaces the files of a pair, after copying them to STEM-previous/. An agent refuses to reload while only
/// one of them is new.
Status replace_pair(Context& context, const std::string& stem, const Result<KeyPair>& pair);

}  // namespace discovery::cli
