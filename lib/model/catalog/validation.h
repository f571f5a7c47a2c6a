#pragma once

/// \file
/// The rules that a record must keep before it goes to the log, and what is filled in: whichever command
/// brings it, and wherever it is registered, the rules are the same. Texts are Consul's, since clients show
/// them to people. Pure.

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/catalog/records.h"

namespace discovery::model {

inline constexpr std::size_t kMaxMetaPairs = 64;
inline constexpr std::size_t kMaxMetaKeySize = 128;
inline constexpr std::size_t kMaxMetaValueSize = 512;
inline constexpr std::int64_t kMaxWeight = 65535;

/// Whether a check may be registered with an agent in this state; the catalog takes any word.
bool is_check_status(std::string_view status);

/// Whether this is an address of all interfaces, which nobody can connect to.
bool is_any_address(std::string_view address);

/// What a proxy or a gateway must and must not have. All that is wrong is listed in one message.
/// kInvalidArgument: "2 errors occurred:\n\t* ...\n\t* ...\n\n".
Status validate_service(const ServiceInstance& service);

/// What the definition of a sidecar inside of a service of this kind must not have. kInvalidArgument, as
/// validate_service().
Status validate_sidecar(std::string_view parent_kind, bool has_id, bool has_sidecar);

/// Metadata of a node or a service
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#node_meta). `kind` is the
/// service's. kInvalidArgument.
Status validate_meta(const Labels& meta, std::string_view kind = {});

/// kInvalidArgument.
Status validate_weights(const Weights& weights);

/// Refuses a node without a name, or whose ID (which may be empty) is no UUID. kInvalidArgument.
Status check_node(std::string_view name, std::string_view id);

/// Fills in the ID of an instance, and the weights where they mean nothing. kInvalidArgument.
Status complete_service(ServiceInstance& service);

/// Fills in the ID and the state of a check.
void complete_check(HealthCheck& check);

/// Refuses a name that the state's keys could not hold: they set names apart by zero bytes. kInvalidArgument.
Status refuse_zero_bytes(std::initializer_list<std::string_view> names);

/// Refuses a coordinate that nobody could compute with. kInternal with Consul's text.
Status check_coordinate(const Coordinate& coordinate);

}  // namespace discovery::model
