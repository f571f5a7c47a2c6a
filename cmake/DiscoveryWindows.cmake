# Compiler settings for MinGW, and the DLL with the C API (docs/contributors/platforms.md).

# Every source starts with the prelude, which also stands in for the socket headers of POSIX.
set(prelude lib/foundation/os/windows/prelude.h)
if(DISCOVERY_PCH)
  set(DISCOVERY_PCH_PRELUDE "<${prelude}>") # an earlier -include would disable the precompiled header
else()
  target_compile_options(discovery_flags INTERFACE "SHELL:-include ${prelude}")
endif()
foreach(header arpa/inet netdb netinet/in netinet/tcp sys/socket sys/un)
  file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/posix/${header}.h" CONTENT "// See ${prelude}.\n")
endforeach()
file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/posix/net/if.h" CONTENT "#include <iphlpapi.h>\n")
target_include_directories(discovery_flags INTERFACE "${PROJECT_BINARY_DIR}/posix")

target_compile_definitions(discovery_flags INTERFACE DISCOVERY_STATIC _WIN32_WINNT=0x0A00 WIN32_LEAN_AND_MEAN)
if(NOT Nghttp2_LIBRARY MATCHES "[.](dll[.]a|lib)$")
  target_compile_definitions(discovery_flags INTERFACE NGHTTP2_STATICLIB)
endif()
# A batch has too many sections for plain COFF. GCC does not align the stack for AVX on Windows (bug 54412).
target_compile_options(discovery_flags INTERFACE -Wa,-mbig-obj $<$<CXX_COMPILER_ID:GNU>:-Wa,-muse-unaligned-vector-move>)

# Defines discovery::c. It exports the functions of discovery/c.h, and contains MinGW's runtime.
function(discovery_add_c_dll) # OBJECTS...
  set(header "${PROJECT_SOURCE_DIR}/include/discovery/c.h")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${header}")
  file(READ "${header}" declarations)
  string(REGEX REPLACE "//[^\n]*" "" declarations "${declarations}")
  string(REGEX MATCHALL "discovery_[a-z0-9_]+[(]" functions "${declarations}")
  string(REPLACE "(" "\n" functions ${functions})
  file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/discovery.def" CONTENT "LIBRARY discovery.dll\nEXPORTS\n${functions}")

  add_library(discovery-c SHARED ${ARGN} "${PROJECT_BINARY_DIR}/discovery.def")
  add_library(discovery::c ALIAS discovery-c)
  set_target_properties(discovery-c PROPERTIES EXPORT_NAME c PREFIX "" RUNTIME_OUTPUT_NAME discovery LINKER_LANGUAGE CXX)
  if(NOT PROJECT_IS_TOP_LEVEL AND NOT DISCOVERY_INSTALL)
    set_target_properties(discovery-c PROPERTIES EXCLUDE_FROM_ALL TRUE)
  endif()
  target_include_directories(discovery-c INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                                   $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_link_libraries(discovery-c PRIVATE ${DISCOVERY_CLIENT_DEPENDENCIES})
  target_link_options(discovery-c PRIVATE -static)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
    # In C++23, type_info::operator== is inline, but the static libstdc++ has it too (GCC bug 110572).
    target_link_options(discovery-c PRIVATE LINKER:--allow-multiple-definition)
  endif()
endfunction()
