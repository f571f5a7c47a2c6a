#pragma once

/// \file
/// DNS messages (RFC 1035, section 4; EDNS of RFC 6891; SRV of RFC 2782; client subnet of RFC 7871). Pure.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/base/ip_address.h"
#include "lib/frontend/dns/domain_name.h"

namespace discovery::dns {

using base::IpAddress;

using Bytes = std::span<const std::uint8_t>;
/// The message that a text holds; valid as long as that.
inline Bytes bytes_of(const std::string& text) {
  return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}
/// What stands before a message over TCP (RFC 1035, section 4.2.2).
inline constexpr std::size_t kLengthBytes = 2;
/// The option of an OPT record that says where a client is (RFC 7871).
inline constexpr std::uint16_t kClientSubnetOption = 8;

/// How a message travels.
enum class Transport : std::uint8_t { kUdp, kTcp };

/// Types of records and questions. Others occur too; a value need not be one of these.
enum class Type : std::uint16_t {
  kA = 1,
  kNs = 2,
  kCname = 5,
  kSoa = 6,
  kPtr = 12,
  kMx = 15,
  kTxt = 16,
  kAaaa = 28,
  kSrv = 33,
  kOpt = 41,
  kAxfr = 252,
  kAny = 255,
};

enum class Rcode : std::uint8_t {
  kNoError = 0,
  kFormatError = 1,
  kServerFailure = 2,
  kNameError = 3,  ///< NXDOMAIN
  kNotImplemented = 4,
  kRefused = 5,
};

/// Bits of the header's second word.
inline constexpr std::uint16_t kResponseFlag = 0x8000;
inline constexpr std::uint16_t kOpcodeMask = 0x7800;
inline constexpr std::uint16_t kAuthoritativeFlag = 0x0400;
inline constexpr std::uint16_t kTruncatedFlag = 0x0200;
inline constexpr std::uint16_t kRecursionDesiredFlag = 0x0100;
inline constexpr std::uint16_t kRecursionAvailableFlag = 0x0080;
inline constexpr std::uint16_t kAuthenticDataFlag = 0x0020;
inline constexpr std::uint16_t kCheckingDisabledFlag = 0x0010;

inline constexpr std::uint16_t kClassInternet = 1;
inline constexpr std::size_t kHeaderBytes = 12;
inline constexpr std::size_t kMaxMessageBytes = 65535;
/// Pointers of compressed names reach offsets below this (RFC 1035, section 4.1.4).
inline constexpr std::size_t kPointerReach = 0x4000;

struct Srv {
  std::uint16_t priority = 0;
  std::uint16_t weight = 0;
  std::uint16_t port = 0;
  DomainName target;
  friend bool operator==(const Srv&, const Srv&) = default;
};

struct Soa {
  DomainName server;
  DomainName contact;
  std::uint32_t serial = 0;
  std::uint32_t refresh = 0;
  std::uint32_t retry = 0;
  std::uint32_t expire = 0;
  std::uint32_t minimum = 0;
  friend bool operator==(const Soa&, const Soa&) = default;
};

/// The strings of a TXT record, each of at most 255 bytes.
struct Txt {
  std::vector<std::string> strings;
  friend bool operator==(const Txt&, const Txt&) = default;
};

/// Data of a type that is not known here, as they are.
struct RawData {
  std::string bytes;
  friend bool operator==(const RawData&, const RawData&) = default;
};

/// IpAddress for A and AAAA, DomainName for CNAME, NS and PTR.
using RecordData = std::variant<IpAddress, DomainName, Srv, Soa, Txt, RawData>;

struct Record {
  DomainName owner;
  Type type = Type::kA;
  std::uint16_t record_class = kClassInternet;
  std::uint32_t ttl = 0;  ///< seconds
  RecordData data;
  friend bool operator==(const Record&, const Record&) = default;
};

/// An A or AAAA record, by the address's family.
Record address_record(DomainName owner, std::uint32_t ttl, const IpAddress& address);

struct QuestionEntry {
  DomainName name;
  Type type = Type::kA;
  std::uint16_t question_class = kClassInternet;
  friend bool operator==(const QuestionEntry&, const QuestionEntry&) = default;
};

struct Message {
  std::uint16_t id = 0;
  std::uint16_t flags = 0;
  std::vector<QuestionEntry> questions;
  std::vector<Record> answers;
  std::vector<Record> authority;
  std::vector<Record> additional;  ///< with the OPT record: its class is the UDP size

  Rcode rcode() const noexcept { return static_cast<Rcode>(flags & 15); }
};

/// Reads a whole message. kInvalidArgument: cut off, a name with a forward pointer or over the limits, record
/// data that do not fit their type. Bytes behind the last record are an error too.
Result<Message> decode(Bytes bytes);

}  // namespace discovery::dns
