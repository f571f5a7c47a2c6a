#!/bin/sh
# DiscoveryPackages.cmake names these packages with higher minimum versions, so dpkg-shlibdeps must not add them again.
exec dpkg-shlibdeps -xlibnettle8 -xlibnghttp2-14 "$@"
