#!/usr/bin/env bash
# Builds the client library and the DLL with MinGW, and tests them under Wine against the discoveryd of DISCOVERY_PRESET
# (default: ci). Needs root for a network namespace, micromamba, the packages of scripts/setup, and those named below.
#   tests/platforms/windows.sh [--build-only]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
source tests/platforms/debian_sources.sh
export DISCOVERY_PRESET=${DISCOVERY_PRESET:-ci}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/windows
work=$PWD/build/windows
target=x86_64-w64-mingw32
llvm=/usr/lib/llvm-22/bin # GNU's tools need minutes to read the many sections of unoptimised objects

if ! hash $target-g++-posix dpkg-source wine ld.lld-22 llvm-ar-22 || [ ! -f /usr/$target/lib/libz.a ]; then
  echo "windows: install dpkg-dev g++-mingw-w64-x86-64-posix libz-mingw-w64-dev lld-22 llvm-22 wine wine64" >&2
  exit 1
fi

# The dependencies' headers, without those of the host's C library.
mkdir -p "$cache"/{include,lib}
ln -sf /usr/include/{asio,asio.hpp,boost,catch2,httplib.h,msgpack,msgpack.hpp,nghttp2,rapidjson} "$cache/include"

openssl=$cache/openssl/Library
if [ ! -f "$openssl/lib/libssl.lib" ]; then
  CONDA_OVERRIDE_WIN=10 micromamba create --yes --prefix "$cache/openssl" --platform win-64 --channel conda-forge openssl=3
fi

build_nghttp2() (
  enter_debian_sources nghttp2
  $target-gcc-posix -w -DNGHTTP2_STATICLIB -DHAVE_{TIME_H,CLOCK_GETTIME} -isystem "$cache/include" -c nghttp2/lib/*.c
  $target-ar rcs "$cache/lib/libnghttp2.a" ./*.o
)
if [ ! -f "$cache/lib/libnghttp2.a" ]; then build_nghttp2; fi

printf '*linker:\n%s\n\n' $llvm/ld.lld >"$cache/lld.specs" # Debian's MinGW ignores -fuse-ld
cmake -G Ninja -S tests/platforms/windows -B "$work" --log-level=WARNING --toolchain "$PWD/cmake/toolchain-mingw.cmake" \
  -DCMAKE_AR=$llvm/llvm-ar -DCMAKE_RANLIB=$llvm/llvm-ranlib \
  -DCMAKE_{EXE,SHARED}_LINKER_FLAGS="-specs=$cache/lld.specs -fno-use-linker-plugin" \
  -DCMAKE_FIND_ROOT_PATH="$cache;$openssl" -DZLIB_LIBRARY=/usr/$target/lib/libz.a -DCMAKE_CXX_FLAGS=-O0 -DDISCOVERY_WERROR=ON
cmake --build "$work" --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}"
cp -u "$openssl"/bin/lib{crypto,ssl}-3-x64.dll "$work/bin"
if [ "${1-}" = --build-only ]; then exit; fi

scripts/build "$DISCOVERY_PRESET" -DDISCOVERY_BUILD_TESTS=ON discoveryd backend_leader_election
tests/platforms/windows.py
