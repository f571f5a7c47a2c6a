#!/usr/bin/env bash
# Cross-compiles all of lib/ and daemon/ for macOS on arm64, and links the client library and a program. Runs nothing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
source tests/platforms/zig.sh macos aarch64-macos.14.0

libraries=$cache/macos-arm64
if [ ! -e "$libraries/lib/libnghttp2.dylib" ]; then
  CONDA_OVERRIDE_OSX=14.0 micromamba create --yes --prefix "$libraries" --platform osx-arm64 \
    --channel conda-forge openssl=3 zlib libnghttp2
fi

# A shared library, because its link fails on any undefined symbol.
build_client -DCMAKE_SYSTEM_NAME=Darwin -DCMAKE_SYSTEM_PROCESSOR=arm64 -DDISCOVERY_SHARED=ON \
  -DCMAKE_PREFIX_PATH="$libraries;$work" -DOPENSSL_ROOT_DIR="$libraries"
"${cxx[@]}" tests/e2e/library_client.cc "$work/client/libdiscovery-client.dylib" -o "$work/library_client"

# The other dependencies are not packaged for macOS, so the remaining sources are only compiled, a folder at a time.
rm -rf "$work/units"
mkdir "$work/units"
find lib daemon -name '*.cc' | grep -vE '^(lib/foundation/(os|env/windows)|lib/net/ssl_loaded|daemon/portable)/' | LC_ALL=C sort |
  grep -vxFf <(ninja -C "$work/client" -t deps | sed "s|^ *$PWD/||" | grep '[.]cc$') |
  while read -r source; do
    folder=${source%/*}
    echo "#include \"$source\"" >>"$work/units/${folder//\//_}.cc"
  done
printf '%s\0' "$work"/units/*.cc | xargs -0 -P "$jobs" -I{} "${cxx[@]}" -DASIO_STANDALONE -DASIO_NO_DEPRECATED -c {} -o {}.o
echo "macos: all sources compile, and the client links"
