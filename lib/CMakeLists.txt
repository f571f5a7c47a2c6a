# The modules of the library, from the bottom up. DEPENDS names the modules whose headers a module includes;
# tools/check_includes.py rejects any other include. BACKEND marks those that use lib/model/backend.h.

discovery_module(base)
discovery_module(balance DEPENDS base)
discovery_module(sim FILES env/sim_*.cc DEPENDS base env)
discovery_module(env EXCLUDE /sim_ DEPENDS base)
discovery_module(tls DEPENDS base env)
discovery_module(http1 DEPENDS base env)
discovery_module(http2 DEPENDS base env)
discovery_module(codec DEPENDS base)
discovery_module(metrics DEPENDS base codec env)
discovery_module(hcl DEPENDS base codec)
discovery_module(filter DEPENDS base codec)
discovery_module(acl DEPENDS base hcl)
discovery_module(model BACKEND DEPENDS acl balance base codec filter hcl)
discovery_module(raft DEPENDS balance base codec env)
discovery_module(gossip DEPENDS balance base codec env filter model tls)
discovery_module(state BACKEND DEPENDS base codec model)
discovery_module(rpc BACKEND DEPENDS base codec env http2 model raft tls)
discovery_module(health DEPENDS base codec env http1 http2 model tls)
discovery_module(auth BACKEND DEPENDS acl base codec env filter hcl health model tls)
discovery_module(mesh BACKEND DEPENDS base env hcl model state tls)
discovery_module(query BACKEND DEPENDS acl base codec env filter model state)
discovery_module(server BACKEND DEPENDS acl auth base codec env gossip health http1 mesh metrics model query raft state tls)
discovery_module(client BACKEND DEPENDS auth base env gossip metrics model rpc server)
discovery_module(remote BACKEND DEPENDS base codec env health http1 model tls)
discovery_module(agent BACKEND DEPENDS acl base codec env filter gossip hcl health http1 model)
discovery_module(http BACKEND DEPENDS acl base codec env http1 metrics model)
discovery_module(dns BACKEND DEPENDS base env metrics model)
discovery_module(node BACKEND DEPENDS agent auth base client codec dns env gossip hcl health http http1 mesh metrics model
                                      raft rpc server tls)
# A separate object, so that only hosts that use the simulator link it.
set_source_files_properties(api/simulation.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
discovery_module(api BACKEND DEPENDS agent balance base env health metrics model node raft remote sim tls)

target_compile_definitions(discovery_base PRIVATE DISCOVERY_VERSION="${PROJECT_VERSION}")
target_include_directories(discovery_tls SYSTEM PRIVATE ${OPENSSL_INCLUDE_DIR}) # loaded at run time, not linked
