# Installs in three components: runtime (the shared library), dev (headers, the static library or the shared one's link
# name, the CMake package, the pkg-config file) and daemon.

include(CMakePackageConfigHelpers)

set(package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/discovery")

# scripts/run builds only the daemon, and `cmake --install` builds nothing. Build the rest before any file is copied.
if(PROJECT_IS_TOP_LEVEL)
  install(
    CODE "execute_process(COMMAND \"${CMAKE_COMMAND}\" --build \"${PROJECT_BINARY_DIR}\" --config \"$<CONFIG>\"
                          --target discovery $<TARGET_NAME_IF_EXISTS:discoveryd_texts> COMMAND_ERROR_IS_FATAL ANY)"
    ALL_COMPONENTS)
endif()

install(
  TARGETS discovery
  EXPORT discoveryTargets
  ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT dev
  LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT runtime NAMELINK_COMPONENT dev)
install(
  DIRECTORY "${PROJECT_SOURCE_DIR}/include/discovery"
  DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
  COMPONENT dev
  FILES_MATCHING
  PATTERN "*.h")
install(EXPORT discoveryTargets NAMESPACE discovery:: DESTINATION "${package_dir}" COMPONENT dev)

# --- the daemon, with what tells shells, man(1) and systemd of it -------------------------------------------------------

# Has the program print a text about itself, and installs that.
function(discovery_install_text destination name)
  set(text "${PROJECT_BINARY_DIR}/texts/${destination}/${name}")
  get_filename_component(folder "${text}" DIRECTORY)
  file(MAKE_DIRECTORY "${folder}")
  add_custom_command(OUTPUT "${text}" COMMAND discoveryd ${ARGN} > "${text}" DEPENDS discoveryd VERBATIM)
  set_property(TARGET discoveryd_texts APPEND PROPERTY SOURCES "${text}")
  install(FILES "${text}" DESTINATION "${destination}" COMPONENT daemon)
endfunction()

if(DISCOVERY_BUILD_DAEMON)
  install(TARGETS discoveryd RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT daemon)
  add_custom_target(discoveryd_texts ALL)
  discovery_install_text("${CMAKE_INSTALL_MANDIR}/man1" discoveryd.1 manual)
  discovery_install_text(share/bash-completion/completions discoveryd completion bash)
  discovery_install_text(share/fish/vendor_completions.d discoveryd.fish completion fish)
  if(DISCOVERY_PACKAGES) # Debian's zsh looks there for what packages bring
    discovery_install_text(share/zsh/vendor-completions _discoveryd completion zsh)
  else()
    discovery_install_text(share/zsh/site-functions _discoveryd completion zsh)
  endif()
  configure_file("${PROJECT_SOURCE_DIR}/packaging/discoveryd.service.in" "${PROJECT_BINARY_DIR}/discoveryd.service" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/discoveryd.service" DESTINATION lib/systemd/system COMPONENT daemon)
  install(FILES "${PROJECT_SOURCE_DIR}/packaging/prometheus-alerts.yml" DESTINATION "${CMAKE_INSTALL_DATADIR}/discoveryd" COMPONENT daemon)
endif()

# --- what finds the library ---------------------------------------------------------------------------------------------

configure_package_config_file(
  "${PROJECT_SOURCE_DIR}/cmake/discoveryConfig.cmake.in" "${PROJECT_BINARY_DIR}/discoveryConfig.cmake"
  INSTALL_DESTINATION "${package_dir}" NO_SET_AND_CHECK_MACRO)
write_basic_package_version_file("${PROJECT_BINARY_DIR}/discoveryConfigVersion.cmake" COMPATIBILITY AnyNewerVersion)
install(
  FILES "${PROJECT_BINARY_DIR}/discoveryConfig.cmake" "${PROJECT_BINARY_DIR}/discoveryConfigVersion.cmake"
  DESTINATION "${package_dir}"
  COMPONENT dev)
if(NOT DISCOVERY_SHARED)
  # A static library leaves its own dependencies to whoever links it.
  install(
    FILES "${PROJECT_SOURCE_DIR}/cmake/FindLevelDB.cmake" "${PROJECT_SOURCE_DIR}/cmake/FindLibdeflate.cmake"
          "${PROJECT_SOURCE_DIR}/cmake/FindNettle.cmake" "${PROJECT_SOURCE_DIR}/cmake/FindNghttp2.cmake"
          "${PROJECT_SOURCE_DIR}/cmake/FindLibYAML.cmake"
    DESTINATION "${package_dir}"
    COMPONENT dev)
endif()

# pkg-config knows the same dependencies by other names.
if(DISCOVERY_SHARED)
  set(pc_requires "")
  set(pc_libs "")
  set(pc_cflags "")
else()
  set(pc_requires "expat libdeflate libnghttp2 nettle yaml-0.1 zlib")
  list(JOIN DISCOVERY_PINNED_FILES " " pc_libs)
  string(APPEND pc_libs " -lleveldb -ldl -pthread")
  set(pc_cflags "-DDISCOVERY_STATIC")
endif()
file(RELATIVE_PATH pc_includedir "/${CMAKE_INSTALL_LIBDIR}" "/${CMAKE_INSTALL_INCLUDEDIR}")
configure_file("${PROJECT_SOURCE_DIR}/cmake/discovery.pc.in" "${PROJECT_BINARY_DIR}/discovery.pc" @ONLY)
install(
  FILES "${PROJECT_BINARY_DIR}/discovery.pc"
  DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig"
  COMPONENT dev)
