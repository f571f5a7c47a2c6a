# The modules of the library, layer by layer from the bottom up. DEPENDS names the modules whose headers or functions a
# module uses; tools/check_includes.py rejects any other include. BACKEND marks those that use the model, which
# cmake/pch_backend.h precompiles.

# --- in discovery::client and discovery::discovery; in discovery::raft if raft_node depends on them --------------------

discovery_module(foundation/os FILES ${DISCOVERY_OS_FILES})
discovery_module(foundation/base DEPENDS os)
discovery_module(foundation/balance DEPENDS base)
discovery_module(foundation/env DEPENDS base os)
discovery_module(foundation/codec DEPENDS base)
discovery_module(foundation/metrics DEPENDS base codec env)
discovery_module(foundation/hcl DEPENDS base codec)

discovery_module(net/tls DEPENDS base env os)
discovery_module(net/ssl_loaded DEPENDS base tls)
discovery_module(net/ssl_linked DEPENDS tls)
discovery_module(net/http1 DEPENDS base env)
discovery_module(net/http2 DEPENDS base env http1)
discovery_module(net/dial DEPENDS base env http1 tls)

if(WIN32)
  # Without inlining, this file's section names exceed the limit of MinGW's assembler.
  set_source_files_properties(model/variants.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON
                                                           COMPILE_OPTIONS $<$<NOT:$<CONFIG:Release,RelWithDebInfo,MinSizeRel>>:-O1>)
endif()
discovery_module(model BACKEND FOLDERS . agent catalog cluster kv DEPENDS base codec)

discovery_module(agent/stack NAME stack_thread FILES stack_thread DEPENDS base env metrics)
discovery_module(agent/stack BACKEND DEPENDS base env metrics model stack_thread)
discovery_module(agent/health DEPENDS base dial env http1 model tls)
discovery_module(agent/remote BACKEND DEPENDS base codec dial env http1 http2 model tls)

discovery_module(sdk/runtime DEPENDS base env metrics stack_thread tls)
discovery_module(sdk/api BACKEND DEPENDS balance base dial env health http1 metrics model os remote runtime stack tls)
discovery_module(sdk/recipes BACKEND DEPENDS api balance base codec env http1 model remote runtime)
discovery_module(sdk/resolver DEPENDS balance base env os)
discovery_module(sdk/c_api DEPENDS api balance base metrics recipes resolver)

discovery_module(frontend/dns NAME dns_wire FILES domain_name wire DEPENDS base)
discovery_module(sdk/backends/driver BACKEND DEPENDS api base codec env metrics model remote)
discovery_module(sdk/backends/dns_driver BACKEND DEPENDS base dial dns_wire driver env os)
discovery_module(sdk/backends/file_driver BACKEND DEPENDS base driver env hcl)
discovery_module(sdk/backends/driver_stack BACKEND DEPENDS api base codec driver env metrics model remote)

target_compile_definitions(discovery_os PRIVATE ${DISCOVERY_OS_DEFINITIONS})
target_compile_definitions(discovery_base PRIVATE DISCOVERY_VERSION="${PROJECT_VERSION}")

# --- in discovery::discovery, and in discovery::client by DISCOVERY_CLIENT_BACKENDS ------------------------------------

discovery_module(net/grpc DEPENDS base env http2)
discovery_module(agent/probes BACKEND DEPENDS base codec dial env filter grpc health http1 http2 model tls)
discovery_module(sdk/backends/etcd BACKEND DEPENDS api base codec dial driver env filter grpc health http2 model os probes tls)

discovery_module(agent/cloud NAME cloud_access FILES document endpoint entry exec_plugin kubeconfig lookup variables
                 DEPENDS base codec dial env http1 tls)
discovery_module(sdk/backends/kubernetes BACKEND DEPENDS api balance base cloud_access codec dial driver env http1 model tls)

# --- in discovery::client and discovery::raft --------------------------------------------------------------------------

discovery_module(sdk/remote_only NAME ssl_digest FILES digest DEPENDS base tls)

# --- only in discovery::client -----------------------------------------------------------------------------------------

discovery_module(sdk/remote_only NAME no_etcd BACKEND FILES no_etcd DEPENDS driver)
discovery_module(sdk/remote_only NAME no_kubernetes BACKEND FILES no_kubernetes DEPENDS driver)
discovery_module(sdk/remote_only BACKEND DEPENDS api base filter ssl_digest)

if(NOT DISCOVERY_HAS_RAFT_LIBRARY)
  return()
endif()

# --- in discovery::raft and discovery::discovery -----------------------------------------------------------------------

discovery_module(foundation/deflate DEPENDS base)
# Only the full library has this one. It comes first to take its files out of the next.
discovery_module(cluster/raft NAME raft_leveldb FILES leveldb_log leveldb_wal DEPENDS base deflate env raft)
discovery_module(cluster/raft DEPENDS base codec deflate env)
discovery_module(sdk/raft_node DEPENDS base metrics raft runtime stack_thread tls)

if(NOT DISCOVERY_HAS_FULL_LIBRARY)
  return()
endif()

# --- only in discovery::discovery and discoveryd -----------------------------------------------------------------------

discovery_module(foundation/nettle DEPENDS base)
discovery_module(foundation/logfile DEPENDS base)
discovery_module(foundation/sim DEPENDS env)
discovery_module(foundation/filter DEPENDS base codec)

# The rest of lib/model: what only an agent evaluates.
discovery_module(model NAME rules BACKEND FOLDERS acl commands config log mesh patterns queries DEPENDS base codec filter hcl model)

discovery_module(audit BACKEND DEPENDS base codec hcl logfile model rules tls)

discovery_module(cluster/gossip BACKEND DEPENDS base codec deflate env filter model nettle raft tls)
discovery_module(cluster/state BACKEND DEPENDS base codec model)
discovery_module(cluster/rpc BACKEND DEPENDS audit base codec env http2 model raft tls grpc)
discovery_module(cluster/auth BACKEND DEPENDS base codec dial env filter hcl model tls)
discovery_module(cluster/ca BACKEND DEPENDS base dial env hcl model state tls)
discovery_module(cluster/query BACKEND DEPENDS base codec env filter model state)
discovery_module(cluster/peering BACKEND DEPENDS audit base codec dial env grpc model state tls)
discovery_module(cluster/server BACKEND DEPENDS auth base ca codec env gossip http1 metrics model peering query raft state tls)
discovery_module(cluster/client BACKEND DEPENDS auth base codec env gossip metrics model raft rpc)

discovery_module(agent/remote_mesh BACKEND DEPENDS base codec env model remote rules)
discovery_module(agent/proxycfg BACKEND DEPENDS base codec env hcl model tls)
discovery_module(agent/diagnosis DEPENDS base model)
discovery_module(agent/local BACKEND DEPENDS base codec dial env filter gossip hcl health http1 model probes proxycfg)
discovery_module(agent/agentless BACKEND DEPENDS base codec dial env gossip health local model probes query server state)
discovery_module(agent/cloud DEPENDS base cloud_access codec dial env http1 nettle tls)
discovery_module(agent/config BACKEND DEPENDS audit base cloud dial env filter hcl local model os)

discovery_module(frontend/http BACKEND BATCH_PER_FOLDER DEPENDS audit base codec deflate env http1 metrics model os)
discovery_module(frontend/dns BACKEND DEPENDS base dns_wire env metrics model os)

if(DISCOVERY_BUILD_DAEMON)
  discovery_module(frontend/envoy BACKEND DEPENDS base codec deflate hcl model proxycfg)
  discovery_module(frontend/xds BACKEND DEPENDS audit base codec env envoy filter grpc metrics model proxycfg)
  include(DiscoveryXds)
  discovery_module(frontend/dataplane BACKEND DEPENDS audit base codec dns env envoy grpc model)
endif()
discovery_module(frontend/proxy BACKEND DEPENDS balance base codec dial env hcl model proxycfg remote remote_mesh tls)

discovery_module(node BACKEND DEPENDS agentless audit auth base ca client cloud codec config diagnosis dial dns env gossip grpc hcl health http http1 http2
                 local logfile metrics model nettle os peering probes proxycfg raft raft_leveldb rpc rules server stack tls)

# Separate objects, so that only hosts that use the simulator link them.
set_source_files_properties(sdk/embedded/fixture.cc sdk/embedded/sim_scheduler.cc sdk/embedded/simulation.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
discovery_module(sdk/embedded BACKEND DEPENDS api audit base cloud config dial env filter health http1 local metrics model node probes proxy proxycfg
                 raft_node remote resolver rpc runtime sim stack tls)
