#!/usr/bin/env bash
# Compiles a folder of examples outside the checkout, against the installed library, and runs them.
#   tests/install/examples.sh FOLDER
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp "${1:?usage: tests/install/examples.sh FOLDER}"/*.cc "$work"
cmake --install "$root/build/${DISCOVERY_PRESET:-quick}" --prefix "$work/prefix" >/dev/null
cd "$work"
PKG_CONFIG_PATH=$(dirname "$(find prefix -name discovery.pc)")
export PKG_CONFIG_PATH
read -ra compile_flags < <(pkg-config --cflags discovery cpp-httplib openssl)
read -ra link_flags < <(pkg-config --libs discovery cpp-httplib openssl)
for source in *.cc; do
  CCACHE_BASEDIR=$work ccache g++ -std=c++20 -Wall -Wextra -Werror "${compile_flags[@]}" -c "$source"
  g++ -fuse-ld=mold "${source%.cc}.o" "${link_flags[@]}" -o "${source%.cc}"
done
"$root/tests/e2e/examples.py" "$work"
