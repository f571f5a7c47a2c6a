#!/usr/bin/env bash
# Builds and runs the examples of the C API against the installed libraries, and checks the exported functions and the
# error that C++17 gets from the C++20 headers.
#   tests/install/c_api.sh STATIC_PREFIX SHARED_PREFIX DISCOVERYD
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
usage="usage: tests/install/c_api.sh STATIC_PREFIX SHARED_PREFIX DISCOVERYD"
static=$(realpath "${1:?$usage}")
shared=$(realpath "${2:?$usage}")
discoveryd=$(realpath "${3:?$usage}")
examples=$root/examples/c_api
warnings=(-Wall -Wextra -Wpedantic -Werror)
work=$(mktemp -d)
daemon=
trap '[ -z "$daemon" ] || { kill "$daemon" && wait "$daemon"; } || true; rm -rf "$work"' EXIT
cd "$work"

fail() {
  echo "c_api: $*" >&2
  exit 1
}

# libdir PREFIX
libdir() {
  dirname "$(dirname "$(find "$1" -name discovery-client.pc)")"
}

# expect TEXT COMMAND...: the command succeeds and prints the text.
expect() {
  local text=$1 output
  shift
  output=$(timeout 60 "$@") || fail "$* failed; the daemon's log: $(tail -n 20 daemon.log)"
  [[ $output == *"$text"* ]] || fail "$* printed \"$output\" instead of \"$text\""
}

# run_examples FOLDER
run_examples() {
  expect "picked web at 127.0.0.1:8080" "$1/service"
  expect "the leader is 127.0.0.1:9000" "$1/election"
  echo "c_api: the C11 and C++17 examples run ($1)"
}

# --- the daemon ----------------------------------------------------------------------------------------------------------

read -ra port_flags < <(PYTHONPATH=$root/tests python3 -B -c \
  'from harness.agent import choose_ports, port_flags; print(*port_flags(choose_ports()))')
unset "${!CONSUL_@}"
for flag in "${port_flags[@]}"; do
  if [[ $flag == -http-port=* ]]; then export CONSUL_HTTP_ADDR=127.0.0.1:${flag#*=}; fi
done
: "${CONSUL_HTTP_ADDR:?no HTTP port was chosen}"
"$discoveryd" agent -dev -bind=127.0.0.1 "${port_flags[@]}" >daemon.log 2>&1 &
daemon=$! # the examples wait until it is ready

# --- pkg-config ----------------------------------------------------------------------------------------------------------

for form in static shared; do
  lib=$(libdir "${!form}")
  for package in discovery-client discovery; do
    read -ra compile_flags < <(PKG_CONFIG_PATH=$lib/pkgconfig pkg-config --cflags "$package")
    read -ra link_flags < <(PKG_CONFIG_PATH=$lib/pkgconfig pkg-config --libs "$package")
    link_flags+=(-fuse-ld=mold "-Wl,-rpath,$lib")
    folder=$form-$package
    mkdir "$folder"
    gcc -std=c11 "${warnings[@]}" "${compile_flags[@]}" "$examples/service.c" "${link_flags[@]}" -o "$folder/service"
    g++ -std=c++17 "${warnings[@]}" "${compile_flags[@]}" "$examples/election.cc" "${link_flags[@]}" -o "$folder/election"
    run_examples "$folder"
  done
done

# --- CMake ---------------------------------------------------------------------------------------------------------------

cmake -S "$examples" -B cmake -DCMAKE_PREFIX_PATH="$static" -DCMAKE_EXPORT_COMPILE_COMMANDS=ON \
  -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=mold >/dev/null
if grep -E 'std=(c|gnu)\+\+2' cmake/compile_commands.json; then fail "discovery::client raised the standard of a C++17 target"; fi
cmake --build cmake >/dev/null
run_examples cmake

mkdir only-c
cat >only-c/CMakeLists.txt <<CMAKE
cmake_minimum_required(VERSION 4.4)
project(only_c C)
find_package(discovery REQUIRED COMPONENTS client)
add_executable(service "$examples/service.c")
target_link_libraries(service PRIVATE discovery::client)
CMAKE
cmake -S only-c -B only-c/build -DCMAKE_PREFIX_PATH="$static" -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=mold >/dev/null
cmake --build only-c/build >/dev/null || fail "a project without C++ does not link"

# --- the shared libraries ------------------------------------------------------------------------------------------------

lib=$(libdir "$shared")
expect $'changed from blue to red\nan outdated write was refused' python3 "$examples/configuration.py" "$lib/libdiscovery-client.so"
echo "c_api: the Python example runs"

sed -n 's/^ *PIN(\(discovery_[a-z_]*\),.*/\1/p' "$root/tests/unit/sdk/c_api/abi_test.cc" | sort >pinned
for library in libdiscovery-client.so libdiscovery.so; do
  nm -D --defined-only "$lib/$library" | awk '$2 == "T" && $3 ~ /^discovery_/ { print $3 }' | sort |
    diff pinned - || fail "$library does not export the functions of tests/unit/sdk/c_api/abi_test.cc"
done
echo "c_api: both shared libraries export $(wc -l <pinned) C functions"

# --- the manual, and the C++20 headers -----------------------------------------------------------------------------------

# shellcheck disable=SC2016 # Markdown's backticks
sed -n '/^```c$/,/^```$/{/^```/!p}' "$root/docs/developers/c-api.md" >manual.c
gcc -std=c11 "${warnings[@]}" -I"$static/include" -fsyntax-only manual.c

wrong=()
while read -r header; do
  errors=$(LC_ALL=C g++ -std=c++17 -fsyntax-only -I"$static/include" -x c++ - <<<"#include <$header>" 2>&1 | grep 'error:' || true)
  [[ $errors == *discovery/c.h* && $errors != *$'\n'* ]] || wrong+=("$header")
done < <(find "$static/include" -path '*/discovery/*.h' ! -name c.h -printf '%P\n')
[ ${#wrong[@]} -eq 0 ] || fail "from C++17, these do not give exactly one error that names discovery/c.h: ${wrong[*]}"
echo "c_api: from C++17, each C++20 header gives one error that names discovery/c.h"
