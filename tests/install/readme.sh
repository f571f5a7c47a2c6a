#!/usr/bin/env bash
# Builds the README's program against an installation, runs it, and compares its output with the README's.
#   tests/install/readme.sh PREFIX
set -euo pipefail
readme=$(dirname "${BASH_SOURCE[0]}")/../../README.md
pc_file=$(find "${1:?usage: tests/install/readme.sh PREFIX}" -name discovery.pc)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

first_block() { awk -v start="\`\`\`$1" '/^```$/ && inside { exit } inside { print } $0 == start { inside = 1 }' "$readme"; }

first_block cpp >"$work/hello.cc"
read -ra flags < <(PKG_CONFIG_PATH=$(dirname "$pc_file") pkg-config --cflags --libs discovery)
g++ -std=c++20 "$work/hello.cc" -o "$work/hello" "${flags[@]}"
timeout 60 "$work/hello" | diff <(first_block text) -
echo "install: the README's program: ok"
