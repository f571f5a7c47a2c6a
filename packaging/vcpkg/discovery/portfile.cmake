# An overlay port: it builds the checkout that it is part of.
get_filename_component(SOURCE_PATH "${CURRENT_PORT_DIR}/../../.." ABSOLUTE)

vcpkg_check_features(OUT_FEATURE_OPTIONS FEATURE_OPTIONS INVERTED_FEATURES full DISCOVERY_CLIENT_ONLY)
set(backends ${FEATURES})
list(FILTER backends INCLUDE REGEX "^(etcd|kubernetes)$")
string(COMPARE EQUAL "${VCPKG_LIBRARY_LINKAGE}" dynamic shared)

vcpkg_cmake_configure(
  SOURCE_PATH "${SOURCE_PATH}"
  OPTIONS ${FEATURE_OPTIONS}
          "-DDISCOVERY_CLIENT_BACKENDS=${backends}"
          -DDISCOVERY_SHARED=${shared}
          -DDISCOVERY_MANAGED_DEPENDENCIES=ON
          -DDISCOVERY_LINK_OPENSSL=ON
          -DDISCOVERY_BUILD_BENCH=OFF
          -DDISCOVERY_BUILD_DAEMON=OFF
          -DDISCOVERY_BUILD_EXAMPLES=OFF
          -DDISCOVERY_BUILD_TESTS=OFF)
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/discovery)
vcpkg_fixup_pkgconfig()

file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share")
file(INSTALL "${CURRENT_PORT_DIR}/usage" DESTINATION "${CURRENT_PACKAGES_DIR}/share/${PORT}")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE")
