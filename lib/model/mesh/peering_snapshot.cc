#include "lib/model/mesh/peering_snapshot.h"

#include "lib/foundation/codec/protobuf.h"

namespace discovery::model {
namespace {

/// A snapshot has the record of the log entry, followed by its indexes in two adjacent fields.
std::string saved_record(const PeeringChange& change, const RaftIndexes& index, unsigned create_field) {
  const std::string entry = encode_peering_change(change);
  std::string record;
  codec::ProtobufReader(std::string_view(entry).substr(1)).field(1, record);
  codec::ProtobufWriter writer(record);
  writer.field(create_field, index.create);
  writer.field(create_field + 1, index.modify);
  return record;
}

}  // namespace

std::string encode_saved(const Peering& peering) {
  return saved_record({PeeringVerb::kWrite, peering, {}}, peering.index, 11);
}

std::string encode_saved(const TrustBundle& bundle) {
  PeeringChange change;
  change.verb = PeeringVerb::kWriteBundle;
  change.peering.bundle = bundle;
  return saved_record(change, bundle.index, 6);
}

std::string encode_saved_secrets(const Peering& peering) {
  std::string establishment;
  codec::ProtobufWriter(establishment).field(1, peering.secrets.establishment);
  std::string stream;
  codec::ProtobufWriter(stream).field(1, peering.secrets.active);
  codec::ProtobufWriter(stream).field(2, peering.secrets.pending);
  std::string record;
  codec::ProtobufWriter writer(record);
  writer.field(1, peering.id);
  writer.field(2, establishment);
  writer.field(3, stream);
  return record;
}

}  // namespace discovery::model
