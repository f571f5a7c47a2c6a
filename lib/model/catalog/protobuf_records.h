#pragma once

/// \file
/// Writes catalog records as the Protocol Buffers messages that streaming subscribers receive.

#include <cstdint>
#include <string>

#include "lib/foundation/codec/protobuf.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

/// Numbers that are signed here are never negative where they mean something.
inline std::uint64_t wire_number(std::int64_t value) { return static_cast<std::uint64_t>(value); }

inline void describe_wire(codec::ProtobufWriter& writer, const RaftIndexes& index) {
  writer.field(1, index.create);
  writer.field(2, index.modify);
}

inline void describe_wire(codec::ProtobufWriter& writer, const Locality& locality) {
  writer.field(1, locality.region);
  writer.field(2, locality.zone);
}

inline void describe_wire(codec::ProtobufWriter& writer, const Node& node) {
  writer.field(1, node.id);
  writer.field(2, node.name);
  writer.field(3, node.address);
  writer.field(4, node.datacenter);
  writer.field(5, node.tagged_addresses);
  writer.field(6, node.meta);
  writer.bytes(7, codec::to_protobuf(node.index));
  writer.field(9, node.peer);
  if (node.locality) writer.field(10, *node.locality);
}

inline void describe_wire(codec::ProtobufWriter& writer, const ServiceAddress& address) {
  writer.field(1, address.address);
  writer.field(2, wire_number(address.port));
}

inline void describe_wire(codec::ProtobufWriter& writer, const Weights& weights) {
  writer.field(1, wire_number(weights.passing));
  writer.field(2, wire_number(weights.warning));
}

inline void describe_wire(codec::ProtobufWriter& writer, const MeshGateway& gateway) {
  writer.field(1, gateway.mode);
}

inline void describe_wire(codec::ProtobufWriter& writer, const Upstream& upstream) {
  writer.field(1, upstream.destination_type);
  writer.field(2, upstream.destination_namespace);
  writer.field(3, upstream.destination_name);
  writer.field(4, upstream.datacenter);
  writer.field(5, upstream.local_bind_address);
  writer.field(6, wire_number(upstream.local_bind_port));
  if (!upstream.config.empty()) writer.bytes(7, codec::to_protobuf_struct(upstream.config.json));
  writer.field(8, upstream.mesh_gateway);
  writer.field(9, upstream.centrally_configured);
  writer.field(10, upstream.local_bind_socket_path);
  writer.field(11, upstream.local_bind_socket_mode);
  writer.field(12, upstream.destination_partition);
  writer.field(13, upstream.destination_peer);
}

inline void describe_wire(codec::ProtobufWriter& writer, const ExposePath& path) {
  writer.field(1, wire_number(path.listener_port));
  writer.field(2, path.path);
  writer.field(3, wire_number(path.local_path_port));
  writer.field(4, path.protocol);
  writer.field(5, path.parsed_from_check);
}

inline void describe_wire(codec::ProtobufWriter& writer, const Expose& expose) {
  writer.field(1, expose.checks);
  for (const ExposePath& path : expose.paths) writer.bytes(2, codec::to_protobuf(path));
}

inline void describe_wire(codec::ProtobufWriter& writer, const TransparentProxy& proxy) {
  writer.field(1, wire_number(proxy.outbound_listener_port));
  writer.field(2, proxy.dialed_directly);
}

inline void describe_wire(codec::ProtobufWriter& writer, const AccessLogs& logs) {
  writer.field(1, logs.enabled);
  writer.field(2, logs.disable_listener_logs);
  writer.field(3, logs.type);
  writer.field(4, logs.path);
  writer.field(5, logs.json_format);
  writer.field(6, logs.text_format);
}

inline void describe_wire(codec::ProtobufWriter& writer, const EnvoyExtension& extension) {
  writer.field(1, extension.name);
  writer.field(2, extension.required);
  if (!extension.arguments.empty()) writer.bytes(3, codec::to_protobuf_struct(extension.arguments.json));
  writer.field(4, extension.consul_version);
  writer.field(5, extension.envoy_version);
}

inline void describe_wire(codec::ProtobufWriter& writer, const ConnectProxy& proxy) {
  writer.field(1, proxy.destination_service_name);
  writer.field(2, proxy.destination_service_id);
  writer.field(3, proxy.local_service_address);
  writer.field(4, wire_number(proxy.local_service_port));
  if (!proxy.config.empty()) writer.bytes(5, codec::to_protobuf_struct(proxy.config.json));
  for (const Upstream& upstream : proxy.upstreams) writer.bytes(6, codec::to_protobuf(upstream));
  writer.bytes(7, codec::to_protobuf(proxy.mesh_gateway));
  writer.bytes(8, codec::to_protobuf(proxy.expose));
  writer.field(9, proxy.mode);
  writer.bytes(10, codec::to_protobuf(proxy.transparent_proxy));
  writer.field(11, proxy.local_service_socket_path);
  for (const EnvoyExtension& extension : proxy.envoy_extensions)
    writer.bytes(12, codec::to_protobuf(extension));
  writer.bytes(13, codec::to_protobuf(proxy.access_logs));
}

inline void describe_wire(codec::ProtobufWriter& writer, const PeerMeta& meta) {
  writer.field(1, meta.sni);
  writer.field(2, meta.spiffe_ids);
  writer.field(3, meta.protocol);
}

inline void describe_wire(codec::ProtobufWriter& writer, const ServiceConnect& connect) {
  writer.field(1, connect.native);
  if (connect.peer_meta) writer.field(4, *connect.peer_meta);
}

inline void describe_wire(codec::ProtobufWriter& writer, const ServicePort& port) {
  writer.field(1, wire_number(port.port));
  writer.field(2, port.name);
  writer.field(3, port.is_default);
}

inline void describe_wire(codec::ProtobufWriter& writer, const ServiceInstance& service) {
  writer.field(1, service.kind);
  writer.field(2, service.id);
  writer.field(3, service.name);
  for (const Text& tag : service.tags) writer.bytes(4, tag);
  writer.field(5, service.address);
  writer.field(6, service.meta);
  writer.field(7, wire_number(service.port));
  writer.bytes(8, codec::to_protobuf(service.weights));
  writer.field(9, service.enable_tag_override);
  // Consul omits an empty proxy from exported instances, which have no index. An importing Consul server
  // would take one for a change.
  if (service.proxy || service.index.modify != 0)
    writer.bytes(11, codec::to_protobuf(service.proxy ? *service.proxy : ConnectProxy()));
  writer.bytes(12, codec::to_protobuf(service.connect));
  writer.bytes(14, codec::to_protobuf(service.index));
  for (const auto& [tag, address] : service.tagged_addresses) {
    std::string pair;
    codec::ProtobufWriter member(pair);
    member.bytes(1, tag);
    member.bytes(2, codec::to_protobuf(address));
    writer.bytes(15, pair);
  }
  writer.field(17, service.socket_path);
  writer.field(18, service.peer);
  if (service.locality) writer.field(19, *service.locality);
  for (const ServicePort& port : service.ports) writer.bytes(20, codec::to_protobuf(port));
}

/// google.protobuf.Duration, left out if it is none.
inline void write_wire_duration(codec::ProtobufWriter& writer, unsigned number, Duration duration) {
  if (duration == Duration::zero()) return;
  constexpr std::int64_t kSecond = 1'000'000'000;
  std::string message;
  codec::ProtobufWriter parts(message);
  parts.field(1, wire_number(duration.count() / kSecond));
  parts.field(2, wire_number(duration.count() % kSecond));
  writer.bytes(number, message);
}

inline void describe_wire(codec::ProtobufWriter& writer, const CheckDefinition& definition) {
  writer.field(1, definition.http);
  writer.field(2, definition.tls_skip_verify);
  for (const auto& [name, values] : definition.header) {
    std::string texts, pair;
    codec::ProtobufWriter list(texts), member(pair);
    for (const std::string& value : values) list.bytes(1, value);
    member.bytes(1, name);
    member.bytes(2, texts);
    writer.bytes(3, pair);
  }
  writer.field(4, definition.method);
  writer.field(5, definition.tcp);
  write_wire_duration(writer, 6, definition.interval);
  write_wire_duration(writer, 7, definition.timeout);
  write_wire_duration(writer, 8, definition.deregister_critical_service_after);
  writer.field(9, wire_number(definition.output_max_size));
  for (const std::string& argument : definition.script_args) writer.bytes(10, argument);
  writer.field(11, definition.docker_container_id);
  writer.field(12, definition.shell);
  writer.field(13, definition.grpc);
  writer.field(14, definition.grpc_use_tls);
  writer.field(15, definition.alias_node);
  writer.field(16, definition.alias_service);
  write_wire_duration(writer, 17, definition.ttl);
  writer.field(18, definition.body);
  writer.field(19, definition.tls_server_name);
  writer.field(20, definition.h2ping);
  writer.field(21, definition.h2ping_use_tls);
  writer.field(22, definition.disable_redirects);
  writer.field(23, definition.udp);
  writer.field(24, definition.os_service);
  writer.field(25, definition.tcp_use_tls);
}

inline void describe_wire(codec::ProtobufWriter& writer, const HealthCheck& check) {
  writer.field(1, check.node);
  writer.field(2, check.check_id);
  writer.field(3, check.name);
  writer.field(4, check.status);
  writer.field(5, check.notes);
  writer.field(6, check.output);
  writer.field(7, check.service_id);
  writer.field(8, check.service_name);
  for (const Text& tag : check.service_tags) writer.bytes(9, tag);
  if (check.definition) writer.field(10, *check.definition);
  writer.bytes(11, codec::to_protobuf(check.index));
  writer.field(12, check.type);
  writer.field(14, wire_number(check.exposed_port));
  writer.field(15, check.interval);
  writer.field(16, check.timeout);
  writer.field(17, check.peer);
}

inline void describe_wire(codec::ProtobufWriter& writer, const CheckServiceNode& row) {
  writer.bytes(1, codec::to_protobuf(*row.node));
  writer.bytes(2, codec::to_protobuf(*row.service));
  for (const CheckPtr& check : row.checks) writer.bytes(3, codec::to_protobuf(*check));
}

}  // namespace discovery::model
