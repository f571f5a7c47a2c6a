# The programs that tests/platforms/windows.py runs. The library is added as in a user's project.
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
project(windows_tests CXX)

cmake_path(SET root NORMALIZE "${PROJECT_SOURCE_DIR}/../../..")
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
add_subdirectory("${root}" discovery)

set(CMAKE_CXX_STANDARD 20)
find_package(OpenSSL REQUIRED)
include_directories("${root}" "${root}/include")
include_directories(SYSTEM "${DISCOVERY_HEADER_asio_hpp}")
add_compile_options(-Wall -Wextra -Werror -Wa,-mbig-obj)
add_link_options(-static -s LINKER:--allow-multiple-definition) # the latter for GCC bug 110572

foreach(order before after)
  file(GLOB headers CONFIGURE_DEPENDS RELATIVE "${root}/include" "${root}/include/discovery/*.h" "${root}/include/discovery/*/*.h")
  # gRPC is not installed for Windows, and Boost.Asio cannot share a source with Asio.
  list(FILTER headers EXCLUDE REGEX "grpc|boost_asio")
  if(order STREQUAL "before")
    list(FILTER headers EXCLUDE REGEX "/(asio|httplib|openssl)[.]h") # these include <windows.h>
    list(APPEND headers windows.h)
  else()
    list(PREPEND headers winsock2.h windows.h)
  endif()
  list(TRANSFORM headers REPLACE ".+" "SHELL:-include \\0")
  add_library(headers_${order} OBJECT headers.cc)
  target_compile_options(headers_${order} PRIVATE ${headers})
  target_link_libraries(headers_${order} PRIVATE discovery::client OpenSSL::SSL)
endforeach()

add_executable(leader_election "${root}/examples/leader_election.cc")
target_link_libraries(leader_election PRIVATE discovery::client)

add_compile_options("SHELL:-include tests/platforms/windows/posix_names.h")
add_library(test_main OBJECT "${root}/tests/support/main.cc")

add_executable(remote_mode "${root}/tests/remote_mode/cases.cc" client_test.cc)
target_link_libraries(remote_mode PRIVATE test_main discovery::client)

add_executable(exiting_service "${root}/tests/e2e/exiting_service.cc")
target_link_libraries(exiting_service PRIVATE discovery::client OpenSSL::SSL)

file(GLOB simulator "${root}/lib/foundation/sim/*.cc")
set(tests env_test.cc stream_test.cc workers_test.cc)
list(TRANSFORM tests PREPEND "${root}/tests/unit/foundation/env/")
add_executable(test_env ${tests} ${simulator})
set_target_properties(test_env PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 3)
target_link_libraries(test_env PRIVATE test_main discovery::client)

add_executable(test_c_api "${root}/tests/unit/sdk/c_api/c_api_test.cc" "${root}/lib/foundation/base/version.cc" external_agents.cc)
get_directory_property(version DIRECTORY "${root}" DEFINITION PROJECT_VERSION)
target_compile_definitions(test_c_api PRIVATE DISCOVERY_STATIC DISCOVERY_VERSION="${version}")
target_link_options(test_c_api PRIVATE LINKER:--wrap=discovery_agent_start,--wrap=discovery_agent_http_address)
target_link_libraries(test_c_api PRIVATE test_main discovery::c)
