# Keeps the library's third-party code apart from a host's, which may be of other versions.

# With private Asio symbols, run_on() needs this header ahead of Asio's own.
target_compile_options(discovery_env PRIVATE "SHELL:-include lib/foundation/env/asio_call_stack.h")

# Renames the third-party symbols that a static library defines. The shared library hides them (discovery.map).
function(discovery_rename_third_party_symbols target)
  if(NOT DISCOVERY_ELF) # the script handles only ELF
    message(STATUS "A program that links ${target} statically must use the same versions of Asio, Boost and RapidJSON")
    return()
  endif()
  add_custom_command(
    TARGET ${target} POST_BUILD
    COMMAND sh "${PROJECT_SOURCE_DIR}/cmake/rename_symbols.sh" "${CMAKE_NM}" "${CMAKE_OBJCOPY}" "$<TARGET_FILE:${target}>"
    VERBATIM)
endfunction()

# Prepends the library files of an imported target and of its dependencies to the list `files`, in link order.
function(discovery_collect_files target)
  string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" target "${target}")
  if(NOT TARGET "${target}" OR target IN_LIST visited)
    return()
  endif()
  list(APPEND visited ${target})
  get_property(dependencies TARGET ${target} PROPERTY INTERFACE_LINK_LIBRARIES)
  foreach(dependency ${dependencies})
    discovery_collect_files("${dependency}")
  endforeach()
  get_target_property(type ${target} TYPE)
  get_target_property(imported ${target} IMPORTED)
  if(NOT imported)
    message(FATAL_ERROR "DISCOVERY_INSTALL needs an installed ${target}, not one that is part of this build")
  elseif(NOT type STREQUAL "INTERFACE_LIBRARY")
    get_target_property(file ${target} LOCATION)
    list(PREPEND files "${file}")
  endif()
  set(files "${files}" PARENT_SCOPE)
  set(visited "${visited}" PARENT_SCOPE)
endfunction()

# Abseil and RE2 have no stable ABI, so an installed archive needs the very libraries that it was compiled for. The
# package names their files (DISCOVERY_PINNED_FILES), and neither finds nor defines targets that the host may have too.
# A package manager keeps one version of each, in a tree that can move.
function(discovery_pin_dependencies)
  set(files "")
  set(visited "")
  set(DISCOVERY_EXPORTED_DEPENDENCIES "")
  foreach(dependency ${DISCOVERY_DEPENDENCIES})
    if(DISCOVERY_INSTALL AND NOT DISCOVERY_SHARED AND NOT DISCOVERY_MANAGED_DEPENDENCIES
       AND dependency MATCHES "^(absl|RE2)::")
      discovery_collect_files(${dependency})
      set(dependency "$<BUILD_INTERFACE:${dependency}>")
    endif()
    list(APPEND DISCOVERY_EXPORTED_DEPENDENCIES "${dependency}")
  endforeach()
  set(DISCOVERY_PINNED_FILES ${files} PARENT_SCOPE)
  list(TRANSFORM files REPLACE ".+" "$<INSTALL_INTERFACE:\\0>")
  set(DISCOVERY_EXPORTED_DEPENDENCIES ${DISCOVERY_EXPORTED_DEPENDENCIES} ${files} PARENT_SCOPE)
endfunction()
discovery_pin_dependencies()
