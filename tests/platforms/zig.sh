# shellcheck shell=bash
# Cross-compiling with Zig, for musl.sh and macos.sh. Source it in the root of the repository:
#   source tests/platforms/zig.sh NAME ZIG_TARGET
# Needs Debian's packages of scripts/setup for their headers, and micromamba.

cache=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery
work=$PWD/build/$1
jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}
zig_version=0.15.2
zig=$cache/zig-$zig_version/bin/zig
export ZIG_GLOBAL_CACHE_DIR=$cache/zig-cache # keeps the C++ runtime, which takes minutes to build
export ZIG_LOCAL_CACHE_DIR=$work/zig-cache

if [ ! -x "$zig" ]; then
  micromamba create --yes --prefix "$cache/zig-$zig_version" --channel conda-forge "zig=$zig_version"
fi

mkdir -p "$work"/{bin,include/openssl,lib}
for tool in cc c++; do
  printf '#!/bin/sh\nexec "%s" %s -target %s -fno-sanitize=undefined -g0 "$@"\n' "$zig" $tool "$2" >"$work/bin/$tool"
done
for tool in ar ranlib; do
  printf '#!/bin/sh\nexec "%s" %s "$@"\n' "$zig" $tool >"$work/bin/$tool"
done
chmod +x "$work"/bin/*

# The dependencies' headers, without those of the host's C library.
ln -sf /usr/include/{absl,asio,asio.hpp,boost,catch2,expat.h,expat_external.h,google,leveldb,libdeflate.h} \
  /usr/include/{msgpack,msgpack.hpp,nettle,nghttp2,re2,yaml.h,zconf.h,zlib.h} "$work/include"
ln -sf /usr/include/{,"$(gcc -print-multiarch)"/}openssl/* "$work/include/openssl"
# RapidJSON 1.1.0 has an unused operator that this Clang rejects.
cp -pr /usr/include/rapidjson "$work/include"
sed -i 's/{ s = rhs.s; length = rhs.length; }/= delete;/' "$work/include/rapidjson/document.h"

# shellcheck disable=SC2034 # for the scripts that source this one
cxx=("$work/bin/c++" -std=c++23 -O0 -I. -Iinclude -isystem "$work/include")

# build_client CMAKE_OPTION...: builds discovery::client in $work/client.
build_client() {
  cmake -G Ninja -S . -B "$work/client" --log-level=WARNING -DDISCOVERY_CLIENT_ONLY=ON -DDISCOVERY_CLIENT_BACKENDS=etcd \
    -DDISCOVERY_PCH=OFF -DDISCOVERY_CCACHE=OFF -DDISCOVERY_INSTALL=OFF -DCMAKE_CXX_FLAGS=-O0 \
    -DCMAKE_CXX_COMPILER="$work/bin/c++" -DCMAKE_AR="$work/bin/ar" -DCMAKE_RANLIB="$work/bin/ranlib" "$@"
  cmake --build "$work/client" --parallel "$jobs"
}
