# A program outside this repository that uses libdiscovery; run.sh builds it in each of the ways that DISCOVERY_BY names:
# installed (find_package), beside it (add_subdirectory), or fetched (FetchContent). The target is the same for all.
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
project(discovery_consumer LANGUAGES CXX)

set(DISCOVERY_BY find_package CACHE STRING "find_package, add_subdirectory or FetchContent")
set(DISCOVERY_SOURCE "" CACHE STRING "The folder for add_subdirectory, or the git URL for FetchContent")

if(DISCOVERY_BY STREQUAL "find_package")
  find_package(discovery 0.1 REQUIRED)
elseif(DISCOVERY_BY STREQUAL "add_subdirectory")
  add_subdirectory("${DISCOVERY_SOURCE}" discovery)
else()
  include(FetchContent)
  FetchContent_Declare(discovery GIT_REPOSITORY "${DISCOVERY_SOURCE}" GIT_TAG main)
  FetchContent_MakeAvailable(discovery)
endif()

add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE discovery::discovery)

# A host without exceptions and run-time type information.
add_executable(plain_consumer main.cc)
target_compile_options(plain_consumer PRIVATE -fno-exceptions -fno-rtti)
target_link_libraries(plain_consumer PRIVATE discovery::discovery)

# What readers of the documentation write; run.sh runs each of them.
file(GLOB programs "${CMAKE_CURRENT_SOURCE_DIR}/programs/*.cc")
add_custom_target(programs)
foreach(source ${programs})
  get_filename_component(name "${source}" NAME_WE)
  add_executable(${name} EXCLUDE_FROM_ALL "${source}")
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY programs)
  target_compile_definitions(${name} PRIVATE ASIO_STANDALONE)
  target_compile_options(${name} PRIVATE -O0 -Wall -Wextra -Werror)
  target_link_libraries(${name} PRIVATE discovery::discovery)
  add_dependencies(programs ${name})
endforeach()
