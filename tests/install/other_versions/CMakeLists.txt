# Hosts with their own versions of the libraries that libdiscovery uses; see ../other_versions.sh.
cmake_minimum_required(VERSION 3.25)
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
endif()
