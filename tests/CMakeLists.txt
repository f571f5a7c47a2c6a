# One program for each module (test_<module>), one for each fuzz target, and every public header on its own.
# All of them link the archive, whose private symbols a shared library would hide.

set(support_dir "${CMAKE_CURRENT_SOURCE_DIR}/support")

# --- every public header compiles alone -------------------------------------------------------------------------------
# Part of the target e2e_programs.

file(GLOB_RECURSE public_headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/discovery/*.h")
list(FILTER public_headers EXCLUDE REGEX "/grpc(_attempt)?[.]h$") # needs gRPC; tests/grpc_client/run compiles it
set(header_sources "")
foreach(header ${public_headers})
  file(RELATIVE_PATH name "${PROJECT_SOURCE_DIR}/include" "${header}")
  string(MAKE_C_IDENTIFIER "${name}" unit)
  set(source "${CMAKE_CURRENT_BINARY_DIR}/headers/${unit}.cc")
  file(CONFIGURE OUTPUT "${source}" CONTENT "#include <@name@>\n#include <@name@>  // a second time: guarded\n" @ONLY)
  list(APPEND header_sources "${source}")
endforeach()
if(header_sources)
  add_library(header_test OBJECT EXCLUDE_FROM_ALL ${header_sources})
  target_link_libraries(header_test PRIVATE discovery discovery_flags) # as a host sees them: no private include root
  set_target_properties(header_test PROPERTIES CXX_STANDARD 20) # the library's own sources are C++23
endif()

# --- how test code is compiled ---------------------------------------------------------------------------------------

find_package(Catch2 REQUIRED)
if(Catch2_VERSION VERSION_LESS 2.13)
  message(FATAL_ERROR "The tests need Catch2 2.13 or 3, not ${Catch2_VERSION}")
endif()

# Only clang's -Wconversion covers signedness; tests follow GCC's rules. A target, so that it comes after discovery_flags.
add_library(discovery_test_flags INTERFACE)
target_compile_options(discovery_test_flags INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-sign-conversion>)
target_compile_options(discovery_test_flags INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>) # Catch2's __COUNTER__
# GCC suspects any function that takes a temporary and returns a reference, as lookups of fixtures by name do.
target_compile_options(discovery_test_flags INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-dangling-reference>)

# Full optimisation is slow on a test framework's macros. GCC's -Og compiles as fast as -O0, and the tests run faster.
function(discovery_test_code target)
  discovery_own_code(${target})
  target_compile_options(${target} PRIVATE $<IF:$<AND:$<CXX_COMPILER_ID:GNU>,$<CONFIG:Release>>,-Og,-O0> -U_FORTIFY_SOURCE)
  set_property(TARGET ${target} PROPERTY POSITION_INDEPENDENT_CODE) # alike for all: they share a header
  target_link_libraries(${target} PRIVATE $<TARGET_NAME_IF_EXISTS:discovery_daemon> discovery_internal Catch2::Catch2
                                          httplib::httplib OpenSSL::SSL OpenSSL::Crypto discovery_test_flags
                                          discovery_third_party_headers)
  if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
    target_include_directories(${target} PRIVATE "${support_dir}/catch2_v3")
  endif()
endfunction()

discovery_add_pch(tests discovery_test_code library tests)
discovery_add_pch(backend_tests discovery_test_code library backend tests)

# --- fuzz targets ----------------------------------------------------------------------------------------------------
# With DISCOVERY_FUZZ: libFuzzer programs. In every build the same code is run over its corpus, as a test.

file(GLOB fuzz_sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/*_fuzz.cc")
if(NOT TARGET discovery_daemon)
  list(FILTER fuzz_sources EXCLUDE REGEX "/(config|dataplane|envoy|proxy|xds)[a-z_]*_fuzz.cc$")
endif()
add_library(replay_main OBJECT "${support_dir}/fuzz_replay_main.cc")
discovery_product_code(replay_main)
foreach(source ${fuzz_sources})
  get_filename_component(name "${source}" NAME_WE)
  string(REGEX REPLACE "_fuzz$" "" name "${name}")
  add_library(harness_${name} OBJECT "${source}")
  discovery_product_code(harness_${name})
  discovery_use_pch(harness_${name} backend)
  if(DISCOVERY_FUZZ)
    set(program fuzz_${name})
    add_executable(${program} $<TARGET_OBJECTS:harness_${name}>)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
    add_test(NAME ${program} COMMAND ${program} -runs=0 "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name}")
  else()
    set(program replay_${name})
    add_executable(${program} $<TARGET_OBJECTS:harness_${name}> $<TARGET_OBJECTS:replay_main>)
    add_test(NAME ${program} COMMAND ${program} "${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name}")
  endif()
  discovery_own_code(${program})
  target_link_libraries(${program} PRIVATE $<TARGET_NAME_IF_EXISTS:discovery_daemon> discovery_internal)
endforeach()

# --- what end-to-end tests run beside the daemon ---------------------------------------------------------------------

add_custom_target(e2e_programs)
add_dependencies(e2e_programs header_test)
foreach(source e2e/dns_flood e2e/embedded_server e2e/gossip_member ../examples/embedded_cluster
               ../examples/mesh_service ../examples/secure_client ../examples/greeter)
  cmake_path(GET source FILENAME program)
  add_executable(${program} EXCLUDE_FROM_ALL ${source}.cc)
  discovery_own_code(${program})
  target_link_libraries(${program} PRIVATE discovery_internal)
  add_dependencies(e2e_programs ${program})
endforeach()
target_link_libraries(mesh_service PRIVATE httplib::httplib OpenSSL::SSL OpenSSL::Crypto)
target_link_libraries(greeter PRIVATE httplib::httplib)

foreach(source e2e/leader_candidate e2e/library_client)
  cmake_path(GET source FILENAME program)
  add_executable(${program} EXCLUDE_FROM_ALL ${source}.cc)
  discovery_own_code(${program})
  target_link_libraries(${program} PRIVATE discovery::client)
  add_dependencies(e2e_programs ${program})
endforeach()

add_executable(raft_member EXCLUDE_FROM_ALL e2e/raft_member.cc)
discovery_own_code(raft_member)
target_link_libraries(raft_member PRIVATE discovery::raft)
add_dependencies(e2e_programs raft_member)

add_executable(exiting_service EXCLUDE_FROM_ALL e2e/exiting_service.cc)
discovery_own_code(exiting_service)
target_link_libraries(exiting_service PRIVATE discovery_internal OpenSSL::SSL)
add_dependencies(e2e_programs exiting_service)

# The programs of tests/backend_contract, linked as discovery::client with both optional backends is.
discovery_client_objects(objects etcd kubernetes)
add_library(client_with_backends STATIC EXCLUDE_FROM_ALL ${objects})
set_target_properties(client_with_backends PROPERTIES LINKER_LANGUAGE CXX)
target_link_libraries(client_with_backends PRIVATE ${DISCOVERY_CLIENT_DEPENDENCIES} LibYAML::LibYAML discovery_flags)
foreach(source backend_contract/actor ../examples/leader_election)
  cmake_path(GET source FILENAME program)
  add_executable(backend_${program} EXCLUDE_FROM_ALL ${source}.cc)
  discovery_own_code(backend_${program})
  target_link_libraries(backend_${program} PRIVATE client_with_backends)
  add_dependencies(e2e_programs backend_${program})
endforeach()

add_executable(service_copy EXCLUDE_FROM_ALL service_faults/copy.cc)
discovery_own_code(service_copy)
target_link_libraries(service_copy PRIVATE client_with_backends)
add_dependencies(e2e_programs service_copy)

# --- unit tests ------------------------------------------------------------------------------------------------------

add_library(test_main OBJECT "${support_dir}/main.cc") # no precompiled header: it configures Catch2
discovery_test_code(test_main)

# The cases of remote mode, linked with each installable library. tests/e2e/remote_mode.py runs them.
add_library(remote_mode_cases OBJECT EXCLUDE_FROM_ALL remote_mode/cases.cc)
discovery_test_code(remote_mode_cases)
discovery_use_pch(remote_mode_cases tests)
foreach(library client discovery)
  add_executable(remote_mode_${library} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:remote_mode_cases> $<TARGET_OBJECTS:test_main>)
  discovery_own_code(remote_mode_${library})
  target_link_libraries(remote_mode_${library} PRIVATE discovery::${library} Catch2::Catch2)
  add_dependencies(e2e_programs remote_mode_${library})
endforeach()

set(test_filter "")
if(CMAKE_CROSSCOMPILING_EMULATOR)
  set(test_filter "~[seccomp]~[vfork]") # qemu-user has no seccomp, and its vfork hides exec errors from posix_spawn
endif()
if(NOT "linux_fast" IN_LIST DISCOVERY_OS_FILES)
  string(APPEND test_filter "~[linux_fast]") # optimisations that plain POSIX does not have
endif()

# unit/ mirrors lib/. The folders below unit/simulation run several modules together, and become test_<folder>_simulation.
set(layers foundation net cluster agent frontend sdk simulation)
list(TRANSFORM layers PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/unit/")
list(TRANSFORM layers APPEND "/*" OUTPUT_VARIABLE modules)
list(TRANSFORM layers APPEND "/*.cc" OUTPUT_VARIABLE stray)
file(GLOB stray CONFIGURE_DEPENDS unit/*.cc ${stray})
if(stray)
  message(FATAL_ERROR "These tests would not run; move them into the folder of a module: ${stray}")
endif()
file(GLOB folders LIST_DIRECTORIES true CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/unit/*" ${modules})
list(REMOVE_ITEM folders ${layers})
foreach(folder ${folders})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${folder}/*.cc")
  if(NOT sources MATCHES "_test[.]cc")
    continue()
  endif()
  get_filename_component(name "${folder}" NAME)
  if(name MATCHES "^(dataplane|envoy|proxy|xds)$" AND NOT TARGET discovery_daemon)
    continue() # only the daemon has these modules
  endif()
  if(name STREQUAL "raft_planted" AND DISCOVERY_SANITIZE)
    continue() # a planted bug may well end in one of this build's checks
  endif()
  if(folder STREQUAL "${CMAKE_CURRENT_SOURCE_DIR}/unit/simulation/${name}")
    string(APPEND name _simulation)
  endif()
  discovery_batches(sources test_${name} SOURCES ${sources})
  add_executable(test_${name} ${sources} $<TARGET_OBJECTS:test_main>)
  discovery_test_code(test_${name})
  add_test(NAME test_${name} COMMAND test_${name} ${test_filter} --order decl --rng-seed 1 WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")

  set(uses_backend TRUE)
  if(TARGET discovery_${name} AND NOT name STREQUAL "daemon")
    get_target_property(uses_backend discovery_${name} DISCOVERY_BACKEND)
  endif()
  if(name MATCHES "^raft_")
    target_compile_options(test_${name} PRIVATE -O1) # the Raft simulator is test code, and runs for long
  elseif(uses_backend)
    discovery_use_pch(test_${name} backend_tests)
  else()
    discovery_use_pch(test_${name} tests)
  endif()
endforeach()

# The end-to-end tests need this example, at the same path, also in presets without examples.
if(NOT DISCOVERY_BUILD_EXAMPLES)
  add_subdirectory(../examples/replicated_kv "${PROJECT_BINARY_DIR}/examples/replicated_kv" EXCLUDE_FROM_ALL)
endif()
add_dependencies(e2e_programs replicated_kv)
