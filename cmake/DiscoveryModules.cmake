# Modules of the library: one object library each, declared in lib/CMakeLists.txt.

# Settings shared by the modules, the daemon and their precompiled headers, which need identical flags.
function(discovery_product_code target)
  discovery_own_code(${target})
  target_link_libraries(${target} PRIVATE ${DISCOVERY_DEPENDENCIES} discovery_third_party_headers)
endfunction()

discovery_add_pch(library discovery_product_code library)
discovery_add_pch(backend discovery_product_code library backend)

# discovery_module(<folder> [NAME <name>] [BACKEND] [BATCH_PER_FOLDER] [FOLDERS <subfolder>... | FILES <name>...] [DEPENDS <module>...])
# Defines the target discovery_<name> from the FILES (without .cc), from the sources directly in the FOLDERS, or from all
# below lib/<folder> that no earlier module names as FILES. The name defaults to the last part of the path. A module is
# compiled only if a library or program needs it.
function(discovery_module folder)
  cmake_parse_arguments(PARSE_ARGV 1 module "BACKEND;BATCH_PER_FOLDER" NAME "FOLDERS;FILES;DEPENDS")
  cmake_path(GET folder FILENAME name)
  if(module_NAME)
    set(name ${module_NAME})
  endif()
  if(module_FILES)
    list(TRANSFORM module_FILES REPLACE ".+" "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/\\0.cc" OUTPUT_VARIABLE sources)
    set_property(DIRECTORY APPEND PROPERTY DISCOVERY_NAMED_FILES ${sources})
  elseif(module_FOLDERS)
    list(TRANSFORM module_FOLDERS REPLACE ".+" "${folder}/\\0/*.cc")
    file(GLOB sources CONFIGURE_DEPENDS ${module_FOLDERS})
  else()
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${folder}/*.cc")
    get_property(named DIRECTORY PROPERTY DISCOVERY_NAMED_FILES)
    list(REMOVE_ITEM sources ${named})
    list(FILTER sources EXCLUDE REGEX "/lib/foundation/(${DISCOVERY_FOREIGN_SOURCES})[.]cc$")
  endif()
  if(WIN32 AND module_BACKEND AND DISCOVERY_BATCH GREATER 10)
    set(DISCOVERY_BATCH 10) # MinGW's assembler allows 10 MB of section names, which unoptimised templates exceed
  endif()
  discovery_batches(sources discovery_${name} PER_FOLDER ${module_BATCH_PER_FOLDER} SOURCES ${sources})
  add_library(discovery_${name} OBJECT EXCLUDE_FROM_ALL ${sources})
  discovery_product_code(discovery_${name})
  set_target_properties(discovery_${name} PROPERTIES DISCOVERY_DEPENDS "${module_DEPENDS}" DISCOVERY_BACKEND ${module_BACKEND})
  if(module_BACKEND)
    discovery_use_pch(discovery_${name} backend)
  else()
    discovery_use_pch(discovery_${name} library)
  endif()
endfunction()

# Sets `result` to the objects of these modules and of their dependencies. CMake does not link object libraries
# transitively. The module that binds OpenSSL is always among them.
function(discovery_module_objects result) # MODULES... [EXCEPT MODULES...]
  cmake_parse_arguments(PARSE_ARGV 1 given "" "" EXCEPT)
  if(DISCOVERY_LINK_OPENSSL)
    set(pending ${given_UNPARSED_ARGUMENTS} ssl_linked)
  else()
    set(pending ${given_UNPARSED_ARGUMENTS} ssl_loaded)
  endif()
  set(modules "")
  while(pending)
    list(POP_FRONT pending module)
    if(NOT module IN_LIST modules AND NOT module IN_LIST given_EXCEPT)
      list(APPEND modules ${module})
      get_property(dependencies TARGET discovery_${module} PROPERTY DISCOVERY_DEPENDS)
      list(APPEND pending ${dependencies})
    endif()
  endwhile()
  list(TRANSFORM modules REPLACE ".+" "$<TARGET_OBJECTS:discovery_\\0>")
  set(${result} ${modules} PARENT_SCOPE)
endfunction()
