#!/usr/bin/env bash
# Builds the client library for musl, and runs the tests of lib/foundation/os and of remote mode with it.
# The daemon is that of DISCOVERY_PRESET (default: ci). TLS is not covered: it would need an OpenSSL for musl.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
source tests/platforms/zig.sh musl "$(uname -m)-linux-musl"
source tests/platforms/debian_sources.sh
export DISCOVERY_PRESET=${DISCOVERY_PRESET:-ci}

# Builds zlib and nghttp2 from Debian's sources.
build_dependencies() (
  enter_debian_sources zlib nghttp2
  mv zlib z
  for folder in z nghttp2/lib; do
    for source in "$folder"/*.c; do
      "$work/bin/cc" -w -fPIC -DHAVE_{UNISTD_H,ARPA_INET_H,NETINET_IN_H,TIME_H,CLOCK_GETTIME} -isystem "$work/include" \
        -c "$source" -o "$source.o"
    done
    "$work/bin/ar" rcs "$work/lib/lib${folder%/lib}.a" "$folder"/*.o
  done
)
if [ ! -f "$work/lib/libnghttp2.a" ]; then build_dependencies; fi

# Of the host's OpenSSL only the headers are used.
build_client -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_PREFIX_PATH="$work" -DCMAKE_LIBRARY_PATH="/usr/lib/$(gcc -dumpmachine)"

mkdir -p "$work/tests"
"${cxx[@]}" -c tests/support/main.cc -o "$work/tests/main.o"
link=(-DDISCOVERY_STATIC "$work/tests/main.o" "$work/client/libdiscovery-client.a" "$work"/lib/*.a)
"${cxx[@]}" tests/unit/foundation/os/*.cc "${link[@]}" -o "$work/tests/test_os"
"${cxx[@]}" tests/remote_mode/cases.cc "${link[@]}" -o "$work/tests/remote_mode_client"

"$work/tests/test_os"
scripts/build "$DISCOVERY_PRESET" discoveryd
tests/platforms/with_agent.py "$work/tests/remote_mode_client"
