# discoveryd: everything but main() and its heap lies in a library of its own, so that tests can call it.

file(GLOB_RECURSE daemon_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/daemon/*.cc" "${PROJECT_SOURCE_DIR}/daemon/*.h")
set(program_sources "${PROJECT_SOURCE_DIR}/daemon/main.cc" "${PROJECT_SOURCE_DIR}/daemon/heap.cc")
list(REMOVE_ITEM daemon_sources ${program_sources})

include(DiscoveryUi)

# Of the copies of an inline function the linker keeps the first: that must be one which was optimised for speed.
add_executable(discoveryd ${program_sources} $<TARGET_OBJECTS:discovery_objects>)
discovery_own_code(discoveryd)
set_target_properties(discoveryd PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")

add_library(discovery_daemon INTERFACE)
target_link_libraries(discovery_daemon INTERFACE discovery_internal)
if(daemon_sources MATCHES "\\.cc")
  discovery_batches(daemon_sources discovery_daemon_archive ${daemon_sources})
  add_library(discovery_daemon_archive STATIC ${daemon_sources} "${DISCOVERY_UI_SOURCE}")
  discovery_own_code(discovery_daemon_archive)
  target_compile_options(discovery_daemon_archive PRIVATE ${discovery_for_size}) # no request waits for it
  target_link_libraries(discovery_daemon_archive PRIVATE discovery_internal)
  target_link_libraries(discovery_daemon INTERFACE discovery_daemon_archive)
endif()
target_link_options(discoveryd PRIVATE $<$<CONFIG:Release>:LINKER:--gc-sections,--exclude-libs=ALL>)

# Relative relocations in their short form (glibc 2.36) are a twentieth of the program, and its start is shorter without them.
# GNU ld writes it, and lld from 15 on, which also folds functions that came out the same: another twentieth. An option behind the
# libraries outweighs the fast linker that they bring.
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT CMAKE_CROSSCOMPILING)
  include(CheckCXXSourceRuns)
  set(small_link -fuse-ld=bfd -Wl,-z,pack-relative-relocs)
  find_program(DISCOVERY_LLD ld.lld-16)
  if(DISCOVERY_LLD AND NOT DISCOVERY_LTO)
    file(REAL_PATH "${DISCOVERY_LLD}" lld)
    cmake_path(GET lld PARENT_PATH lld_folder)
    set(small_link "-B${lld_folder}" -fuse-ld=lld -Wl,-z,pack-relative-relocs,--icf=all,-O2)
  endif()
  set(CMAKE_REQUIRED_LINK_OPTIONS ${small_link})
  check_cxx_source_runs("int main() { return 0; }" DISCOVERY_HAVE_RELR)
  unset(CMAKE_REQUIRED_LINK_OPTIONS)
endif()

# The shared libstdc++ alone takes 1.4 MB of an agent's memory, and binding its names much of the agent's start; a static one
# brings what is used of it. The shared RE2 and Abseil would bring the shared one along. They stand before the shared ones on
# the linker's command line, so that those are not needed.
if(DISCOVERY_STATIC_RUNTIME AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT DISCOVERY_SANITIZE AND NOT DISCOVERY_COVERAGE)
  set(static_runtime "")
  foreach(library deflate leveldb snappy re2 absl_hash absl_city absl_low_level_hash absl_raw_hash_set absl_strings
                  absl_strings_internal absl_int128 absl_raw_logging_internal absl_throw_delegate)
    find_library(DISCOVERY_STATIC_${library} "lib${library}.a")
    mark_as_advanced(DISCOVERY_STATIC_${library})
    list(APPEND static_runtime "${DISCOVERY_STATIC_${library}}")
  endforeach()
  if(static_runtime MATCHES "NOTFOUND")
    message(STATUS "discoveryd is linked with the shared libstdc++: ${static_runtime}")
  else()
    target_link_libraries(discoveryd PRIVATE discovery_daemon_archive discovery_archive ${static_runtime})
    target_link_options(discoveryd PRIVATE -static-libstdc++ -static-libgcc)
  endif()
endif()
target_link_libraries(discoveryd PRIVATE discovery_daemon)
if(DISCOVERY_HAVE_RELR)
  target_link_libraries(discoveryd PRIVATE ${small_link})
  if(lld)
    set(order "${PROJECT_SOURCE_DIR}/cmake/link_order.txt") # tools/link_order says what for
    target_link_options(discoveryd PRIVATE "LINKER:--symbol-ordering-file=${order},--no-warn-symbol-ordering")
    set_property(TARGET discoveryd APPEND PROPERTY LINK_DEPENDS "${order}")
  endif()
endif()
