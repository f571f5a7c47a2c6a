#include "lib/sdk/backends/driver/instance_json.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

namespace discovery::backends {
namespace {

struct AddressRecord {
  std::string address;
  std::uint16_t port = 0;
};

struct InstanceRecord {
  std::string name, id, node, address;
  std::uint16_t port = 0;
  std::string health;
  std::uint32_t weight = 0;
  std::vector<std::string> tags{};
  std::map<std::string, std::string> meta{};
  std::map<std::string, AddressRecord> tagged_addresses{};
};

template <class Archive, codec::Described<AddressRecord> R>
void describe(Archive& archive, R& record) {
  archive.field("Address", record.address);
  archive.field("Port", record.port);
}

template <class Archive, codec::Described<InstanceRecord> R>
void describe(Archive& archive, R& record) {
  archive.field("Name", record.name);
  archive.field("ID", record.id);
  archive.field("Node", record.node);
  archive.field("Address", record.address);
  archive.field("Port", record.port);
  archive.field("Health", record.health);
  archive.field("Weight", record.weight);
  archive.field("Tags", record.tags, {.omit_empty = true});
  archive.field("Meta", record.meta, {.omit_empty = true});
  archive.field("TaggedAddresses", record.tagged_addresses, {.omit_empty = true});
}

}  // namespace

void write_instance(codec::JsonWriter& json, const Instance& instance) {
  InstanceRecord record{instance.name,    instance.id,   instance.node,
                        instance.address, instance.port, std::string(to_string(instance.health)),
                        instance.weight,  instance.tags, {instance.meta.begin(), instance.meta.end()}};
  for (const auto& [tag, at] : instance.tagged_addresses)
    record.tagged_addresses[tag] = {at.address, at.port};
  json.value(record);
}

Result<Instance> read_instance(codec::Value object) {
  InstanceRecord record;
  if (Status status = codec::read_json(object, record, {.ignore_unknown_fields = true}); !status.ok())
    return status;
  if (record.id.empty()) return invalid_argument("ID is missing");
  Instance instance{.node = std::move(record.node),
                    .id = std::move(record.id),
                    .name = std::move(record.name),
                    .address = std::move(record.address),
                    .port = record.port,
                    .weight = std::min<std::uint32_t>(record.weight, UINT16_MAX),
                    .tags = std::move(record.tags),
                    .meta = {record.meta.begin(), record.meta.end()}};
  for (const auto& [tag, at] : record.tagged_addresses)
    instance.tagged_addresses[tag] = {at.address, at.port};
  for (const Health health : {Health::kPassing, Health::kWarning, Health::kCritical, Health::kMaintenance}) {
    instance.health = health;
    if (record.health == to_string(health)) return instance;
  }
  return invalid_argument("Health must be passing, warning, critical or maintenance");
}

codec::Value member_of(codec::Value object, std::string_view name) {
  codec::Value found;
  for_each_child(object, [&](std::string_view key, codec::Value value) {
    if (key == name) found = value.kind() == codec::Kind::kNull ? codec::Value() : value;
  });
  return found;
}

}  // namespace discovery::backends
