#!/usr/bin/env bash
# A precompiled header that ccache took from another checkout must work with the sources of this one.
#   tests/install/shared_cache.sh PRESET...
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

tools/copy_tree "$work"
echo "extern int cache_miss_$(date +%s%N);" >>"$work/tests/fuzz/url_fuzz.cc"
for preset in "$@"; do
  scripts/build "$preset" discovery_pch_backend
  "$work/scripts/build" "$preset" harness_url
done
