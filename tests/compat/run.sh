#!/usr/bin/env bash
# Checks this build against each release that has a folder here: its data directories open with the same answers, and its
# examples compile and run unchanged. Needs root. tests/README.md says how to add a release.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for data in tests/compat/*/data.tar.gz; do
  release=$(dirname "$data")
  tests/compat/stored.py check "build/${DISCOVERY_PRESET:-quick}/discoveryd" "$data"
  rm -rf "$work/examples"
  tar -C "$work" -xzf "$release/examples.tar.gz"
  tests/install/examples.sh "$work/examples"
  echo "compatible with $(basename "$release")"
done
