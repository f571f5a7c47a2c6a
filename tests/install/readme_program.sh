#!/usr/bin/env bash
# Writes DIR/watch.cc, the first C++ program of the README, and DIR/repository, the working tree as one commit on main.
#   tests/install/readme_program.sh DIR
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
"$root/tools/copy_tree" "${1:?usage: tests/install/readme_program.sh DIR}/repository"
git -C "$1/repository" init -q -b main
git -C "$1/repository" add -A
git -C "$1/repository" -c user.name=test -c user.email=test@localhost commit -qm snapshot
awk '/^```$/ && inside { exit } inside { print } /^```cpp$/ { inside = 1 }' "$root/README.md" >"$1/watch.cc"
