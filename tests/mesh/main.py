"""Sends real requests through proxies and gateways, each scenario in an empty network namespace. See `run`."""

import sys

import datacenters
import details
import faults
import features
import gateways
import noninterference
import peers
import properties
import sidecars
import users
from harness.mesh import main

SCENARIOS = {
    "builtin": sidecars.builtin_proxies,
    "bootstrap": sidecars.bootstrap,
    "envoy": sidecars.envoy_sidecars,
    "mixed": sidecars.mixed_proxies,
    "protection": sidecars.protection,
    "routing": sidecars.routing,
    "resolving": sidecars.resolving,
    "intentions": sidecars.layer_7_intentions,
    "central": sidecars.central_configuration,
    "expose": sidecars.exposed_paths,
    "rotation": sidecars.rotation,
    "acl": sidecars.access_control,
    "restart": sidecars.restarts,
    "ingress": gateways.ingress_gateway,
    "terminating": gateways.terminating_gateway,
    "api-gateway": gateways.api_gateway,
    "gateway-tls": gateways.gateway_tls,
    "gateway-files": gateways.file_certificates,
    "gateway-limits": gateways.api_gateway_limits,
    "mesh-gateway": gateways.mesh_gateway,
    "federation": datacenters.federation,
    **peers.SCENARIOS,
    "traffic-policies": features.traffic_policies,
    "upstream-kinds": features.upstream_kinds,
    "jwt": features.jwt,
    "overrides": features.overrides,
    "transparent": features.transparent,
    "grpc-tls": features.grpc_tls,
    "guide": users.guide,
    "explain": users.explain,
    "proxyless": users.proxyless,
    "native": users.native,
    "mixed-cluster": users.mixed_cluster,
    **faults.SCENARIOS,
    "details": details.details,
    "settings": properties.settings,
    "agreement": properties.agreement,
    "noninterference": noninterference.noninterference,
}


if __name__ == "__main__":
    sys.exit(main(SCENARIOS))
