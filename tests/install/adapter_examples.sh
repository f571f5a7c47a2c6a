#!/usr/bin/env bash
# Builds and runs examples/adapters. The TLS examples must also refuse a wrong name. Needs the target discovery-client.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
build=$PWD/build/${DISCOVERY_PRESET:-release}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# compile EXAMPLE PACKAGE
compile() {
  local flags libraries
  read -ra flags < <(pkg-config --cflags "$2")
  read -ra libraries < <(pkg-config --libs "$2" openssl zlib libnghttp2)
  ccache g++ -std=c++20 -Wall -Wextra -Werror -Wno-cpp -Iinclude "${flags[@]}" -c "examples/adapters/$1.cc" -o "$work/$1.o"
  g++ -fuse-ld=mold "$work/$1.o" -L"$build" -Wl,-rpath,"$build" -ldiscovery-client "${libraries[@]}" -o "$work/$1"
}

# expect STATUS PATTERN EXAMPLE [ARGUMENT...]
expect() {
  local output status=0
  output=$(timeout 60 "$work/$3" "${@:4}") || status=$?
  echo "$3: $output"
  [[ $status == "$1" && $output =~ $2 ]] || { echo "expected status $1 and '$2', got status $status" >&2; exit 1; }
}

compile tracing cpp-httplib
compile https cpp-httplib
compile grpc_tls grpc++
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=web.test \
  -addext subjectAltName=DNS:web.test -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null

expect 0 'attempt 1 at web-1, status 503.*attempt 2 at web-1, status 200' tracing
for example in https grpc_tls; do
  expect 0 '^web-1: ' "$example" "$work/cert.pem" "$work/key.pem" web.test
  expect 1 '^unavailable: ' "$example" "$work/cert.pem" "$work/key.pem" other.test
done
