#include "lib/model/kv/session.h"

#include <algorithm>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::model {

namespace {

constexpr std::size_t kIdSize = 36;
constexpr std::ptrdiff_t kMaxHyphens = 4;

/// The value of a hexadecimal digit; none for another character.
std::optional<unsigned> digit(char c) {
  if (c >= '0' && c <= '9') return static_cast<unsigned>(c - '0');
  if (c >= 'a' && c <= 'f') return static_cast<unsigned>(c - 'a') + 10;
  if (c >= 'A' && c <= 'F') return static_cast<unsigned>(c - 'A') + 10;
  return std::nullopt;
}

}  // namespace

std::optional<SessionKey> SessionKey::parse(std::string_view id) {
  if (id.size() != kIdSize) return std::nullopt;
  const auto hyphens = std::count(id.begin(), id.end(), '-');
  if (hyphens > kMaxHyphens || hyphens % 2 != 0) return std::nullopt;
  SessionKey key;
  std::optional<unsigned> high;
  for (const char c : id) {
    if (c == '-') continue;
    const auto value = digit(c);
    if (!value) return std::nullopt;
    if (high) {
      key.bytes_[key.size_++] = static_cast<char>(*high * 16 + *value);
      high.reset();
    } else {
      high = value;
    }
  }
  return key;
}

Duration ttl_of(const Session& session) {
  if (session.ttl.empty()) return {};
  const auto ttl = base::parse_go_duration(session.ttl);
  return ttl.ok() ? *ttl : Duration::zero();
}

Result<SemaphoreHolders> decode_semaphore(std::string_view text, std::int64_t permits) {
  SemaphoreHolders holders;
  if (text.empty()) {
    holders.limit = permits;
    return holders;
  }
  if (Status status = codec::from_json(text, holders, {.ignore_unknown_fields = true}); !status.ok())
    return status;
  return holders;
}

std::string encode(const SemaphoreHolders& holders) { return codec::to_json(holders); }

}  // namespace discovery::model
