# How the project's own code is compiled. Everything is attached to our targets; nothing is set globally, so that a host
# which adds this project as a subdirectory keeps its own flags.

include(CheckCXXCompilerFlag)
include(CheckCXXSourceCompiles)
include(CheckLinkerFlag)
include(CheckPIESupported)
include(CMakePushCheckState)

# --- flags, as a target that our own targets link privately ----------------------------------------------------------

add_library(discovery_flags INTERFACE)
target_compile_options(
  discovery_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wnon-virtual-dtor
                            $<$<BOOL:${DISCOVERY_WERROR}>:-Werror>)
# Abseil 20220623 includes <ciso646>, which has a #warning.
target_compile_options(discovery_flags INTERFACE -Wno-cpp)

# A host's flags for its own code reach ours too, which needs exceptions and RTTI and has other warnings.
if(NOT PROJECT_IS_TOP_LEVEL)
  target_compile_options(discovery_flags INTERFACE -fexceptions -frtti $<$<NOT:$<BOOL:${DISCOVERY_WERROR}>>:-Wno-error>)
endif()

# Sources that are compiled together see each other's names, and look like headers to the compiler.
if(DISCOVERY_BATCH GREATER 1 AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  target_compile_options(discovery_flags INTERFACE -Wno-shadow -Wno-subobject-linkage)
elseif(DISCOVERY_BATCH GREATER 1)
  target_compile_options(discovery_flags INTERFACE -Wno-shadow)
endif()
# GCC's default heap is sized for small sources. With a precompiled header and a batch it spends up to a quarter of its time
# collecting garbage. The generated code is the same.
target_compile_options(discovery_flags INTERFACE $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576>)
# Lets the linker drop the parts of a batch that a program does not use.
target_compile_options(discovery_flags INTERFACE -ffunction-sections -fdata-sections)

# Hardening. Sanitizers bring their own checks, and _FORTIFY_SOURCE would hide calls from them.
check_pie_supported(LANGUAGES CXX)
if(NOT DISCOVERY_SANITIZE)
  foreach(flag ${DISCOVERY_COMPILE_HARDENING})
    string(MAKE_C_IDENTIFIER "DISCOVERY_HAVE${flag}" supported)
    check_cxx_compiler_flag(${flag} ${supported})
    if(${supported})
      target_compile_options(discovery_flags INTERFACE ${flag})
    endif()
  endforeach()
  # A level that the compiler (Ubuntu's) or the packager has chosen stays.
  cmake_push_check_state()
  set(CMAKE_REQUIRED_FLAGS -O2)
  check_cxx_source_compiles("int main() { return _FORTIFY_SOURCE; }" DISCOVERY_FORTIFY_PREDEFINED)
  cmake_pop_check_state()
  if(NOT DISCOVERY_FORTIFY_PREDEFINED)
    target_compile_definitions(discovery_flags INTERFACE $<$<CONFIG:Release,RelWithDebInfo,MinSizeRel>:_FORTIFY_SOURCE=2>)
  endif()
  if(PROJECT_IS_TOP_LEVEL)
    target_link_options(discovery_flags INTERFACE ${DISCOVERY_LINK_HARDENING})
  endif()
endif()

if(DISCOVERY_SANITIZE)
  set(sanitize "-fsanitize=${DISCOVERY_SANITIZE}" -fno-sanitize-recover=all -fno-omit-frame-pointer)
  if(DISCOVERY_SANITIZE_EXCEPT)
    list(APPEND sanitize "-fno-sanitize=${DISCOVERY_SANITIZE_EXCEPT}")
  endif()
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
    message(FATAL_ERROR "DISCOVERY_FUZZ needs clang (preset fuzz)")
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
if(PROJECT_IS_TOP_LEVEL AND DISCOVERY_ELF)
  foreach(linker mold lld)
    check_linker_flag(CXX "-fuse-ld=${linker}" DISCOVERY_HAVE_${linker})
    if(DISCOVERY_HAVE_${linker})
      target_link_options(discovery_flags INTERFACE "-fuse-ld=${linker}")
      break()
    endif()
  endforeach()
endif()

target_link_options(discovery_flags INTERFACE ${DISCOVERY_LINK_THREAD_STACKS})
if(PROJECT_IS_TOP_LEVEL)
  target_link_options(discovery_flags INTERFACE ${DISCOVERY_LINK_DROP_LIBRARIES})

  find_program(DISCOVERY_CCACHE ccache)
  if(DISCOVERY_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER AND EXISTS /proc/self/cwd)
    # These settings let every checkout share cached objects and precompiled headers. Clang records absolute paths in a
    # precompiled header, based on $PWD; with /proc/self/cwd they are valid in any checkout.
    set(CMAKE_CXX_COMPILER_LAUNCHER env "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1
                                    CCACHE_SLOPPINESS=pch_defines,time_macros)
    if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
      list(APPEND CMAKE_CXX_COMPILER_LAUNCHER PWD=/proc/self/cwd CCACHE_NODEPEND=1) # depend mode passes absolute paths
      # CMake's defaults name its generated header in a form that ccache does not make relative. discovery_add_pch()
      # includes the parts directly instead.
      set(CMAKE_CXX_COMPILE_OPTIONS_CREATE_PCH -Xclang -fno-pch-timestamp -Xclang -emit-pch -x c++-header)
      set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
    else()
      list(APPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_DEPEND=1) # a miss needs no extra preprocessor run
    endif()
    list(APPEND CMAKE_CXX_COMPILER_LAUNCHER "${DISCOVERY_CCACHE}")
  elseif(DISCOVERY_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    set(CMAKE_CXX_COMPILER_LAUNCHER "${DISCOVERY_CCACHE}") # macOS; by default it skips users of precompiled headers
  endif()
endif()

# --- functions for our targets ---------------------------------------------------------------------------------------

# Applies the house's rules to a target of ours: language, visibility, warnings, sanitizers, include root.
function(discovery_own_code target)
  set_target_properties(
    ${target}
    PROPERTIES CXX_STANDARD 23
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

# discovery_batches(<result> <target> [PER_FOLDER <bool>] SOURCES <source>...)
# Sets `result` to translation units that each include up to DISCOVERY_BATCH sources, so that headers are parsed and
# templates instantiated once per target, or once per folder. Unlike CMake's unity builds they use relative paths, which
# lets ccache recognise them in another checkout.
function(discovery_batches result target)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" PER_FOLDER SOURCES)
  set(all "")
  set(folders "")
  foreach(source ${arg_SOURCES})
    get_source_file_property(alone "${source}" SKIP_UNITY_BUILD_INCLUSION)
    file(RELATIVE_PATH path "${PROJECT_SOURCE_DIR}" "${source}")
    if(DISCOVERY_BATCH GREATER 1 AND path MATCHES "[.]cc$" AND NOT alone)
      set(folder batch)
      if(arg_PER_FOLDER)
        get_filename_component(folder "${path}" DIRECTORY)
      endif()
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
      set(file "${PROJECT_BINARY_DIR}/batches/${target}/${folder}_${first}.cc")
      file(CONFIGURE OUTPUT "${file}" CONTENT "${text}" @ONLY)
      list(APPEND all "${file}")
    endforeach()
  endforeach()
  set(${result} "${all}" PARENT_SCOPE)
endfunction()

# Defines the precompiled header `name` from cmake/pch_<part>.h of each part. `setup` names the function that configures
# the targets that will use it.
function(discovery_add_pch name setup) # PARTS...
  if(NOT DISCOVERY_PCH)
    return()
  endif()
  file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/batches/empty.cc" CONTENT "")
  if(CMAKE_CXX_COMPILER_LAUNCHER MATCHES ccache)
    list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER sh "${PROJECT_SOURCE_DIR}/cmake/remove_old_pch.sh")
  endif()
  add_library(discovery_pch_${name} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/batches/empty.cc")
  cmake_language(CALL ${setup} discovery_pch_${name})
  target_precompile_headers(discovery_pch_${name} PRIVATE ${DISCOVERY_PCH_PRELUDE})
  foreach(part ${ARGN})
    target_precompile_headers(discovery_pch_${name} PRIVATE "<cmake/pch_${part}.h>")
    target_compile_options(discovery_pch_${name} PRIVATE "$<$<CXX_COMPILER_ID:Clang>:SHELL:-include cmake/pch_${part}.h>")
  endforeach()
endfunction()

function(discovery_use_pch target name)
  if(DISCOVERY_PCH)
    target_precompile_headers(${target} REUSE_FROM discovery_pch_${name})
  endif()
endfunction()

# CMake's default prologue marks precompiled headers as system headers, which would silence warnings in ours.
set(CMAKE_PCH_PROLOGUE "")
