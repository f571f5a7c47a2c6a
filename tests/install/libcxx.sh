#!/usr/bin/env bash
# Builds discovery::client with conda-forge's clang and libc++, and runs a program with it against discoveryd.
#   tests/install/libcxx.sh      the daemon is that of build/quick, or of DISCOVERY_PRESET
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tools=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/libcxx
if [ ! -x "$tools/bin/clang++" ]; then micromamba create -y -p "$tools" -c conda-forge clangxx=22 libcxx-devel=22; fi

# Without its configuration file, this clang uses the system's C library and headers.
flags="--no-default-config --target=$(g++ -print-multiarch) --sysroot=/ -stdlib=libc++"
cmake -G Ninja -S tests/install/client -B build/libcxx --log-level=WARNING -DDISCOVERY_SOURCE="$PWD" \
  -DCMAKE_CXX_COMPILER="$tools/bin/clang++" -DCMAKE_CXX_FLAGS="$flags" \
  -DCMAKE_EXE_LINKER_FLAGS="-L$tools/lib -Wl,-rpath,$tools/lib" -DDISCOVERY_CLIENT_ONLY=ON
cmake --build build/libcxx --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-2}" --target client
needed=$(readelf -d build/libcxx/client)
if [[ $needed != *libc++.so* || $needed == *libstdc++* ]]; then
  echo "libcxx: the program does not use libc++ alone" >&2
  exit 1
fi
tests/install/with_agent.py build/libcxx/client
echo "libcxx: ok with $("$tools/bin/clang++" --version | head -n 1)"
