# How the project's own code is compiled. Everything is attached to our targets; nothing is set globally, so that a host
# which adds this project as a subdirectory keeps its own flags.

include(CheckLinkerFlag)

# --- flags, as a target that our own targets link privately ----------------------------------------------------------

add_library(discovery_flags INTERFACE)
target_compile_options(
  discovery_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wnon-virtual-dtor
                            $<$<BOOL:${DISCOVERY_WERROR}>:-Werror>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  # Wrong about strings that are built up when it optimises (GCC bugs 105651, 105329, 105762), and about moved variants (105562).
  target_compile_options(discovery_flags INTERFACE -Wno-restrict -Wno-stringop-overflow -Wno-array-bounds -Wno-maybe-uninitialized)
endif()

# Sources that are compiled together see each other's names, and look like headers to the compiler.
if(DISCOVERY_BATCH GREATER 1 AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  target_compile_options(discovery_flags INTERFACE -Wno-shadow -Wno-subobject-linkage)
elseif(DISCOVERY_BATCH GREATER 1)
  target_compile_options(discovery_flags INTERFACE -w)
endif()
# A program keeps of a batch what it uses. A square root that leaves errno alone is one instruction, and needs no libm.
target_compile_options(discovery_flags INTERFACE -ffunction-sections -fdata-sections -fno-math-errno)

# Small code, but without the string instructions of x86, which take dozens of cycles to begin.
set(discovery_for_size $<$<CONFIG:Release>:-Os>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 12)
  set(discovery_for_size $<$<CONFIG:Release>:-Oz>)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  list(APPEND discovery_for_size $<$<CONFIG:Release>:-mstringop-strategy=libcall>)
  # Fast code likewise, and without the padding and the second unwind tables that make it a twentieth larger.
  set(discovery_for_speed -mstringop-strategy=libcall -fno-align-jumps -fno-align-labels -fno-reorder-blocks-and-partition)
endif()

if(DISCOVERY_SANITIZE)
  set(sanitize "-fsanitize=${DISCOVERY_SANITIZE}" -fno-sanitize-recover=all -fno-omit-frame-pointer)
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    # Relative, as ccache makes the other paths: objects serve every checkout.
    file(RELATIVE_PATH ignored "${CMAKE_BINARY_DIR}" "${PROJECT_SOURCE_DIR}/cmake/sanitizer_ignore.txt")
    list(APPEND sanitize "-fsanitize-ignorelist=${ignored}")
  else()
    list(APPEND sanitize -Wno-maybe-uninitialized) # the instrumentation misleads GCC's analysis
    if(DISCOVERY_SANITIZE STREQUAL "thread")
      list(APPEND sanitize -Wno-tsan) # Asio's fences, which order nothing that its locks do not
    endif()
  endif()
  target_compile_options(discovery_flags INTERFACE ${sanitize})
  target_compile_definitions(discovery_flags INTERFACE DISCOVERY_SANITIZED)
  target_link_options(discovery_flags INTERFACE "-fsanitize=${DISCOVERY_SANITIZE}")
endif()
if(DISCOVERY_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    message(FATAL_ERROR "DISCOVERY_FUZZ needs clang (preset asan-ubsan)")
  endif()
  target_compile_options(discovery_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(DISCOVERY_COVERAGE)
  target_compile_options(discovery_flags INTERFACE --coverage -fprofile-update=atomic)
  target_link_options(discovery_flags INTERFACE --coverage)
endif()
# Bounds and iterator checks of the standard library wherever a build is meant to find bugs.
target_compile_definitions(discovery_flags INTERFACE $<$<NOT:$<CONFIG:Release,MinSizeRel>>:_GLIBCXX_ASSERTIONS>)

# A fast linker, where there is one. Only for our own builds: a host decides for itself.
if(PROJECT_IS_TOP_LEVEL)
  foreach(linker mold lld)
    check_linker_flag(CXX "-fuse-ld=${linker}" DISCOVERY_HAVE_${linker})
    if(DISCOVERY_HAVE_${linker})
      target_link_options(discovery_flags INTERFACE "-fuse-ld=${linker}")
      break()
    endif()
  endforeach()
  target_link_options(discovery_flags INTERFACE -Wl,--as-needed)

  find_program(DISCOVERY_CCACHE ccache)
  if(DISCOVERY_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    set(CMAKE_CXX_COMPILER_LAUNCHER "${DISCOVERY_CCACHE}")
  endif()
endif()

# --- functions for our targets ---------------------------------------------------------------------------------------

# Applies the house's rules to a target of ours: language, visibility, warnings, sanitizers, include root.
function(discovery_own_code target)
  set_target_properties(
    ${target}
    PROPERTIES CXX_STANDARD 20
               CXX_STANDARD_REQUIRED ON
               CXX_EXTENSIONS OFF
               CXX_VISIBILITY_PRESET hidden
               VISIBILITY_INLINES_HIDDEN ON
               POSITION_INDEPENDENT_CODE ON
               INTERPROCEDURAL_OPTIMIZATION ${DISCOVERY_LTO})
  target_include_directories(${target} PRIVATE "${PROJECT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/include")
  target_compile_definitions(${target} PRIVATE ${DISCOVERY_THIRD_PARTY_DEFINITIONS})
  target_link_libraries(${target} PRIVATE discovery_flags)
endfunction()

# What stands for `sources` of a target: themselves, or files that include up to DISCOVERY_BATCH of one folder each. Most of the
# time for a source goes into its headers, so that this takes less than half of it. Batches name their sources from the include root,
# unlike CMake's unity builds, so that ccache knows them again in another checkout. A source with options of its own stays alone, and
# so does the simulator, which a host links only if it uses it.
function(discovery_batches result target) # SOURCES...
  set(all "")
  set(folders "")
  foreach(source ${ARGN})
    get_source_file_property(options "${source}" COMPILE_OPTIONS)
    get_source_file_property(alone "${source}" SKIP_PRECOMPILE_HEADERS)
    file(RELATIVE_PATH path "${PROJECT_SOURCE_DIR}" "${source}")
    if(DISCOVERY_BATCH GREATER 1 AND path MATCHES "[.]cc$" AND NOT path MATCHES "^lib/.*/sim" AND NOT options AND NOT alone)
      get_filename_component(folder "${path}" DIRECTORY)
      string(MAKE_C_IDENTIFIER "${folder}" folder)
      list(APPEND folders ${folder})
      list(APPEND in_${folder} "#include \"${path}\"\n")
    else()
      list(APPEND all "${source}")
    endif()
  endforeach()
  list(REMOVE_DUPLICATES folders)
  foreach(folder ${folders})
    list(LENGTH in_${folder} count)
    math(EXPR last "${count} - 1")
    math(EXPR size "${last} / (${last} / ${DISCOVERY_BATCH} + 1) + 1") # all about alike
    foreach(first RANGE 0 ${last} ${size})
      list(SUBLIST in_${folder} ${first} ${size} batch)
      list(JOIN batch "" text)
      set(file "${PROJECT_BINARY_DIR}/batches/${target}_${folder}_${first}.cc")
      file(CONFIGURE OUTPUT "${file}" CONTENT "${text}" @ONLY)
      list(APPEND all "${file}")
    endforeach()
  endforeach()
  set(${result} "${all}" PARENT_SCOPE)
endfunction()

# Precompiles cmake/pch_<kind>.h for the target. ccache works with it: see the sloppiness in CMakePresets.json.
function(discovery_precompile target kind)
  if(DISCOVERY_PCH)
    target_precompile_headers(${target} PRIVATE "${PROJECT_SOURCE_DIR}/cmake/pch_${kind}.h")
    if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
      # clang writes the header's time into the file, which would make each one new to ccache.
      target_compile_options(${target} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
    endif()
  endif()
endfunction()
