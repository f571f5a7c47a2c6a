# Hosts with their own versions of the libraries that libdiscovery uses; see ../other_versions.sh.
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
project(other_versions LANGUAGES CXX)
enable_testing()

# Its include directory also holds the newer Asio, Boost and RapidJSON.
find_package(absl REQUIRED PATHS "${HOST_LIBRARIES}" NO_DEFAULT_PATH)
if(DISCOVERY_SOURCE)
  find_package(re2 REQUIRED PATHS "${HOST_LIBRARIES}" NO_DEFAULT_PATH)
  include(FetchContent)
  FetchContent_Declare(discovery SOURCE_DIR "${DISCOVERY_SOURCE}")
  FetchContent_MakeAvailable(discovery)
else()
  find_package(discovery REQUIRED)
endif()

function(add_host name source) # LIBRARIES...
  add_executable(${name} ${source})
  target_compile_options(${name} PRIVATE -Wall -Wextra -Werror)
  target_link_libraries(${name} PRIVATE discovery::discovery ${ARGN})
  add_test(NAME ${name} COMMAND ${name})
endfunction()

set(newer absl::flat_hash_map absl::strings "${HOST_LIBRARIES}/lib/libstdc++.so.6")
add_host(new_asio host.cc ${newer})
add_host(new_boost host.cc ${newer})
target_compile_definitions(new_boost PRIVATE HOST_USES_BOOST)
if(DISCOVERY_SOURCE)
  add_host(shared_loop ../programs/asio_sockets.cc ${newer})
else()
  add_host(shared_loop ../programs/asio_sockets.cc)
  add_host(system_boost host.cc)
  target_compile_definitions(system_boost PRIVATE HOST_USES_BOOST HOST_WITHOUT_ABSEIL)
  # The system's RapidJSON 1.1.0 has an ill-formed operator that is never instantiated.
  target_compile_options(system_boost PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-template-body>)

  # Another RE2, before and after the library on the linker's command line; and the same one, linked statically.
  set(other_re2 -Wl,--push-state,--no-as-needed "${HOST_LIBRARIES}/lib/libre2.so" -Wl,--pop-state)
  find_library(SAME_RE2 libre2.a REQUIRED)
  function(add_re2_host name outcome) # LIBRARIES...
    add_executable(${name} own_re2.cc)
    target_link_libraries(${name} PRIVATE ${ARGN})
    add_test(NAME ${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/../with_agent.py" $<TARGET_FILE:${name}> ${outcome})
  endfunction()
  add_re2_host(other_re2_first refused ${other_re2} discovery::discovery "${HOST_LIBRARIES}/lib/libstdc++.so.6")
  add_re2_host(other_re2_last refused discovery::discovery ${other_re2} "${HOST_LIBRARIES}/lib/libstdc++.so.6")
  add_re2_host(same_re2 works -Wl,--whole-archive "${SAME_RE2}" -Wl,--no-whole-archive discovery::discovery)
endif()
