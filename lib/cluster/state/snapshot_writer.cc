#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/cluster.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/image.h"
#include "lib/cluster/state/image_records.h"
#include "lib/cluster/state/imports.h"
#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/peerings.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/settings.h"
#include "lib/cluster/state/usage.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/acl/acl.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/command.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/mesh/peering_snapshot.h"
#include "lib/model/mesh/topology.h"

namespace discovery::state {
namespace {

using model::KvEntry;

bool is_of_catalog(std::string_view row) {
  if (row == kImportedAddressRow) return false;
  return row == kChecksRow || row.starts_with("node") || row.starts_with("service");
}

std::string to_bytes(std::uint32_t number) {
  std::string bytes(4, '\0');
  for (std::size_t at = bytes.size(); at > 0; number >>= 8U) bytes[--at] = static_cast<char>(number & 0xFFU);
  return bytes;
}

class ImageWriter {
 public:
  using Zeros = codec::MsgpackWriter::Zeros;

  explicit ImageWriter(const ImageSink& sink) : sink_(sink) {}

  bool wanted() const noexcept { return wanted_; }
  template <class Value>
  bool value(const Value& value, Zeros zeros = Zeros::kWritten) {
    codec::MsgpackWriter(buffer_, zeros).value(value);
    if (buffer_.size() >= kPiece) flush();
    return wanted_;
  }
  template <class Value>
  bool record(RecordType type, const Value& value) {
    buffer_ += static_cast<char>(type);
    return this->value(value);
  }
  template <class Row>
  bool entity(const Row& row) {
    buffer_ += static_cast<char>(kEntityRecord);
    return value(row, Zeros::kLeftOut);
  }
  /// A record that has the form of the log entry which makes it.
  bool command(const model::Command& command) {
    buffer_ += model::encode(command);
    if (buffer_.size() >= kPiece) flush();
    return wanted_;
  }
  void flush() {
    if (wanted_ && !buffer_.empty()) wanted_ = sink_(buffer_);
    buffer_.clear();
  }

 private:
  static constexpr std::size_t kPiece = std::size_t{64} << 10;
  const ImageSink& sink_;
  std::string buffer_;
  bool wanted_ = true;
};

// Always inlined: GCC drops the call of a function that does nothing but prefetch.
[[gnu::always_inline]] inline void prefetch_inside(const model::ServiceInstance& service) {
  __builtin_prefetch(service.id.view().data());
  __builtin_prefetch(service.tags.data());
  __builtin_prefetch(std::to_address(service.meta.begin()));
}
[[gnu::always_inline]] inline void prefetch_inside(const model::HealthCheck& check) {
  __builtin_prefetch(check.check_id.view().data());
  __builtin_prefetch(check.service_id.view().data());
  __builtin_prefetch(check.service_tags.data());
}

/// The records lie all over the heap, and waiting for each in its turn takes longer than writing it: leaves,
/// records and what is inside of those are asked for some turns ahead.
template <class Table>
void write_parts(const Snapshot& snapshot, const model::Node& node, std::string_view kind, ImageWriter& out) {
  constexpr std::size_t kCacheLine = 64;
  std::vector<const typename Table::Leaf*> leaves;
  const std::string prefix = node.peer.empty() ? table_key({node.name, ""})
                                               : imports::key(imports::By::kNode, {node.peer, node.name});
  snapshot.table<Table>().scan(prefix, [&](const typename Table::Leaf& leaf) {
    __builtin_prefetch(&leaf);
    leaves.push_back(&leaf);
  });
  for (std::size_t at = 0; at < leaves.size() && out.wanted(); ++at) {
    const auto ahead = [&](std::size_t by) -> const auto& {
      return *leaves[std::min(at + by, leaves.size() - 1)]->value();
    };
    for (std::size_t byte = 0; byte < sizeof ahead(0); byte += kCacheLine)
      __builtin_prefetch(reinterpret_cast<const char*>(&ahead(4)) + byte);
    prefetch_inside(ahead(2));
    out.entity(SavedPart<std::remove_cvref_t<decltype(ahead(0))>>{node.name, kind, ahead(0)});
  }
}

void write_node_record(const model::Node& node, ImageWriter& out) {
  SavedEntity row;
  row.index = node.index;
  row.entity.datacenter = node.datacenter.str();
  row.entity.id = node.id.str();
  row.entity.node = node.name.str();
  row.entity.address = node.address.str();
  row.entity.tagged_addresses = node.tagged_addresses;
  row.entity.node_meta = node.meta;
  row.entity.locality = node.locality;
  row.entity.peer = node.peer.str();
  out.entity(row);
}

void write_node(const Snapshot& snapshot, const model::Node& node, ImageWriter& out) {
  write_node_record(node, out);
  if (!node.peer.empty()) {
    write_parts<ImportedServiceTable>(snapshot, node, "Service", out);
    write_parts<ImportedCheckTable>(snapshot, node, "Check", out);
    return;
  }
  write_parts<ServiceTable>(snapshot, node, "Service", out);
  write_parts<CheckTable>(snapshot, node, "Check", out);
}

/// What the log holds about the cluster itself.
void write_cluster(const Snapshot& snapshot, ImageWriter& out) {
  if (const model::AutopilotConfigPtr config = find_autopilot(snapshot))
    out.record(kAutopilotRecord, *config);
  for (const model::FederationStatePtr& state : federation_states(snapshot))
    out.record(kFederationRecord, SavedFederation{"upsert", *state});
  snapshot.table<SystemMetadataTable>().scan("", [&](const SystemMetadataTable::Leaf& leaf) {
    return out.record(kMetadataRecord, SavedMetadata{std::string(leaf.key()), leaf.value()});
  });
  save_derived_rows(snapshot, [&](std::string_view kind, std::string data) {
    return out.record(kMetadataRecord,
                      SavedMetadata{std::string(kDerivedRowKey), {std::string(kind), {}}, std::move(data)});
  });
}

/// Rules come behind the methods that they belong to.
void write_acls(const Snapshot& snapshot, ImageWriter& out) {
  constexpr std::array<RecordType, 5> kTypes{kAclTokenRecord, kAclPolicyRecord, kAclRoleRecord,
                                             kAuthMethodRecord, kBindingRuleRecord};
  snapshot.table<AclTable>().scan("", [&](const AclTable::Leaf& leaf) {
    return std::visit(
        [&](const auto& record) { return out.record(kTypes.at(leaf.value().index()), *record); },
        leaf.value());
  });
}

/// Each with what belongs to it behind it.
void write_peerings(const Snapshot& snapshot, ImageWriter& out) {
  for (const model::PeeringPtr& peering : list_peerings(snapshot)) {
    out.record(kPeeringRecord, model::encode_saved(*peering));
    if (peering->bundle) out.record(kTrustBundleRecord, model::encode_saved(*peering->bundle));
    if (peering->secrets != model::PeeringSecrets())
      out.record(kSecretsRecord, model::encode_saved_secrets(*peering));
  }
}

void write_authority(const Snapshot& snapshot, ImageWriter& out) {
  const model::AuthorityPtr authority = find_authority(snapshot);
  if (authority) {
    for (const model::CaRoot& root : authority->roots) out.record(kCaRootRecord, model::StoredCaRoot{root});
  }
  for (const model::CaKey& key : ca_keys(snapshot)) out.record(kCaProviderRecord, key);
  if (authority) out.record(kCaConfigRecord, model::StoredCaConfig{authority->config});
}

void write_before_keys(const Snapshot& snapshot, ImageWriter& out) {
  out.value(ImageHeader{snapshot.last_index()});
  const auto write_whole = [&](const NodeTable::Leaf& leaf) {
    write_node(snapshot, *leaf.value(), out);
    return out.wanted();
  };
  snapshot.table<NodeTable>().scan("", write_whole);
  snapshot.table<ImportedNodeTable>().scan(imports::key(imports::By::kNode, {}), write_whole);
  snapshot.table<CoordinateTable>().scan("", [&](const CoordinateTable::Leaf& leaf) {
    return out.record(kCoordinatesRecord, std::vector<model::NodeCoordinate>{*leaf.value()});
  });
  snapshot.table<SessionTable>().scan("", [&](const SessionTable::Leaf& leaf) {
    return out.record(kSessionRecord, SavedSession{*leaf.value(), false});
  });
  snapshot.table<EndedSessionTable>().scan("", [&](const EndedSessionTable::Leaf& leaf) {
    return out.record(kSessionRecord, SavedSession{*leaf.value(), true});
  });
}

bool write_key(const KvEntry& entry, ImageWriter& out) {
  return out.record(kKeyRecord, SavedKey{entry.key(),
                                         entry.value(),
                                         entry.session(),
                                         entry.flags(),
                                         entry.lock_index(),
                                         {entry.create_index(), entry.modify_index()},
                                         entry.expiry()});
}

void write_behind_keys(const Snapshot& snapshot, ImageWriter& out) {
  snapshot.table<TombstoneTable>().scan("", [&](const TombstoneTable::Leaf& leaf) {
    return out.record(kTombstoneRecord, SavedKey{leaf.key(), {}, {}, 0, 0, {0, leaf.value()}});
  });
  for (const model::PreparedQueryPtr& query : prepared_queries_of(snapshot))
    out.record(kPreparedQueryRecord, *query);
  write_authority(snapshot, out);
  snapshot.table<ConfigEntryTable>().scan("", [&](const ConfigEntryTable::Leaf& leaf) {
    return out.command(model::ConfigEntryCommand{model::ConfigVerb::kSet, leaf.value()});
  });
  const auto write_address = [&](const VirtualAddressTable::Leaf& leaf) {
    const VirtualAddress& own = leaf.value();
    return out.record(kVirtualAddressRecord,
                      SavedAddress{{{own.service}, own.peer}, to_bytes(own.number), own.manual, own.index});
  };
  snapshot.table<VirtualAddressTable>().scan("", write_address);
  snapshot.table<ImportedAddressTable>().scan("", write_address);
  for_each_free_address(snapshot, [&](std::uint32_t number, bool is_last) {
    out.record(kFreeAddressRecord, SavedFreeAddress{to_bytes(number), is_last});
  });
  write_cluster(snapshot, out);
  write_acls(snapshot, out);
  write_peerings(snapshot, out);
  const auto write_row = [&](std::string_view name, Index value) {
    std::string row(name);
    if (row.starts_with(kUsageRows)) return out.wanted();
    if (row == kGatewayRow)
      return out.record(kIndexRecord, SavedIndex{row, value, rows_of_gateway(snapshot, {})});
    if (is_of_catalog(row)) row.insert(0, kOwnRows);
    return out.record(kIndexRecord, SavedIndex{std::move(row), value});
  };
  for (const std::string_view row : kBusyRows) {
    if (const Index value = snapshot.index(row); value != 0) write_row(row, value);
  }
  snapshot.table<IndexTable>().scan(
      "", [&](const IndexTable::Leaf& leaf) { return write_row(leaf.key(), leaf.value()); });
}

/// A part of an image in its pieces; nothing if that is too much to keep.
std::optional<std::vector<std::string>> in_memory(const Snapshot& snapshot,
                                                  void (*write)(const Snapshot&, ImageWriter&)) {
  constexpr std::size_t kMostBytes = std::size_t{8} << 20;
  std::vector<std::string> pieces;
  std::size_t bytes = 0;
  const ImageSink keep = [&](std::string_view piece) {
    return (bytes += pieces.emplace_back(piece).size()) <= kMostBytes;
  };
  ImageWriter out(keep);
  write(snapshot, out);
  out.flush();
  return out.wanted() ? std::optional(std::move(pieces)) : std::nullopt;
}

}  // namespace

bool Image::write(const ImageSink& sink, bool release) {
  if (snapshot_) detach();
  ImageWriter out(sink);
  if (snapshot_) {
    write_before_keys(*snapshot_, out);
    snapshot_->table<KvTable>().scan("", [&](const KvEntry& entry) { return write_key(entry, out); });
    write_behind_keys(*snapshot_, out);
  } else {
    if (!std::all_of(before_.begin(), before_.end(), std::cref(sink))) return false;
    for (model::KvEntryRef& entry : keys_) {
      if (!write_key(*entry, out)) return false;
      if (release) entry = {};
    }
  }
  out.flush();
  return out.wanted() && std::all_of(behind_.begin(), behind_.end(), std::cref(sink));
}

void Image::detach() {
  auto before = in_memory(*snapshot_, write_before_keys);
  auto behind = before ? in_memory(*snapshot_, write_behind_keys) : std::nullopt;
  if (!behind) return;
  keys_.reserve(snapshot_->table<KvTable>().count());
  snapshot_->table<KvTable>().scan(
      "", [&](const KvEntry& entry) { keys_.push_back(model::KvEntryRef::share(&entry)); });
  before_ = *std::move(before);
  behind_ = *std::move(behind);
  snapshot_.reset();
}

Index last_change(std::string_view image) {
  ImageHeader header;
  return codec::take_msgpack(image, header).ok() ? header.last_index : 0;
}

base::Blob with_node(base::Blob image, const model::Node& node) {
  std::string record;
  const ImageSink keep = [&record](std::string_view bytes) {
    record += bytes;
    return true;
  };
  ImageWriter out(keep);
  write_node_record(node, out);
  out.flush();
  const std::uint64_t size = image.size() + record.size();
  const auto open = [image = std::move(image), record = std::move(record)] {
    const auto window = std::make_shared<base::ByteWindow>(image.open());
    return base::ByteWindow([window, rest = std::string_view(record)]() mutable -> Result<std::string_view> {
      if (Status status = window->fill(1); !status.ok()) return status;
      const std::string_view chunk = window->bytes();
      window->consume(chunk.size());
      return chunk.empty() ? std::exchange(rest, {}) : chunk;
    });
  };
  return {size, open};
}

}  // namespace discovery::state
