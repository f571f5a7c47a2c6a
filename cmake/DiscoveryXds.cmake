# What the module xds needs beyond the others: libprotobuf, and its schema as an embedded descriptor set. Only the daemon
# and its tests link it.

function(discovery_embed_xds_schema)
  set(folder "${PROJECT_SOURCE_DIR}/lib/frontend/xds/schema")
  set(script "${PROJECT_SOURCE_DIR}/cmake/embed_xds_schema.cmake")
  file(GLOB files CONFIGURE_DEPENDS "${folder}/*.proto")
  add_custom_command(
    OUTPUT xds_schema.cc
    BYPRODUCTS xds_schema.pb
    COMMAND "${Protobuf_PROTOC_EXECUTABLE}" "-I${folder}" "-I${Protobuf_INCLUDE_DIR}" --include_imports -oxds_schema.pb ${files}
    COMMAND "${CMAKE_COMMAND}" -DINPUT=xds_schema.pb -DOUTPUT=xds_schema.cc -P "${script}"
    DEPENDS ${files} "${script}"
    VERBATIM)
endfunction()
discovery_embed_xds_schema()
target_sources(discovery_xds PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/xds_schema.cc")
target_include_directories(discovery_xds SYSTEM PRIVATE "${Protobuf_INCLUDE_DIR}")
