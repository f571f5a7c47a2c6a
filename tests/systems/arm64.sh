#!/usr/bin/env bash
# Cross-builds for arm64 in build/arm64 and runs the unit tests under qemu-user. Needs Debian 12 and `scripts/setup --long`.
#   tests/systems/arm64.sh [MODULE...]      default: all
#   tests/systems/arm64.sh --configure      only prepares the build directory
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
sysroot=$(scripts/sysroot)

cmake --preset arm64 --log-level=WARNING -DARM64_SYSROOT="$sysroot" >/dev/null
if [ "${1:-}" = --configure ]; then exit; fi
scripts/build arm64 "${@/#/test_}"
pattern=.
if [ $# -gt 0 ]; then pattern="^test_($(IFS='|' && echo "$*"))\$"; fi
ctest --preset arm64 -R "$pattern"
