# Modules of the library: one object library each, declared in lib/CMakeLists.txt.

# Settings shared by the modules, the daemon and their precompiled headers, which need identical flags.
function(discovery_product_code target)
  discovery_own_code(${target})
  target_link_libraries(${target} PRIVATE ${DISCOVERY_DEPENDENCIES})
endfunction()

discovery_add_pch(library discovery_product_code library)
discovery_add_pch(backend discovery_product_code library backend)

# discovery_module(<name> [BACKEND] [FILES <glob>] [EXCLUDE <regex>] [DEPENDS <module>...])
# Defines the target discovery_<name> from the sources in lib/<name>/, or from FILES.
function(discovery_module name)
  cmake_parse_arguments(PARSE_ARGV 1 module BACKEND "FILES;EXCLUDE" DEPENDS)
  if(NOT module_FILES)
    set(module_FILES "${name}/*.cc")
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${module_FILES}")
  if(module_EXCLUDE)
    list(FILTER sources EXCLUDE REGEX "${module_EXCLUDE}[^/]*$")
  endif()
  discovery_batches(sources discovery_${name} ${sources})
  add_library(discovery_${name} OBJECT ${sources})
  discovery_product_code(discovery_${name})
  set_target_properties(discovery_${name} PROPERTIES DISCOVERY_DEPENDS "${module_DEPENDS}" DISCOVERY_BACKEND ${module_BACKEND})
  if(module_BACKEND)
    discovery_use_pch(discovery_${name} backend)
  else()
    discovery_use_pch(discovery_${name} library)
  endif()
endfunction()

# Sets `result` to the objects of a module and of everything it depends on. CMake does not link object libraries
# transitively.
function(discovery_module_objects result name)
  set(pending ${name})
  set(modules "")
  while(pending)
    list(POP_FRONT pending module)
    if(NOT module IN_LIST modules)
      list(APPEND modules ${module})
      get_property(dependencies TARGET discovery_${module} PROPERTY DISCOVERY_DEPENDS)
      list(APPEND pending ${dependencies})
    endif()
  endwhile()
  list(TRANSFORM modules REPLACE ".+" "$<TARGET_OBJECTS:discovery_\\0>")
  set(${result} ${modules} PARENT_SCOPE)
endfunction()
