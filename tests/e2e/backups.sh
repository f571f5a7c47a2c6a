#!/usr/bin/env bash
# Usage: backups.sh [CASE...]
# Runs backups.py with moto. Needs root.
set -euo pipefail

here=$(dirname "${BASH_SOURCE[0]}")
exec "$here/with_moto.sh" "$here/backups.py" "$@"
