#include "lib/agent/proxycfg/peer_roots.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <string_view>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/tls/certificate.h"

namespace discovery::proxycfg {
namespace {

constexpr std::size_t kMaxPeerRoots = 32;
constexpr std::size_t kMaxRootBytes = 4096;
/// A TLS server lists the subjects of all its roots in a field of at most 64 KiB.
constexpr std::size_t kMaxSubjectBytes = 512;
constexpr std::string_view kPemBegin = "-----BEGIN CERTIFICATE-----", kPemEnd = "-----END CERTIFICATE-----";

/// Identifier octets (ITU-T X.690).
enum class DerTag : unsigned char {
  kBoolean = 0x01,
  kInteger = 0x02,
  kBitString = 0x03,
  kOctetString = 0x04,
  kNull = 0x05,
  kObjectId = 0x06,
  kUtf8String = 0x0c,
  kPrintableString = 0x13,
  kTeletexString = 0x14,
  kIa5String = 0x16,
  kUtcTime = 0x17,
  kGeneralizedTime = 0x18,
  kSequence = 0x30,
  kSet = 0x31,
  kField0 = 0xa0,
  kField1 = 0xa1,
  kField2 = 0xa2,
  kField3 = 0xa3,
};

struct DerElement {
  DerTag tag{};
  std::string_view content{};
};

/// Removes the first element from `bytes`. Nothing if its length is not in the shortest form.
std::optional<DerElement> take_der(std::string_view& bytes) {
  const auto octet = [&](std::size_t at) -> std::size_t {
    return at < bytes.size() ? static_cast<unsigned char>(bytes[at]) : 0;
  };
  std::size_t header = 2, length = octet(1);
  if (length == 0x81 && octet(2) >= 0x80) {
    header = 3;
    length = octet(2);
  } else if (length == 0x82 && octet(2) != 0) {
    header = 4;
    length = octet(2) << 8 | octet(3);
  } else if (length >= 0x80) {
    return std::nullopt;
  }
  if (header + length > bytes.size()) return std::nullopt;
  const DerElement element{static_cast<DerTag>(octet(0)), bytes.substr(header, length)};
  bytes.remove_prefix(header + length);
  return element;
}

/// YYYYMMDDHHMMSSZ
bool is_der_time(std::string_view text) {
  if (text.size() != 15 || text.back() != 'Z' || !std::all_of(text.begin(), text.end() - 1, base::is_digit))
    return false;
  const auto pair = [&](std::size_t at) { return (text[at] - '0') * 10 + (text[at + 1] - '0'); };
  return (std::chrono::year(pair(0) * 100 + pair(2)) / pair(4) / pair(6)).ok() && pair(8) < 24 &&
         pair(10) < 60 && pair(12) < 60;
}

/// OpenSSL checks the encoding, but accepts the surrogates and noncharacters that BoringSSL refuses.
bool is_der_text(std::string_view text) {
  const auto begins_rare_range = [](char c) { return static_cast<unsigned char>(c) >= 0xef; };
  for (std::size_t at = 0; at + 1 < text.size(); ++at) {
    if (text[at] == '\xed' && static_cast<unsigned char>(text[at + 1]) >= 0xa0) return false;
  }
  return std::none_of(text.begin(), text.end(), begins_rare_range);
}

bool is_plain_der(const DerElement& element, int depth) {
  constexpr int kMaxDepth = 8, kParameterDepth = 3;
  std::string_view content = element.content;
  switch (element.tag) {
    case DerTag::kBoolean:
      return content == "\xff";
    case DerTag::kBitString:
      return content.starts_with('\0');
    case DerTag::kUtcTime:
      return is_der_time("20" + std::string(content));
    case DerTag::kGeneralizedTime:
      return is_der_time(content);
    case DerTag::kUtf8String:
      return is_der_text(content);
    case DerTag::kInteger:
    case DerTag::kOctetString:
    case DerTag::kNull:
    case DerTag::kObjectId:
    case DerTag::kPrintableString:
    case DerTag::kTeletexString:
    case DerTag::kIa5String:
      return true;
    case DerTag::kField1:
    case DerTag::kField2:
      if (depth < kParameterDepth) return false;  // only among the parameters of RSASSA-PSS
      [[fallthrough]];
    case DerTag::kField0:
    case DerTag::kField3:
    case DerTag::kSequence:
    case DerTag::kSet:
      do {
        const std::optional<DerElement> inner = take_der(content);
        if (!inner || depth == kMaxDepth || !is_plain_der(*inner, depth + 1)) return false;
      } while (!content.empty());
      return true;
  }
  return false;
}

bool is_plain_certificate(std::string_view der) {
  std::optional<DerElement> element = take_der(der);
  if (!element || !der.empty() || !is_plain_der(*element, 0)) return false;
  std::string_view fields = take_der(element->content).value_or(DerElement()).content;
  constexpr std::string_view kVersion3 = "\xa0\x03\x02\x01\x02";
  constexpr int kSubjectPosition = 6;  // RFC 5280, section 4.1
  if (!fields.starts_with(kVersion3)) return false;
  for (int i = 0; i < kSubjectPosition; ++i) element = take_der(fields);
  return element && element->content.size() <= kMaxSubjectBytes;
}

Result<std::string> normalize_root(std::string base64) {
  constexpr std::size_t kBytesPerLine = 48;
  std::erase_if(base64, [](char c) { return c == '\n' || c == '\r' || c == ' ' || c == '\t'; });
  const Result<std::string> der = base::decode_base64(base64);
  if (!der.ok() || der->size() > kMaxRootBytes || !is_plain_certificate(*der))
    return invalid_argument("a root certificate is malformed or too large");
  std::string pem = std::string(kPemBegin) + '\n';
  for (std::size_t at = 0; at < der->size(); at += kBytesPerLine)
    pem += base::encode_base64(der->substr(at, kBytesPerLine)) + '\n';
  pem.append(kPemEnd).push_back('\n');
  if (!tls::inspect_certificate(pem).ok()) return invalid_argument("a root certificate is malformed");
  return pem;
}

}  // namespace

Result<std::vector<std::string>> normalize_peer_roots(const std::vector<std::string>& pems) {
  std::set<std::string> roots;
  std::size_t count = 0;
  for (const std::string& text : pems) {
    for (std::size_t at = text.find(kPemBegin); at != std::string::npos; at = text.find(kPemBegin, at)) {
      if (++count > kMaxPeerRoots) return invalid_argument("it has more than 32 root certificates");
      at += kPemBegin.size();
      Result<std::string> root = normalize_root(text.substr(at, text.find(kPemEnd, at) - at));
      if (!root.ok()) return root.status();
      roots.insert(*std::move(root));
    }
  }
  if (roots.empty()) return invalid_argument("it has no root certificate");
  return std::vector<std::string>(roots.begin(), roots.end());
}

}  // namespace discovery::proxycfg
