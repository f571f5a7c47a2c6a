#include "lib/sdk/backends/etcd/service_records.h"

#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/sdk/backends/driver/backend_url.h"
#include "lib/sdk/backends/driver/instance_json.h"

namespace discovery::backends::etcd {
namespace {

/// Sorts directly before "/", so that one range has both parts of a service and hardly any other service.
constexpr std::string_view kDownSuffix = ".~down";

/// Ignores the case of names, as Go's decoder does.
codec::Value go_member(codec::Value object, std::string_view name) {
  codec::Value found;
  for_each_child(object, [&](std::string_view key, codec::Value value) {
    if (base::equal_ignoring_case(key, name) && value.kind() != codec::Kind::kNull) found = value;
  });
  return found;
}

std::string_view text_of_member(codec::Value object, std::string_view name) {
  const codec::Value member = go_member(object, name);
  return member && member.kind() == codec::Kind::kString ? member.text() : std::string_view();
}

Result<Instance> instance_at(std::string_view address) {
  const Result<HostPort> at = parse_host_port(address, 0);
  if (!at.ok() || address.find(':') == std::string_view::npos)
    return invalid_argument("the value must be HOST:PORT, or JSON with that in \"Addr\"");
  return Instance{.address = at->host, .port = at->port};
}

Result<Instance> decode_record_value(std::string_view value) {
  if (!value.starts_with('{')) return instance_at(value);
  Result<codec::Tree> tree = codec::parse_json(value, {.allow_trailing_data = false});
  if (!tree.ok()) return tree.status();
  if (const codec::Value whole = member_of(tree->root(), "Instance")) return read_instance(whole);
  Result<Instance> instance = instance_at(text_of_member(tree->root(), "Addr"));
  if (!instance.ok()) return instance;
  for_each_child(go_member(tree->root(), "Metadata"), [&](std::string_view name, codec::Value entry) {
    if (!name.empty() && entry.kind() == codec::Kind::kString) instance->meta.emplace(name, entry.text());
  });
  return instance;
}

}  // namespace

Status check_service_name(std::string_view name) {
  if (name.find('/') == std::string_view::npos && name.find(".~") == std::string_view::npos) return {};
  return invalid_argument("on etcd, a service's name cannot contain \"/\" or \".~\": " +
                          base::go_quote(name));
}

std::string record_key(const std::string& root, const Instance& instance, bool takes_traffic) {
  return root + instance.name + std::string(takes_traffic ? "" : kDownSuffix) + "/" +
         base::percent_encode(instance.node, ":") + "/" + instance.id;
}

KeySpan service_span(const std::string& root, const std::string& service, bool only_taking_traffic) {
  if (service.empty()) return KeySpan::of_prefix(root);
  KeySpan span = KeySpan::of_prefix(root + service + "/");
  if (!only_taking_traffic) span.key = root + service + std::string(kDownSuffix) + "/";
  return span;
}

/// "Metadata" stays null: older resolvers put it where gRPC compares it, which panics for a map.
std::string encode_record(const Instance& instance, std::string_view owner) {
  std::string value;
  codec::JsonWriter json(value);
  json.begin_object();
  json.field("Op", 0);
  json.field("Addr", HostPort{instance.address, instance.port}.to_string());
  json.key("Metadata");
  json.null();
  json.field("Owner", std::string(owner));
  json.key("Instance");
  write_instance(json, instance);
  json.end_object();
  return value;
}

std::string_view service_of_key(std::string_view key) {
  std::string_view service = key.substr(0, key.find('/'));
  if (service.ends_with(kDownSuffix)) service.remove_suffix(kDownSuffix.size());
  return service;
}

Result<Instance> decode_record(std::string_view key, std::string_view value) {
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos) return invalid_argument("the key must end with SERVICE/ID");
  Result<Instance> instance = decode_record_value(base::trim(value));
  if (!instance.ok()) return instance;
  if (instance->address.empty()) return invalid_argument("the address is missing");
  instance->name = service_of_key(key);
  if (instance->id.empty()) instance->id = key.substr(slash + 1);
  return instance;
}

std::string owner_of_record(std::string_view value) {
  Result<codec::Tree> tree = codec::parse_json(value);
  return std::string(tree.ok() ? text_of_member(tree->root(), "Owner") : "");
}

}  // namespace discovery::backends::etcd
