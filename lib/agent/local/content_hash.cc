#include "lib/agent/local/content_hash.h"

#include <array>
#include <bit>
#include <charconv>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/records.h"

namespace discovery::agent {
namespace {

using codec::Kind;

/// FNV-1, 64 bits.
class Fnv {
 public:
  Fnv& add(std::string_view bytes) {
    for (const char byte : bytes) add(static_cast<unsigned char>(byte));
    return *this;
  }
  template <std::unsigned_integral T>
  Fnv& add(T little_endian) {
    for (std::size_t i = 0; i < sizeof(T); ++i) {
      hash_ = hash_ * 0x100000001b3 ^ (little_endian >> 8 * i & 0xFF);
    }
    return *this;
  }
  std::uint64_t value() const { return hash_; }

 private:
  std::uint64_t hash_ = 0xcbf29ce484222325;
};

std::uint64_t hash_pair(std::uint64_t a, std::uint64_t b) { return Fnv().add(a).add(b).value(); }
std::uint64_t hash_text(std::string_view text) { return Fnv().add(text).value(); }
std::uint64_t hash_bool(bool value) { return Fnv().add(static_cast<std::uint8_t>(value)).value(); }
std::uint64_t hash_bits(std::uint64_t bits) { return Fnv().add(bits).value(); }
/// Nothing counts as the integer 0.
const std::uint64_t kNothing = hash_bits(0);

std::uint64_t hash_json(codec::Value value) {
  std::uint64_t hash = 0;
  switch (value.kind()) {
    case Kind::kNull:
      return kNothing;
    case Kind::kBool:
      return hash_bool(value.truth());
    case Kind::kString:
      return hash_text(value.text());
    case Kind::kArray: {
      codec::Value item = value.first();
      for (std::size_t i = 0; i < value.size(); ++i, item = item.next())
        hash = hash_pair(hash, hash_json(item));
      return hash;
    }
    case Kind::kObject: {
      codec::Value name = value.first();
      for (std::size_t i = 0; i < value.size(); ++i, name = name.next().next()) {
        hash ^= hash_pair(hash_text(name.text()), hash_json(name.next()));
      }
      return hash;
    }
    default:
      return hash_bits(std::bit_cast<std::uint64_t>(value.to_real().value_or(0)));
  }
}

/// \name What the types are called in Consul's Go client
/// @{
constexpr std::string_view go_name(const model::ServiceAddress&) { return "ServiceAddress"; }
constexpr std::string_view go_name(const model::Weights&) { return "AgentWeights"; }
constexpr std::string_view go_name(const model::AgentProxyView&) { return "AgentServiceConnectProxyConfig"; }
constexpr std::string_view go_name(const model::ServiceConnect&) { return "AgentServiceConnect"; }
constexpr std::string_view go_name(const model::TransparentProxy&) { return "TransparentProxyConfig"; }
constexpr std::string_view go_name(const model::Upstream&) { return "Upstream"; }
constexpr std::string_view go_name(const model::MeshGateway&) { return "MeshGatewayConfig"; }
constexpr std::string_view go_name(const model::Expose&) { return "ExposeConfig"; }
constexpr std::string_view go_name(const model::ExposePath&) { return "ExposePath"; }
constexpr std::string_view go_name(const model::AccessLogs&) { return "AccessLogsConfig"; }
constexpr std::string_view go_name(const model::EnvoyExtension&) { return "EnvoyExtension"; }
/// @}

/// The archive that hashes a record (lib/foundation/codec/describe.h).
class RecordHash {
 public:
  explicit RecordHash(std::string_view type) : hash_(hash_text(type)) {}

  template <class T>
  void field(std::string_view name, const T& value, const codec::FieldOptions& /*options*/ = {}) {
    hash_ ^= hash_pair(hash_text(name), hash(value));
  }
  std::uint64_t value() const { return hash_; }

 private:
  template <class T>
  static std::uint64_t hash(const T& value) {
    if constexpr (std::same_as<T, bool>) {
      return hash_bool(value);
    } else if constexpr (std::integral<T>) {
      return hash_bits(static_cast<std::uint64_t>(value));
    } else if constexpr (std::convertible_to<const T&, std::string_view>) {
      return hash_text(value);
    } else if constexpr (std::same_as<T, codec::Opaque>) {
      auto tree = codec::parse_json(value.json);
      return value.empty() || !tree.ok() ? 0 : hash_json(tree->root());
    } else if constexpr (codec::detail::kIsVector<T>) {
      std::uint64_t all = 0;
      for (const auto& item : value) all = hash_pair(all, hash(item));
      return all;
    } else if constexpr (codec::detail::kIsMap<T>) {
      std::uint64_t all = 0;
      for (const auto& [name, item] : value) all ^= hash_pair(hash_text(name), hash(item));
      return all;
    } else if constexpr (codec::detail::kIsOptional<T>) {
      return value ? hash(*value) : kNothing;
    } else {
      return hash_record(value);
    }
  }

  template <class T>
  static std::uint64_t hash_record(const T& record) {
    // These two are pointers there.
    if constexpr (std::same_as<T, model::TransparentProxy> || std::same_as<T, model::AccessLogs>) {
      if (record == T{}) return kNothing;
    }
    RecordHash fields(go_name(record));
    if constexpr (std::same_as<T, model::ServiceConnect>) {
      fields.field("Native", record.native);
      fields.field("SidecarService", 0);
    } else {
      describe(fields, record);
    }
    return fields.value();
  }

  std::uint64_t hash_;
};

}  // namespace

std::string content_hash(const model::ServiceInstance& service) {
  RecordHash fields("AgentService");
  model::describe_content(fields, service, {});
  // What only services of the catalog have.
  fields.field("CreateIndex", 0);
  fields.field("ModifyIndex", 0);
  fields.field("PeerName", std::string_view());
  std::array<char, 16> text;
  const auto written = std::to_chars(text.data(), text.data() + text.size(), fields.value(), 16);
  return {text.data(), written.ptr};
}

}  // namespace discovery::agent
