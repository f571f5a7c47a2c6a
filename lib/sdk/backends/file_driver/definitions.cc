#include "lib/sdk/backends/file_driver/definitions.h"

#include <algorithm>
#include <array>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/ip_address.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {
namespace {

/// Keys that only an agent acts on.
constexpr std::array<std::string_view, 6> kAgentKeys = {
    "kind", "token", "enable_tag_override", "enabletagoverride", "proxy", "connect"};

bool is_host(const std::string& address) {
  return base::is_ip_address(address) ||
         (address.find(':') == std::string::npos && parse_host_port(address, 0).ok());
}

/// Reads the values of one definition, and keeps the first problem. Like Consul, it takes numbers for
/// strings, strings for numbers, and one value for a list.
class DefinitionReader {
 public:
  Definition read(const hcl::Value& value) {
    members(value, "service",
            [&](const std::string& key, const hcl::Value& member) { read_key(key, member); });
    if (instance_.name.empty()) fail(value, "name is required");
    if (base::trim(instance_.name) != instance_.name)
      fail(value, "name must not begin or end with white space");
    if (instance_.id.empty()) instance_.id = instance_.name;
    if (instance_.address == "0.0.0.0" || instance_.address == "::")
      fail(value, "address cannot be a wildcard");
    if (!instance_.address.empty() && !is_host(instance_.address))
      fail(value, "address must be an IP address or a host name, without a port");
    if (default_port_ != 0) instance_.port = default_port_;
    if (!problem_.ok())
      return {std::string(base::trim(instance_.name)), problem_, false, hcl::to_json(value)};
    return {instance_.name, instance_, has_checks_};
  }

  /// Calls `visit` for a value, or for each element if it is a list.
  template <class Visit>
  static void elements(const hcl::Value& value, Visit visit) {
    if (const hcl::Value::List* list = value.as_list())
      return void(std::for_each(list->begin(), list->end(), visit));
    if (!value.is_null()) visit(value);
  }

 private:
  void read_key(const std::string& spelled, const hcl::Value& value) {
    const std::string key = base::to_lower(spelled);
    if (key == "name") {
      instance_.name = text(value, key);
    } else if (key == "id") {
      instance_.id = text(value, key);
    } else if (key == "address") {
      instance_.address = text(value, key);
    } else if (key == "port") {
      instance_.port = number(value, key);
    } else if (key == "tags") {
      elements(value, [&](const hcl::Value& tag) { instance_.tags.push_back(text(tag, key)); });
    } else if (key == "meta" || key == "locality") {
      members(value, key, [&](const std::string& name, const hcl::Value& entry) {
        instance_.meta[name] = text(entry, key);
      });
    } else if (key == "weights") {
      members(value, key, [&](const std::string& name, const hcl::Value& entry) {
        allow_only({"passing", "warning"}, name, entry);
        if (base::equal_ignoring_case(name, "passing") && !entry.is_null())
          instance_.weight = number(entry, key);
      });
    } else if (key == "tagged_addresses") {
      members(value, key,
              [&](const std::string& tag, const hcl::Value& entry) { read_tagged_address(tag, entry); });
    } else if (key == "ports") {
      elements(value, [&](const hcl::Value& entry) { read_named_port(entry); });
    } else if (key == "check" || key == "checks") {
      elements(value, [&](const hcl::Value&) { has_checks_ = true; });
    } else if (key == "namespace" || key == "partition" || key == "socket_path") {
      const std::string given = text(value, key);
      if (!given.empty() && given != "default") fail(value, "the file backend does not support " + key);
    } else if (std::find(kAgentKeys.begin(), kAgentKeys.end(), key) == kAgentKeys.end()) {
      fail(value, "unknown key " + base::go_quote(spelled));
    }
  }

  void read_tagged_address(const std::string& tag, const hcl::Value& value) {
    TaggedAddress& at = instance_.tagged_addresses[tag];
    members(value, "tagged_addresses", [&](const std::string& key, const hcl::Value& member) {
      allow_only({"address", "port"}, key, member);
      if (base::equal_ignoring_case(key, "address")) at.address = text(member, key);
      if (base::equal_ignoring_case(key, "port")) at.port = number(member, key);
    });
  }

  void read_named_port(const hcl::Value& value) {
    std::string name;
    std::uint16_t port = 0;
    bool is_default = false;
    members(value, "ports", [&](const std::string& key, const hcl::Value& member) {
      allow_only({"name", "port", "default"}, key, member);
      if (base::equal_ignoring_case(key, "name")) name = text(member, key);
      if (base::equal_ignoring_case(key, "port")) port = number(member, key);
      if (base::equal_ignoring_case(key, "default")) is_default = text(member, key) == "true";
    });
    instance_.tagged_addresses[name].port = port;
    if (is_default) default_port_ = port;
  }

  void allow_only(std::initializer_list<std::string_view> keys, const std::string& key,
                  const hcl::Value& at) {
    if (std::find(keys.begin(), keys.end(), base::to_lower(key)) == keys.end())
      fail(at, "unknown key " + base::go_quote(key));
  }

  template <class Visit>
  void members(const hcl::Value& value, const std::string& key, Visit visit) {
    elements(value, [&](const hcl::Value& block) {
      if (block.as_object() == nullptr) return fail(block, key + " must be an object");
      for (const hcl::Member& member : *block.as_object()) visit(member.key, member.value);
    });
  }

  std::string text(const hcl::Value& value, const std::string& key) {
    if (const std::string* given = value.as_string()) return *given;
    if (value.as_list() != nullptr || value.as_object() != nullptr) fail(value, key + " must be a string");
    return value.is_null() || !problem_.ok() ? "" : hcl::to_json(value);
  }

  std::uint16_t number(const hcl::Value& value, const std::string& key) {
    if (value.is_null()) return 0;
    const Result<std::uint64_t> parsed = base::parse_go_uint(text(value, key));
    if (parsed.ok() && *parsed <= UINT16_MAX) return static_cast<std::uint16_t>(*parsed);
    fail(value, key + " must be a number from 0 to 65535");
    return 0;
  }

  void fail(const hcl::Value& at, const std::string& problem) {
    if (problem_.ok()) problem_ = invalid_argument("line " + std::to_string(at.line()) + ": " + problem);
  }

  Instance instance_;
  std::uint16_t default_port_ = 0;
  bool has_checks_ = false;
  Status problem_;
};

/// Whether a top-level key other than `service` holds a definition. Few settings of an agent have a name.
bool is_misplaced_definition(const hcl::Member& setting) {
  constexpr std::array<std::string_view, 5> kNamed = {"check", "checks", "watches", "segments", "node_meta"};
  if (std::ranges::find(kNamed, base::to_lower(setting.key)) != kNamed.end()) return false;
  const auto is_name = [](const hcl::Member& member) {
    return base::equal_ignoring_case(member.key, "name");
  };
  bool found = is_name(setting);
  DefinitionReader::elements(setting.value, [&](const hcl::Value& block) {
    found = found || (block.as_object() != nullptr && std::ranges::any_of(*block.as_object(), is_name));
  });
  return found;
}

}  // namespace

Result<std::vector<Definition>> read_definitions(const std::string& path, std::string_view bytes,
                                                 const std::string& default_address, bool needs_services) {
  const Result<std::string> text = base::decode_user_text(bytes);
  if (!text.ok()) return in_context(path, text.status());
  // What a full disk or a failed script leaves of a file that was being rewritten.
  if (base::trim(*text).empty()) return in_context(path, invalid_argument("the file is empty"));
  const Result<hcl::Value> root =
      base::to_lower(path).ends_with(".json") ? hcl::parse_json(*text) : hcl::parse_hcl(*text);
  if (!root.ok()) return in_context(path, root.status());
  if (root->as_object() == nullptr)
    return in_context(path, invalid_argument("the top level must be an object"));

  std::vector<Definition> definitions;
  bool has_list = false;
  for (const hcl::Member& member : *root->as_object()) {
    if (!base::equal_ignoring_case(member.key, "service") &&
        !base::equal_ignoring_case(member.key, "services")) {
      if (!is_misplaced_definition(member)) continue;
      return in_context(path, invalid_argument("line " + std::to_string(member.value.line()) +
                                               ": unknown key " + base::go_quote(member.key) +
                                               "; a definition must be inside \"service\" or \"services\""));
    }
    has_list = has_list || !member.value.is_null();
    DefinitionReader::elements(member.value, [&](const hcl::Value& value) {
      Definition& definition = definitions.emplace_back(DefinitionReader().read(value));
      if (!definition.instance.ok()) {
        definition.instance = in_context(path, definition.instance.status());
        return;
      }
      Instance& instance = *definition.instance;
      if (instance.address.empty()) instance.address = default_address;
      for (auto& [tag, at] : instance.tagged_addresses) {
        if (at.address.empty()) at.address = instance.address;
      }
      // A file may list many machines, whose IDs all default to the name.
      instance.node = HostPort{instance.address, instance.port}.to_string();
    });
  }
  if (!has_list && needs_services)
    return in_context(
        path,
        invalid_argument("it defines no services; if that is intended, write an empty \"services\" list"));
  return definitions;
}

}  // namespace discovery::backends
