#include "lib/sdk/backends/dns_driver/dns_answers.h"

#include <algorithm>
#include <charconv>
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

void read_option(std::string_view option, ResolverConfig& config) {
  const std::string_view digits = option.substr(option.find(':') + 1);
  unsigned number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (option.starts_with("timeout:")) config.timeout = std::chrono::seconds(std::clamp(number, 1U, 30U));
  if (option.starts_with("attempts:")) config.attempts = std::clamp(number, 1U, 5U);
  if (option == "rotate") config.rotate = true;
  if (option == "use-vc") config.use_tcp = true;
  if (option == "no-aaaa") config.no_aaaa = true;
}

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
  bool is_alias = false;
  for (int aliases = 0; aliases < kMaxAliases; ++aliases) {
    const auto alias =
        std::find_if(response.answers.begin(), response.answers.end(), [&](const dns::Record& record) {
          return record.type == dns::Type::kCname && record.owner.lower() == name;
        });
    if (alias == response.answers.end()) break;
    name = std::get<dns::DomainName>(alias->data).lower();
    set.ttl = std::min(set.ttl, ttl_of(*alias));
    is_alias = true;
  }
  for (const dns::Record& record : response.answers) {
    if (record.type != question.type || record.owner.lower() != name) continue;
    set.records.push_back(record);
    set.ttl = std::min(set.ttl, ttl_of(record));
  }
  if (!set.records.empty()) return set;
  for (const dns::Record& record : response.authority) {  // RFC 2308, sections 2.2 and 5
    const auto* soa = std::get_if<dns::Soa>(&record.data);
    if (soa != nullptr && name.wire().ends_with(record.owner.lower().wire()))
      return {{}, std::min({set.ttl, ttl_of(record), soa->minimum})};
  }
  if (!is_alias || response.rcode() != dns::Rcode::kNoError) return {};
  return {{}, set.ttl, name};
}

ResolverConfig read_resolver_config(std::string_view text) {
  constexpr std::size_t kMaxServers = 3;
  ResolverConfig config;
  for (const std::string_view given : base::split(text, '\n')) {
    std::string line(base::trim(given.substr(0, given.find_first_of("#;"))));
    std::ranges::replace(line, '\t', ' ');
    std::vector<std::string_view> words = base::split(line, ' ');
    std::erase(words, std::string_view());
    if (words.size() < 2) continue;
    if (words[0] == "options") {
      for (const std::string_view option : words) read_option(option, config);
    } else if (words[0] == "nameserver" && config.servers.size() < kMaxServers &&
               base::is_ip_address(words[1].substr(0, words[1].find('%')))) {
      config.servers.emplace_back(words[1]);
    }
  }
  if (config.servers.empty()) config.servers.emplace_back("127.0.0.1");
  return config;
}

}  // namespace discovery::backends
