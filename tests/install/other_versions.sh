#!/usr/bin/env bash
# Builds and runs hosts that have newer versions of Asio, Boost, RapidJSON, Abseil and RE2, taken from conda-forge.
#   tests/install/other_versions.sh [static | shared | fetched]...      default: all
# static and shared install from build/quick, or the build of DISCOVERY_PRESET. fetched compiles the library at -Og with
# the host's dependencies, and links it in both forms.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
build=$PWD/build/${DISCOVERY_PRESET:-quick}
libraries=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/host-libraries
if [ ! -f "$libraries/include/asio.hpp" ]; then
  micromamba create -y -p "$libraries" -c conda-forge asio=1.36 libboost-headers=1.91 rapidjson libabseil=20260526 re2
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CCACHE_BASEDIR=$work CMAKE_BUILD_PARALLEL_LEVEL=${CMAKE_BUILD_PARALLEL_LEVEL:-2}

run_hosts() { # NAME CMAKE_ARGUMENT...
  cmake -G Ninja -S tests/install/other_versions -B "$work/$1" --log-level=WARNING \
    -DCMAKE_CXX_COMPILER_LAUNCHER=ccache -DHOST_LIBRARIES="$libraries" "${@:2}"
  cmake --build "$work/$1"
  ctest --test-dir "$work/$1" --output-on-failure --no-tests=error --timeout 120
}

run_installed() { # NAME BUILD_DIR
  for component in runtime dev; do cmake --install "$2" --prefix "$work/$1-prefix" --component $component >/dev/null; done
  run_hosts "$1" -DCMAKE_PREFIX_PATH="$work/$1-prefix"
}

if [ $# -eq 0 ]; then set -- static shared fetched; fi
for form; do
  case $form in
    static) run_installed static "$build" ;;
    shared)
      tests/install/build_shared.sh "$build"
      run_installed shared "$build-package"
      ;;
    fetched)
      for shared in OFF ON; do run_hosts fetched -DDISCOVERY_SOURCE="$PWD" -DCMAKE_CXX_FLAGS=-Og -DDISCOVERY_SHARED=$shared; done
      ;;
    *) echo "usage: $0 [static | shared | fetched]..." >&2; exit 2 ;;
  esac
done
