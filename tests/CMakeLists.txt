# One program for each folder of tests (test_<room>), one for each fuzz target, and every public header on its own.
# All of them link the archive, whose private symbols a shared library would hide.

set(support_dir "${CMAKE_CURRENT_SOURCE_DIR}/support")

# --- every public header compiles alone -------------------------------------------------------------------------------

set(header_sources "")
foreach(header ${public_headers})
  file(RELATIVE_PATH name "${PROJECT_SOURCE_DIR}/include" "${header}")
  string(MAKE_C_IDENTIFIER "${name}" unit)
  set(source "${CMAKE_CURRENT_BINARY_DIR}/headers/${unit}.cc")
  file(CONFIGURE OUTPUT "${source}" CONTENT "#include <@name@>\n#include <@name@>  // a second time: guarded\n" @ONLY)
  list(APPEND header_sources "${source}")
endforeach()
if(header_sources)
  add_library(header_test OBJECT ${header_sources})
  target_link_libraries(header_test PRIVATE discovery discovery_flags) # as a host sees them: no private include root
endif()

# --- fuzz targets ----------------------------------------------------------------------------------------------------
# With DISCOVERY_FUZZ: libFuzzer programs. In every build the same code is run over its corpus, as a test.

file(GLOB fuzz_sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/*_fuzz.cc")
if(NOT TARGET discovery_daemon)
  list(FILTER fuzz_sources EXCLUDE REGEX "/config_fuzz.cc$")
endif()
foreach(source ${fuzz_sources})
  get_filename_component(name "${source}" NAME_WE)
  string(REGEX REPLACE "_fuzz$" "" name "${name}")
  if(DISCOVERY_FUZZ)
    add_executable(fuzz_${name} "${source}")
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} -runs=0 "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name}")
    set(program fuzz_${name})
  else()
    set(program replay_${name})
    add_executable(${program} "${source}" "${support_dir}/fuzz_replay_main.cc")
    add_test(NAME ${program} COMMAND ${program} "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name}")
  endif()
  discovery_own_code(${program})
  target_link_libraries(${program} PRIVATE discovery_internal)
  if(TARGET discovery_daemon)
    target_link_libraries(${program} PRIVATE discovery_daemon)
  endif()
endforeach()

# --- what end-to-end tests run beside the daemon ---------------------------------------------------------------------

if(DISCOVERY_BUILD_DAEMON)
  add_executable(dns_flood e2e/dns_flood.cc)
  discovery_own_code(dns_flood)
  target_link_libraries(dns_flood PRIVATE discovery_internal)
endif()

add_executable(gossip_member e2e/gossip_member.cc)
discovery_own_code(gossip_member)
target_link_libraries(gossip_member PRIVATE discovery_internal)

add_executable(raft_member e2e/raft_member.cc)
discovery_own_code(raft_member)
target_link_libraries(raft_member PRIVATE discovery_internal)

# --- unit tests ------------------------------------------------------------------------------------------------------

find_package(Catch2 2.13 REQUIRED)

# The test code itself needs no speed, and the optimiser is slow on a test framework's macros.
function(discovery_test_code target)
  discovery_own_code(${target})
  target_compile_options(${target} PRIVATE -O0)
  set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF) # alike for all: they share a header
  target_link_libraries(${target} PRIVATE discovery_internal Catch2::Catch2 PkgConfig::HTTPLIB
                                          OpenSSL::SSL OpenSSL::Crypto)
  if(TARGET discovery_daemon)
    target_link_libraries(${target} PRIVATE discovery_daemon)
  endif()
endfunction()

# The precompiled header that all tests share belongs to a target of its own.
file(CONFIGURE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/test_pch.cc" CONTENT "")
add_library(test_pch OBJECT "${CMAKE_CURRENT_BINARY_DIR}/test_pch.cc")
discovery_test_code(test_pch)
discovery_precompile(test_pch tests)

# main() and the helpers that several rooms share.
file(GLOB support_sources CONFIGURE_DEPENDS "${support_dir}/*.cc" "${support_dir}/*.h")
list(REMOVE_ITEM support_sources "${support_dir}/fuzz_replay_main.cc")
set_source_files_properties("${support_dir}/main.cc" PROPERTIES SKIP_PRECOMPILE_HEADERS ON) # it configures Catch2
discovery_batches(support_sources test_support ${support_sources})
add_library(test_support OBJECT ${support_sources})
discovery_test_code(test_support)
if(DISCOVERY_PCH)
  target_precompile_headers(test_support REUSE_FROM test_pch)
endif()

# But simulated clusters live through hours in seconds, if they are let.
file(GLOB fast_sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/raft_*/*.cc")
set_source_files_properties(${fast_sources} PROPERTIES COMPILE_OPTIONS -O2 SKIP_PRECOMPILE_HEADERS ON)

file(GLOB rooms LIST_DIRECTORIES true CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*")
foreach(room_dir ${rooms})
  file(GLOB_RECURSE test_sources CONFIGURE_DEPENDS "${room_dir}/*_test.cc")
  if(NOT IS_DIRECTORY "${room_dir}" OR NOT test_sources)
    continue()
  endif()
  get_filename_component(room "${room_dir}" NAME)
  if(room STREQUAL "raft_planted" AND DISCOVERY_SANITIZE)
    continue() # a planted bug may well end in one of this build's checks
  endif()
  file(GLOB_RECURSE room_sources CONFIGURE_DEPENDS "${room_dir}/*.cc" "${room_dir}/*.h")
  discovery_batches(room_sources test_${room} ${room_sources})
  add_executable(test_${room} ${room_sources} $<TARGET_OBJECTS:test_support>)
  discovery_test_code(test_${room})
  if(DISCOVERY_PCH)
    target_precompile_headers(test_${room} REUSE_FROM test_pch)
  endif()
  add_test(NAME test_${room} COMMAND test_${room} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
endforeach()
