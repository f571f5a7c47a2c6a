#include "lib/backends/dns_driver/dns_answers.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "lib/foundation/base/strings.h"

namespace discovery::backends {
namespace {

constexpr int kMaxAliases = 8;

void append_u16(std::string& out, std::uint16_t value) {
  out += static_cast<char>(value >> 8);
  out += static_cast<char>(value);
}

/// RFC 2181, section 8: a TTL with its highest bit set counts as zero.
std::uint32_t ttl_of(const dns::Record& record) { return record.ttl > INT32_MAX ? 0 : record.ttl; }

}  // namespace

std::string encode_query(std::uint16_t id, const dns::QuestionEntry& question, bool edns) {
  std::string out;
  for (const int word : {int{id}, int{dns::kRecursionDesiredFlag}, 1, 0, 0, edns ? 1 : 0})
    append_u16(out, static_cast<std::uint16_t>(word));
  out += question.name.wire();
  append_u16(out, static_cast<std::uint16_t>(question.type));
  append_u16(out, dns::kClassInternet);
  if (!edns) return out;
  out += '\0';
  append_u16(out, static_cast<std::uint16_t>(dns::Type::kOpt));
  append_u16(out, kUdpPayloadBytes);
  return out.append(6, '\0');  // no flags and no options
}

std::optional<dns::Message> decode_response(const std::string& bytes, std::uint16_t id,
                                            const dns::QuestionEntry& question) {
  if (bytes.size() < dns::kHeaderBytes) return std::nullopt;
  const dns::Bytes raw = dns::bytes_of(bytes);
  dns::Message head;
  head.id = static_cast<std::uint16_t>(raw[0] << 8 | raw[1]);
  head.flags = static_cast<std::uint16_t>(raw[2] << 8 | raw[3]);
  if (head.id != id || (head.flags & dns::kResponseFlag) == 0) return std::nullopt;
  // Errors need not repeat the question, and a truncated response may end anywhere.
  const bool is_error = head.rcode() != dns::Rcode::kNoError && head.rcode() != dns::Rcode::kNameError;
  if (is_error || (head.flags & dns::kTruncatedFlag) != 0) return head;
  Result<dns::Message> message = dns::decode(raw);
  if (!message.ok() || message->questions.size() != 1) return std::nullopt;
  const dns::QuestionEntry& repeated = message->questions.front();
  if (repeated.type != question.type || repeated.name.lower() != question.name.lower()) return std::nullopt;
  for (std::vector<dns::Record>* section : {&message->answers, &message->additional})
    std::erase_if(*section,
                  [](const dns::Record& record) { return record.record_class != dns::kClassInternet; });
  return *std::move(message);
}

RecordSet answers_of(const dns::Message& response, const dns::QuestionEntry& question) {
  RecordSet set{.ttl = UINT32_MAX};
  dns::DomainName name = question.name.lower();
  for (int aliases = 0; aliases < kMaxAliases; ++aliases) {
    const auto alias =
        std::find_if(response.answers.begin(), response.answers.end(), [&](const dns::Record& record) {
          return record.type == dns::Type::kCname && record.owner.lower() == name;
        });
    if (alias == response.answers.end()) break;
    name = std::get<dns::DomainName>(alias->data).lower();
    set.ttl = std::min(set.ttl, ttl_of(*alias));
  }
  for (const dns::Record& record : response.answers) {
    if (record.type != question.type || record.owner.lower() != name) continue;
    set.records.push_back(record);
    set.ttl = std::min(set.ttl, ttl_of(record));
  }
  if (!set.records.empty()) return set;
  std::uint32_t absence = 0;  // RFC 2308, section 5
  for (const dns::Record& record : response.authority) {
    if (const auto* soa = std::get_if<dns::Soa>(&record.data))
      absence = std::min(ttl_of(record), soa->minimum);
  }
  return {{}, std::min(set.ttl, absence)};
}

std::vector<std::string> read_name_servers(std::string_view text) {
  constexpr std::string_view kKeyword = "nameserver";
  std::vector<std::string> servers;
  for (std::string_view line : base::split(text, '\n')) {
    line = base::trim(line.substr(0, line.find_first_of("#;")));
    if (!line.starts_with(kKeyword)) continue;
    line = base::trim(line.substr(kKeyword.size()));
    line = line.substr(0, line.find_first_of(" \t"));
    if (base::is_ip_address(line)) servers.emplace_back(line);
  }
  return servers;
}

}  // namespace discovery::backends
