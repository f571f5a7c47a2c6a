#include "lib/model/mesh/peering_snapshot.h"

#include "lib/foundation/codec/protobuf.h"

namespace discovery::model {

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
