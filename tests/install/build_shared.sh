#!/usr/bin/env bash
# Builds preset "package" in BUILD_DIR-package with the compiler flags of BUILD_DIR, so that ccache has every object.
#   tests/install/build_shared.sh BUILD_DIR
set -euo pipefail
build=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
mapfile -t options < <(sed -nE 's/^(CMAKE_CXX_FLAGS_RELEASE|DISCOVERY_WERROR):/-D&/p' "$build/CMakeCache.txt")
cmake --preset package -B "$build-package" --log-level=WARNING "${options[@]}"
cmake --build "$build-package"
