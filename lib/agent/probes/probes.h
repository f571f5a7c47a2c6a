#pragma once

/// \file
/// The probes of check definitions.

#include <cstddef>
#include <memory>

#include "lib/agent/health/probe.h"

namespace discovery::health {

/// The probe that a definition describes; null for kinds that are not run: those that are reported on, or
/// follow others.
std::unique_ptr<Probe> make_probe(ProbeWorld& world, const model::CheckSpec& spec, std::size_t max_output);

/// Whether there can be checks of this kind. kFailedPrecondition with Consul's text: services of Windows.
Status can_run(model::CheckKind kind);

/// \name One for each kind
/// @{
std::unique_ptr<Probe> make_http_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                       std::size_t max_output);
std::unique_ptr<Probe> make_tcp_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_udp_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_h2ping_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_grpc_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_script_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                         std::size_t max_output);
std::unique_ptr<Probe> make_docker_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                         std::size_t max_output);
/// @}

}  // namespace discovery::health
