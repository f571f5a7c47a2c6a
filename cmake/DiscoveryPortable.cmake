# Links discoveryd statically (presets portable and portable-arm64). Only the link differs from a release build, so the
# two share their objects through ccache.

if(NOT DISCOVERY_LINK_OPENSSL OR DISCOVERY_SANITIZE)
  message(FATAL_ERROR "DISCOVERY_PORTABLE needs DISCOVERY_LINK_OPENSSL, and no sanitizer (preset portable)")
endif()

set(archives "")
foreach(library ssl crypto nettle nghttp2 z deflate expat yaml leveldb snappy re2 protobuf absl_base)
  find_library(DISCOVERY_STATIC_${library} "lib${library}.a" REQUIRED)
  mark_as_advanced(DISCOVERY_STATIC_${library})
  list(APPEND archives "${DISCOVERY_STATIC_${library}}")
endforeach()
cmake_path(GET DISCOVERY_STATIC_absl_base PARENT_PATH folder)
file(GLOB abseil "${folder}/libabsl_*.a")

# scripts/release links again with the same flags, from the inputs that the map names.
set(flags_file "${PROJECT_SOURCE_DIR}/packaging/release/link-flags")
file(STRINGS "${flags_file}" flags)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${flags_file}")

target_sources(discoveryd PRIVATE ${portable_sources})
discovery_own_code(discoveryd)
# As libraries, the flags follow those of discovery_flags and override its choice of linker.
target_link_libraries(discoveryd PRIVATE discovery_third_party_headers ${flags} -Wl,-Map=discoveryd.map
                                         -Wl,--start-group ${archives} ${abseil} -Wl,--end-group)
if(CMAKE_SYSROOT)
  # The sysroot's glibc gets security updates; the cross compiler's own copy does not.
  target_link_options(discoveryd PRIVATE "-B${folder}")
endif()
