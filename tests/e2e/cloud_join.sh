#!/usr/bin/env bash
# Runs cloud_join.py with moto. Needs root.
set -euo pipefail

here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/with_moto.sh" "$here/cloud_join.py"
