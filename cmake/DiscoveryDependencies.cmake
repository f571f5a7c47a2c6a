# Third parties, all from Debian 12 (docs/contributors/dependencies.md says what each is for). They are private to the library: no public
# header includes one, except the Asio adapters, which a host opts into.

# --- all libraries -----------------------------------------------------------------------------------------------------

# A function, so that the check's settings stay local and replace those of a host.
function(discovery_require_standard_library feature header code)
  cmake_reset_check_state()
  set(CMAKE_REQUIRED_FLAGS -w)
  set(CMAKE_CXX_STANDARD 23)
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY) # independent of the host's link flags
  check_cxx_source_compiles("#include <${header}>\n${code}" DISCOVERY_HAVE_${header})
  if(NOT DISCOVERY_HAVE_${header})
    unset(DISCOVERY_HAVE_${header} CACHE) # the next run checks again
    message(FATAL_ERROR "The standard library of ${CMAKE_CXX_COMPILER} lacks ${feature}. libdiscovery needs at least "
                        "libstdc++ 16 or libc++ 20; with Apple's, Xcode 26 and a deployment target of macOS 26; "
                        "with MinGW, POSIX threads.")
  endif()
endfunction()
discovery_require_standard_library(std::stop_token stop_token "std::stop_token token;")
discovery_require_standard_library("std::from_chars for double" charconv
                                   "void parse(char* text, double& value) { std::from_chars(text, text, value); }")

find_package(Threads REQUIRED)
find_package(OpenSSL 3.0 REQUIRED) # usually only its headers: see lib/net/tls/openssl.h
find_package(ZLIB REQUIRED)

add_library(discovery_third_party_headers INTERFACE)
target_include_directories(discovery_third_party_headers SYSTEM INTERFACE ${OPENSSL_INCLUDE_DIR})
function(discovery_find_header header package)
  string(MAKE_C_IDENTIFIER "DISCOVERY_HEADER_${header}" found)
  find_path(${found} ${header})
  mark_as_advanced(${found})
  if(NOT ${found})
    message(FATAL_ERROR "libdiscovery needs <${header}>; on Debian and Ubuntu, install ${package}")
  endif()
  target_include_directories(discovery_third_party_headers SYSTEM INTERFACE "${${found}}")
endfunction()
discovery_find_header(asio.hpp libasio-dev)
discovery_find_header(rapidjson/document.h rapidjson-dev)
discovery_find_header(msgpack.hpp libmsgpack-cxx-dev)
discovery_find_header(boost/beast/http/basic_parser.hpp libboost-dev)

# RapidJSON 1.1.0 has an unused operator that assigns to constant members, which current compilers reject. The daemon and
# the tests then use a copy without it. The libraries do not include that header.
if(DISCOVERY_BUILD_DAEMON OR DISCOVERY_BUILD_TESTS)
  block()
    set(original "${DISCOVERY_HEADER_rapidjson_document_h}/rapidjson")
    set(copy "${PROJECT_BINARY_DIR}/third_party")
    file(READ "${original}/document.h" document)
    string(REPLACE "{ s = rhs.s; length = rhs.length; }" "= delete;" corrected "${document}")
    if(NOT corrected STREQUAL document)
      file(COPY "${original}" DESTINATION "${copy}" NO_SOURCE_PERMISSIONS PATTERN document.h EXCLUDE)
      file(CONFIGURE OUTPUT "${copy}/rapidjson/document.h" CONTENT "@corrected@" @ONLY)
      target_include_directories(discovery_third_party_headers SYSTEM BEFORE INTERFACE "${copy}")
    endif()
  endblock()
endif()

set(DISCOVERY_THIRD_PARTY_DEFINITIONS ASIO_STANDALONE ASIO_NO_DEPRECATED)

set(DISCOVERY_CLIENT_DEPENDENCIES ZLIB::ZLIB ${DISCOVERY_OS_LIBRARIES} Threads::Threads)
if(DISCOVERY_LINK_OPENSSL)
  list(PREPEND DISCOVERY_CLIENT_DEPENDENCIES OpenSSL::SSL OpenSSL::Crypto)
endif()
set(DISCOVERY_DEPENDENCIES ${DISCOVERY_CLIENT_DEPENDENCIES})

# --- the Raft library --------------------------------------------------------------------------------------------------

set(DISCOVERY_HAS_RAFT_LIBRARY FALSE)
if(NOT DISCOVERY_CLIENT_ONLY)
  find_package(Libdeflate QUIET)
  if(Libdeflate_FOUND)
    set(DISCOVERY_HAS_RAFT_LIBRARY TRUE)
    set(DISCOVERY_RAFT_DEPENDENCIES Libdeflate::Libdeflate ${DISCOVERY_DEPENDENCIES})
  endif()
endif()

# --- the client library and its optional backends ----------------------------------------------------------------------

set(DISCOVERY_CLIENT_PACKAGES Nghttp2)
set(DISCOVERY_CLIENT_PC_REQUIRES "zlib libnghttp2")
foreach(backend IN LISTS DISCOVERY_CLIENT_BACKENDS)
  if(backend STREQUAL "kubernetes")
    list(APPEND DISCOVERY_CLIENT_PACKAGES LibYAML)
    string(APPEND DISCOVERY_CLIENT_PC_REQUIRES " yaml-0.1")
  elseif(NOT backend STREQUAL "etcd")
    message(FATAL_ERROR "DISCOVERY_CLIENT_BACKENDS: unknown backend '${backend}'; write \"etcd;kubernetes\" or one of them")
  endif()
endforeach()
# A host that builds this project for discovery::raft need not have these.
set(necessity REQUIRED)
if(DISCOVERY_HAS_RAFT_LIBRARY AND NOT DISCOVERY_INSTALL AND NOT PROJECT_IS_TOP_LEVEL)
  set(necessity QUIET)
endif()
set(DISCOVERY_CLIENT_MISSING_PACKAGES "")
foreach(package ${DISCOVERY_CLIENT_PACKAGES})
  find_package(${package} ${necessity})
  if(${package}_FOUND)
    list(PREPEND DISCOVERY_CLIENT_DEPENDENCIES ${package}::${package})
  else()
    list(APPEND DISCOVERY_CLIENT_MISSING_PACKAGES ${package})
  endif()
endforeach()

# --- the full library --------------------------------------------------------------------------------------------------
# A host that builds this project need not have these: it then gets only the smaller libraries.

set(DISCOVERY_MISSING_PACKAGES "")
if(NOT DISCOVERY_CLIENT_ONLY)
  set(packages EXPAT Libdeflate LibYAML Nettle Nghttp2)
  # A host may bring its own Abseil and RE2; a process can hold only one version of RE2.
  if(NOT TARGET absl::strings)
    list(APPEND packages absl)
  endif()
  if(DISCOVERY_MANAGED_DEPENDENCIES)
    # Their own CMake packages know what their static libraries need.
    list(APPEND packages leveldb re2)
    set(leveldb_and_re2 leveldb::leveldb re2::re2)
  else()
    list(APPEND packages LevelDB)
    set(leveldb_and_re2 LevelDB::LevelDB RE2::RE2)
    if(TARGET re2::re2 AND NOT TARGET RE2::RE2)
      add_library(RE2::RE2 INTERFACE IMPORTED)
      target_link_libraries(RE2::RE2 INTERFACE re2::re2)
    else()
      list(APPEND packages RE2)
    endif()
  endif()
  foreach(package ${packages})
    find_package(${package} QUIET)
    if(NOT ${package}_FOUND)
      list(APPEND DISCOVERY_MISSING_PACKAGES ${package})
    endif()
  endforeach()
  list(JOIN DISCOVERY_MISSING_PACKAGES ", " DISCOVERY_MISSING_PACKAGES)
endif()

if(DISCOVERY_MISSING_PACKAGES AND (PROJECT_IS_TOP_LEVEL OR DISCOVERY_BUILD_DAEMON))
  message(FATAL_ERROR "Not found: ${DISCOVERY_MISSING_PACKAGES}. scripts/setup installs what the build needs. "
                      "With -DDISCOVERY_CLIENT_ONLY=ON, only discovery::client is built, which needs none of these.")
elseif(DISCOVERY_MISSING_PACKAGES OR DISCOVERY_CLIENT_ONLY)
  set(DISCOVERY_HAS_FULL_LIBRARY FALSE)
  set(DISCOVERY_DEPENDENCIES ${DISCOVERY_CLIENT_DEPENDENCIES} ${DISCOVERY_RAFT_DEPENDENCIES})
else()
  set(DISCOVERY_HAS_FULL_LIBRARY TRUE)
  # The linker drops what is not used (--as-needed), so this may name more than today's code needs.
  list(PREPEND DISCOVERY_DEPENDENCIES
       absl::any_invocable
       absl::btree
       absl::fixed_array
       absl::flat_hash_map
       absl::flat_hash_set
       absl::hash
       absl::inlined_vector
       absl::node_hash_map
       absl::span
       absl::str_format
       absl::strings
       absl::synchronization
       absl::time
       EXPAT::EXPAT
       Libdeflate::Libdeflate
       LibYAML::LibYAML
       Nettle::Nettle
       Nghttp2::Nghttp2
       ${leveldb_and_re2})
endif()

# --- the daemon --------------------------------------------------------------------------------------------------------

if(DISCOVERY_BUILD_DAEMON)
  # Only Protobuf's own package knows which parts of Abseil it needs. Debian does not ship it.
  if(NOT TARGET protobuf::libprotobuf)
    find_package(Protobuf CONFIG QUIET) # without a version, which would exclude later major ones
  endif()
  if(Protobuf_CONFIG AND Protobuf_VERSION VERSION_GREATER_EQUAL 3.19 AND TARGET protobuf::libprotobuf)
    get_target_property(Protobuf_INCLUDE_DIRS protobuf::libprotobuf INTERFACE_INCLUDE_DIRECTORIES)
    list(GET Protobuf_INCLUDE_DIRS 0 Protobuf_INCLUDE_DIR)
    find_program(Protobuf_PROTOC_EXECUTABLE protoc)
  else()
    find_package(Protobuf 3.19 REQUIRED)
  endif()
  if(NOT Protobuf_PROTOC_EXECUTABLE)
    message(FATAL_ERROR "protoc is missing; scripts/setup installs what the build needs")
  endif()
endif()

# --- tests, examples and benchmarks ------------------------------------------------------------------------------------

# cpp-httplib's definitions belong to its ABI. Debian states them for pkg-config, and its own installation for CMake.
if(DISCOVERY_BUILD_TESTS OR DISCOVERY_BUILD_EXAMPLES OR DISCOVERY_BUILD_BENCH)
  find_package(httplib CONFIG QUIET)
  find_package(PkgConfig QUIET)
  if(NOT TARGET httplib::httplib AND PKG_CONFIG_FOUND)
    pkg_check_modules(HTTPLIB IMPORTED_TARGET cpp-httplib)
    if(HTTPLIB_FOUND)
      add_library(httplib::httplib ALIAS PkgConfig::HTTPLIB)
    endif()
  endif()
  if(NOT TARGET httplib::httplib AND (DISCOVERY_BUILD_TESTS OR DISCOVERY_BUILD_EXAMPLES))
    message(FATAL_ERROR "The tests and examples need cpp-httplib; on Debian and Ubuntu, install libcpp-httplib-dev and pkgconf")
  endif()
endif()
