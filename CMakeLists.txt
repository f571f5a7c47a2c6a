cmake_minimum_required(VERSION 4.4)

if(NOT CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR AND NOT CMAKE_CXX_COMPILER_LOADED)
  message(WARNING "Linking libdiscovery needs the C++ runtime, also from C: add CXX to the languages of your project()")
endif()

# A preset cannot give an environment variable a default. CMAKE_CXX_COMPILER takes precedence over both.
if(DISCOVERY_DEFAULT_CXX AND "$ENV{CXX}" STREQUAL "")
  set(ENV{CXX} "${DISCOVERY_DEFAULT_CXX}")
endif()

project(
  discovery
  VERSION 0.4.0
  DESCRIPTION "Embeddable service discovery: registry, health checks, key/value store, locks, Raft"
  LANGUAGES CXX)

# The builds for arm64 and Windows use Debian's cross compilers, which are older.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16 AND NOT CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "libdiscovery needs GCC 16 or later, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}. "
                      "Set CXX and use a new build directory, or run scripts/setup --conda.")
endif()
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are no modules

include(GNUInstallDirs)

option(DISCOVERY_CLIENT_ONLY "Build only discovery::client, which has remote mode and few dependencies" "${WIN32}")
set(DISCOVERY_CLIENT_BACKENDS "" CACHE STRING "Optional backends of discovery::client, as a list: etcd, kubernetes")
set(builds_everything OFF)
if(PROJECT_IS_TOP_LEVEL AND NOT DISCOVERY_CLIENT_ONLY)
  set(builds_everything ON)
endif()
set(builds_tests ${builds_everything})
if(APPLE)
  set(builds_tests OFF) # the tests and benchmarks use Linux-only calls
endif()
set(links_openssl OFF)
if(APPLE OR WIN32)
  set(links_openssl ON)
endif()
option(DISCOVERY_SHARED "Build the libraries as shared libraries" "${BUILD_SHARED_LIBS}")
option(DISCOVERY_LINK_OPENSSL "Link OpenSSL instead of loading it when it is first needed" ${links_openssl})
option(DISCOVERY_PLAIN_POSIX "On Linux, use the plain POSIX calls that macOS uses, in order to test them" OFF)
option(DISCOVERY_MANAGED_DEPENDENCIES "A package manager such as vcpkg or Conan provides the dependencies" OFF)
option(DISCOVERY_BUILD_DAEMON "Build the program discoveryd" ${builds_everything})
option(DISCOVERY_BUILD_TESTS "Build the tests" ${builds_tests})
option(DISCOVERY_BUILD_BENCH "Build the benchmarks" ${builds_tests})
option(DISCOVERY_BUILD_EXAMPLES "Build the examples" ${builds_everything})
option(DISCOVERY_INSTALL "Create the rules for installing" "${PROJECT_IS_TOP_LEVEL}")
option(DISCOVERY_PACKAGES "Create the rules for Debian packages" OFF)
option(DISCOVERY_WERROR "Treat warnings as errors" OFF)
option(DISCOVERY_PCH "Precompile heavy headers" ON)
option(DISCOVERY_STATIC_RUNTIME "Link libstdc++, RE2, Abseil and Protobuf into discoveryd" ON)
option(DISCOVERY_PORTABLE "Link discoveryd statically, so that it runs on any Linux" OFF)
option(DISCOVERY_LTO "Optimise across translation units at link time" OFF)
option(DISCOVERY_COVERAGE "Instrument for coverage (gcov)" OFF)
option(DISCOVERY_FUZZ "Build the fuzz targets as libFuzzer programs; needs clang" OFF)
set(DISCOVERY_BATCH 64 CACHE STRING "Maximum number of sources of one module that are compiled together")
set(DISCOVERY_SANITIZE "" CACHE STRING "Sanitizers, separated by commas: address,undefined or thread")
set(DISCOVERY_SANITIZE_EXCEPT "" CACHE STRING "Checks of those sanitizers to leave out, separated by commas")

foreach(part DAEMON TESTS BENCH EXAMPLES)
  if(DISCOVERY_CLIENT_ONLY AND DISCOVERY_BUILD_${part})
    message(FATAL_ERROR "DISCOVERY_BUILD_${part} needs the full library; turn it or DISCOVERY_CLIENT_ONLY off")
  endif()
endforeach()

list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")
include(DiscoveryPlatform) # the sources and link flags of the target system
include(DiscoveryBuild) # how our own code is compiled: warnings, sanitizers, linker, precompiled headers
include(DiscoveryDependencies) # third parties

# --- the libraries ---------------------------------------------------------------------------------------------------

# Before 1.0 each minor version has an ABI of its own (docs/reference/versioning.md).
set(discovery_abi "${PROJECT_VERSION_MAJOR}")
if(PROJECT_VERSION_MAJOR EQUAL 0)
  set(discovery_abi "0.${PROJECT_VERSION_MINOR}")
endif()

if(WIN32)
  include(DiscoveryWindows)
endif()
include(DiscoveryModules)
add_subdirectory(lib)
include(DiscoveryIsolation)
include(DiscoveryLibraries)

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
