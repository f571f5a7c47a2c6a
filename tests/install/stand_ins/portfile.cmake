# Stands in for a port of vcpkg, and leaves the library to the system. Debian's RE2 lacks the port's CMake package.
set(VCPKG_POLICY_EMPTY_PACKAGE enabled)
if(PORT STREQUAL "re2")
  file(WRITE "${CURRENT_PACKAGES_DIR}/share/re2/re2Config.cmake"
       "add_library(re2::re2 INTERFACE IMPORTED)\ntarget_link_libraries(re2::re2 INTERFACE -lre2)\n")
endif()
