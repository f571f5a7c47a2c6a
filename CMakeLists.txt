cmake_minimum_required(VERSION 3.25)

project(
  discovery
  VERSION 0.3.0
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
option(DISCOVERY_PCH "Precompile heavy headers" ON)
option(DISCOVERY_STATIC_RUNTIME "Link libstdc++, RE2, Abseil and Protobuf into discoveryd" ON)
option(DISCOVERY_LTO "Optimise across translation units at link time" OFF)
option(DISCOVERY_COVERAGE "Instrument for coverage (gcov)" OFF)
option(DISCOVERY_FUZZ "Build the fuzz targets as libFuzzer programs; needs clang" OFF)
set(DISCOVERY_BATCH 64 CACHE STRING "Maximum number of sources of one module that are compiled together")
set(DISCOVERY_SANITIZE "" CACHE STRING "Sanitizers, separated by commas: address,undefined or thread")

list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")
include(DiscoveryBuild) # how our own code is compiled: warnings, sanitizers, linker, precompiled headers
include(DiscoveryDependencies) # third parties

# --- the library -----------------------------------------------------------------------------------------------------
# The modules are compiled once. The installed library is made of their objects, and so is the archive that tests link,
# because the installed library hides or renames private symbols that they use.

# Before 1.0 each minor version has an ABI of its own (docs/versioning.md).
set(discovery_abi "${PROJECT_VERSION_MAJOR}")
if(PROJECT_VERSION_MAJOR EQUAL 0)
  set(discovery_abi "0.${PROJECT_VERSION_MINOR}")
endif()

include(DiscoveryModules)
add_subdirectory(lib)
discovery_module_objects(library_objects api)
include(DiscoveryIsolation)

add_library(discovery_archive STATIC EXCLUDE_FROM_ALL ${library_objects})
target_link_libraries(discovery_archive PRIVATE ${DISCOVERY_DEPENDENCIES} discovery_flags)
target_compile_features(discovery_archive PUBLIC cxx_std_20)

if(DISCOVERY_SHARED)
  add_library(discovery SHARED ${library_objects})
  set_target_properties(discovery PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${discovery_abi}
                                             LINK_DEPENDS "${PROJECT_SOURCE_DIR}/cmake/discovery.map")
  target_link_options(discovery PRIVATE "-Wl,--version-script=${PROJECT_SOURCE_DIR}/cmake/discovery.map")
else()
  add_library(discovery STATIC ${library_objects})
  discovery_rename_third_party_symbols(discovery)
  target_compile_definitions(discovery INTERFACE DISCOVERY_STATIC)
endif()
add_library(discovery::discovery ALIAS discovery)
target_compile_features(discovery PUBLIC cxx_std_20)
target_include_directories(discovery PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                            $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# The flags are for linking (sanitizers, linker) and stay inside this build.
target_link_libraries(discovery PRIVATE ${DISCOVERY_EXPORTED_DEPENDENCIES} $<BUILD_INTERFACE:discovery_flags>)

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
