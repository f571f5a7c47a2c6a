cmake_minimum_required(VERSION 3.25)

project(
  discovery
  VERSION 0.1.0
  DESCRIPTION "Embeddable service discovery: registry, health checks, key/value store, locks, Raft"
  LANGUAGES CXX)

include(GNUInstallDirs)

option(DISCOVERY_SHARED "Build libdiscovery as a shared library" "${BUILD_SHARED_LIBS}")
option(DISCOVERY_BUILD_DAEMON "Build the program discoveryd" "${PROJECT_IS_TOP_LEVEL}")
option(DISCOVERY_BUILD_TESTS "Build the tests" "${PROJECT_IS_TOP_LEVEL}")
option(DISCOVERY_BUILD_BENCH "Build the benchmarks" "${PROJECT_IS_TOP_LEVEL}")
option(DISCOVERY_BUILD_EXAMPLES "Build the examples" "${PROJECT_IS_TOP_LEVEL}")
option(DISCOVERY_INSTALL "Create the rules for installing" "${PROJECT_IS_TOP_LEVEL}")
option(DISCOVERY_PACKAGES "Create the rules for Debian packages" OFF)
option(DISCOVERY_WERROR "Treat warnings as errors" OFF)
option(DISCOVERY_PCH "Precompile heavy headers" OFF)
option(DISCOVERY_STATIC_RUNTIME "Link libstdc++, RE2 and Abseil into discoveryd" ON)
option(DISCOVERY_LTO "Optimise across translation units at link time" OFF)
option(DISCOVERY_COVERAGE "Instrument for coverage (gcov)" OFF)
option(DISCOVERY_FUZZ "Build the fuzz targets as libFuzzer programs; needs clang" OFF)
set(DISCOVERY_BATCH 12 CACHE STRING "How many sources are compiled together")
set(DISCOVERY_SANITIZE "" CACHE STRING "Sanitizers, separated by commas: address,undefined or thread")

list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")
include(DiscoveryBuild) # how our own code is compiled: warnings, sanitizers, linker, precompiled headers
include(DiscoveryDependencies) # third parties

# --- the library -----------------------------------------------------------------------------------------------------
# Compiled once, alike for both forms of the library: its face, the sources that define what the headers export, and the
# rest of it, which is hidden. The installed library is made of these objects; so is the archive that our own programs
# link, because tests and the daemon use private symbols, which a shared library hides.

# Before 1.0 each minor version has an ABI of its own (docs/versioning.md).
set(discovery_abi "${PROJECT_VERSION_MAJOR}")
if(PROJECT_VERSION_MAJOR EQUAL 0)
  set(discovery_abi "0.${PROJECT_VERSION_MINOR}")
endif()

file(GLOB_RECURSE library_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/lib/*.cc" "${PROJECT_SOURCE_DIR}/lib/*.h")
file(GLOB_RECURSE public_headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/discovery/*.h")

set(face_sources ${library_sources})
list(FILTER face_sources INCLUDE REGEX
     "/lib/(api/(agent|channel|events|health_checker|instances|kv_store|lock|open_session|raft_node|registry|resolver|simulation)|balance/[a-z_]+|base/(status|version))[.]cc$")
list(REMOVE_ITEM library_sources ${face_sources})

function(discovery_library_objects target)
  discovery_batches(sources ${target} ${ARGN})
  add_library(${target} OBJECT ${sources})
  discovery_own_code(${target})
  target_compile_definitions(${target} PRIVATE DISCOVERY_BUILDING DISCOVERY_VERSION="${PROJECT_VERSION}")
  target_include_directories(${target} SYSTEM PRIVATE ${OPENSSL_INCLUDE_DIR}) # compiled against, loaded when it is needed
  target_link_libraries(${target} PRIVATE ${DISCOVERY_DEPENDENCIES})
endfunction()

# What no request waits for is optimised for size: it is half of the code, and a third smaller so.
set(lean_sources "")
set(lean_beginnings
    "(api|auth|client|hcl|http2|http/live|mesh|node|remote|tls)/"
    "acl/rules"
    "agent/(anti_entropy|config|definition_store|guarded_agent|local_agent|local_checks|local_sync|node_events|sidecar)"
    "base/(go_format|process)"
    "filter/expression"
    "gossip/"
    "health/"
    "dns/(forwarder|tcp_server)"
    "env/(asio_process|env|log_tap|posix)"
    "metrics/"
    "http1/client"
    "http/(feeds|request_log|site|v1/(acl|agent|connect|debug|intentions|mesh|operator|peering|query|ui))"
    "model/(acl|api_gateway|authority|config|discovery_chain|event|gateway|intention)"
    "model/(local_agent|peering|prepared_query|session|shape|topology)"
    "raft/(host_parts|leveldb_log|router|snapshot|tcp_transport)"
    "rpc/([a-z_]*method|enrolment|grpc|port|sharing|snapshots)"
    "server/(access_control|autopilot|decisions|leader|logins|replication|request_limits|upkeep)"
    "state/(acl|cluster|config|gateways|mesh_reads|prepared_queries)")
foreach(beginning IN LISTS lean_beginnings)
  set(matching ${library_sources})
  list(FILTER matching INCLUDE REGEX "/lib/${beginning}[a-z_0-9]*[.]cc$")
  list(APPEND lean_sources ${matching})
endforeach()
list(SORT lean_sources)
list(REMOVE_ITEM library_sources ${lean_sources})

discovery_library_objects(discovery_objects ${library_sources} ${public_headers})
discovery_library_objects(discovery_lean ${lean_sources})
target_compile_options(discovery_objects PRIVATE "$<$<CONFIG:Release>:${discovery_for_speed}>")
target_compile_options(discovery_lean PRIVATE ${discovery_for_size})
foreach(hidden discovery_objects discovery_lean)
  target_compile_definitions(${hidden} PRIVATE DISCOVERY_STATIC) # to export nothing
  discovery_precompile(${hidden} library)
endforeach()
discovery_library_objects(discovery_face ${face_sources})
target_compile_options(discovery_face PRIVATE ${discovery_for_size})
set(library_objects $<TARGET_OBJECTS:discovery_objects> $<TARGET_OBJECTS:discovery_lean> $<TARGET_OBJECTS:discovery_face>)

if(DISCOVERY_SHARED)
  add_library(discovery SHARED ${library_objects})
  add_library(discovery_archive STATIC ${library_objects})
  target_link_libraries(discovery_archive PRIVATE ${DISCOVERY_DEPENDENCIES})
  set_target_properties(discovery PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${discovery_abi}
                                             LINK_DEPENDS "${PROJECT_SOURCE_DIR}/cmake/discovery.map")
  target_link_options(discovery PRIVATE "-Wl,--version-script=${PROJECT_SOURCE_DIR}/cmake/discovery.map")
else()
  add_library(discovery STATIC ${library_objects})
  add_library(discovery_archive ALIAS discovery)
  target_compile_definitions(discovery INTERFACE DISCOVERY_STATIC)
endif()
add_library(discovery::discovery ALIAS discovery)
target_compile_features(discovery PUBLIC cxx_std_20)
target_include_directories(discovery PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                            $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# The flags are for linking (sanitizers, linker) and stay inside this build.
target_link_libraries(discovery PRIVATE ${DISCOVERY_DEPENDENCIES} $<BUILD_INTERFACE:discovery_flags>)

# What a program of this repository links: the archive with its private headers.
add_library(discovery_internal INTERFACE)
target_include_directories(discovery_internal INTERFACE "${PROJECT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/include")
target_compile_definitions(discovery_internal INTERFACE DISCOVERY_STATIC ${DISCOVERY_THIRD_PARTY_DEFINITIONS})
target_link_libraries(discovery_internal INTERFACE discovery_archive)

# --- the rest --------------------------------------------------------------------------------------------------------

if(DISCOVERY_BUILD_DAEMON)
  include(DiscoveryDaemon)
endif()
if(DISCOVERY_BUILD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(DISCOVERY_BUILD_BENCH)
  add_subdirectory(bench)
endif()
if(DISCOVERY_BUILD_EXAMPLES)
  add_subdirectory(examples)
endif()
if(DISCOVERY_INSTALL)
  include(DiscoveryInstall)
endif()
if(DISCOVERY_PACKAGES)
  include(DiscoveryPackages)
endif()
