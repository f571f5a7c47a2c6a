#!/usr/bin/env bash
# Writes DIR/repository, the working tree as one commit on main.
#   tests/install/snapshot_repository.sh DIR
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
"$root/tools/copy_tree" "${1:?usage: tests/install/snapshot_repository.sh DIR}/repository"
git -C "$1/repository" init -q -b main
git -C "$1/repository" add -A
git -C "$1/repository" -c user.name=test -c user.email=test@localhost commit -qm snapshot
