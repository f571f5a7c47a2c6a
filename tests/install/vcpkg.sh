#!/usr/bin/env bash
# Installs the overlay port with conda-forge's vcpkg, and runs programs that use it. Compiles the libraries at -Og.
#   tests/install/vcpkg.sh [core | full]      default: full
# The dependencies are resolved against the ports that come with that vcpkg. For the build, stand-ins with the system's
# packages replace them, so that vcpkg downloads nothing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
feature=${1:-full}
tools=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/vcpkg
if [ ! -x "$tools/bin/vcpkg" ]; then micromamba create -y -p "$tools" -c conda-forge vcpkg=2023.04.15; fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export VCPKG_ROOT=$tools/share/vcpkg VCPKG_DISABLE_METRICS=1 VCPKG_FORCE_SYSTEM_BINARIES=1
export VCPKG_MAX_CONCURRENCY=${CMAKE_BUILD_PARALLEL_LEVEL:-2}

port=packaging/vcpkg/discovery
grep -q "\"version\": \"$(sed -n 's/^  VERSION //p' CMakeLists.txt)\"" $port/vcpkg.json ||
  { echo "vcpkg: the port's version is not the project's" >&2; exit 1; }

mkdir "$work"/{triplets,downloads}
cat "$VCPKG_ROOT/triplets/x64-linux.cmake" - >"$work/triplets/x64-linux.cmake" <<'TRIPLET'
set(VCPKG_BUILD_TYPE release)
set(VCPKG_CMAKE_CONFIGURE_OPTIONS "-DCMAKE_CXX_FLAGS_RELEASE=-Og -DNDEBUG")
TRIPLET
install_port() {
  "$tools/bin/vcpkg" install "discovery[core,$feature]" --triplet=x64-linux --overlay-ports=packaging/vcpkg \
    --overlay-triplets="$work/triplets" --binarysource=clear --x-asset-sources='clear;x-block-origin' --no-downloads \
    --downloads-root="$work/downloads" --x-buildtrees-root="$work/buildtrees" --x-packages-root="$work/packages" \
    --x-install-root="$work/installed" "$@"
}
install_port --dry-run

for name in asio boost-asio boost-beast msgpack openssl rapidjson zlib abseil expat leveldb libdeflate libyaml nettle nghttp2 re2; do
  mkdir -p "$work/ports/$name"
  echo "{\"name\": \"$name\", \"version\": \"0\"}" >"$work/ports/$name/vcpkg.json"
  cp tests/install/stand_ins/portfile.cmake "$work/ports/$name"
done
install_port --overlay-ports="$work/ports" || { tail -n 40 "$work"/buildtrees/discovery/*.log; exit 1; }

run_program() { # SOURCE_DIR TARGET
  cmake -G Ninja -S "$1" -B "$work/$2" --log-level=WARNING --toolchain "$VCPKG_ROOT/scripts/buildsystems/vcpkg.cmake" \
    -DVCPKG_INSTALLED_DIR="$work/installed" -DCMAKE_BUILD_TYPE=Release
  cmake --build "$work/$2" --target "$2"
  "$work/$2/$2"
}
run_program tests/install/client client
if [ "$feature" = full ]; then run_program tests/install consumer; fi
echo "vcpkg: ok"
