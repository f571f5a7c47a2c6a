# discoveryd. Everything but main() is in a library, so that tests can call it.

include(DiscoveryUi)

file(GLOB_RECURSE daemon_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/daemon/*.cc")
set(program_sources "${PROJECT_SOURCE_DIR}/daemon/main.cc")
file(GLOB portable_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/daemon/portable/*.cc")
list(REMOVE_ITEM daemon_sources ${program_sources} ${portable_sources})

discovery_batches(daemon_sources discovery_daemon PER_FOLDER TRUE SOURCES ${daemon_sources})
add_library(discovery_daemon STATIC ${daemon_sources} "${DISCOVERY_UI_SOURCE}")
discovery_product_code(discovery_daemon)
discovery_use_pch(discovery_daemon backend)

# Modules that are not part of the library. Tests get them through discovery_daemon.
set(daemon_modules dataplane proxy xds)
discovery_module_objects(daemon_objects ${daemon_modules})
list(REMOVE_ITEM daemon_objects ${library_objects})
add_library(discovery_daemon_modules STATIC EXCLUDE_FROM_ALL ${daemon_objects})
target_link_libraries(discovery_daemon_modules PRIVATE discovery_archive protobuf::libprotobuf)
target_link_libraries(discovery_daemon INTERFACE discovery_daemon_modules)

# The daemon does not need the public API or the simulator.
discovery_module_objects(node_objects node config ${daemon_modules})
add_executable(discoveryd ${program_sources} $<TARGET_OBJECTS:discovery_daemon> ${node_objects})
set_target_properties(discoveryd PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
target_link_options(discoveryd PRIVATE $<$<CONFIG:Release>:${DISCOVERY_LINK_DROP_CODE}>)

if(DISCOVERY_PORTABLE)
  include(DiscoveryPortable)
  return()
endif()

# The shared libstdc++ costs an agent 1.4 MB of memory and much of its start time, and the shared C++ dependencies would
# load it. Their archives come first on the linker's command line, so --as-needed drops the shared ones.
if(DISCOVERY_STATIC_RUNTIME AND DISCOVERY_ELF AND CMAKE_BUILD_TYPE STREQUAL "Release"
   AND NOT DISCOVERY_SANITIZE AND NOT DISCOVERY_COVERAGE)
  set(archives "")
  foreach(library deflate expat yaml leveldb snappy re2 protobuf absl_base)
    find_library(DISCOVERY_STATIC_${library} "lib${library}.a")
    mark_as_advanced(DISCOVERY_STATIC_${library})
    list(APPEND archives "${DISCOVERY_STATIC_${library}}")
  endforeach()
  # With Protobuf from a CMake package, libprotobuf.a may be of another installation, or need further archives.
  if(NOT archives MATCHES "NOTFOUND" AND NOT Protobuf_CONFIG)
    # The parts of Abseil that RE2 needs vary by version, and pkgconf 1.8 takes a minute to list them. The linker picks.
    cmake_path(GET DISCOVERY_STATIC_absl_base PARENT_PATH folder)
    file(GLOB abseil "${folder}/libabsl_*.a")
    set(archives -Wl,--start-group ${archives} ${abseil} -Wl,--end-group)
    cmake_push_check_state()
    set(CMAKE_REQUIRED_LIBRARIES ${archives})
    check_cxx_source_compiles("#include <re2/re2.h>\nint main() { return RE2(\"a\").ok(); }" DISCOVERY_STATIC_RUNTIME_LINKS)
    cmake_pop_check_state()
  endif()
  if(DISCOVERY_STATIC_RUNTIME_LINKS)
    target_link_libraries(discoveryd PRIVATE ${archives})
    target_link_options(discoveryd PRIVATE -static-libstdc++ -static-libgcc)
  else()
    message(STATUS "discoveryd links the shared libstdc++: a dependency has no usable static library")
  endif()
endif()
target_link_libraries(discoveryd PRIVATE protobuf::libprotobuf)
discovery_product_code(discoveryd)
