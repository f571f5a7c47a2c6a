# Read by cpack. DiscoveryPackages.cmake names these packages with higher minimum versions, so dpkg-shlibdeps must not
# add them again.
set(SHLIBDEPS_EXECUTABLE /usr/bin/dpkg-shlibdeps -xlibnettle8 -xlibnghttp2-14)
