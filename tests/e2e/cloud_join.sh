#!/usr/bin/env bash
# Runs cloud_join.py with moto, which is installed into the cache directory. Needs root.
set -euo pipefail

venv=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/moto-5.2.7
if [ ! -e "$venv/complete" ]; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" -q install --no-compile 'moto[ec2,ecs]==5.2.7' flask flask-cors
  touch "$venv/complete"
fi
exec "$venv/bin/python" "$(dirname "${BASH_SOURCE[0]}")/cloud_join.py"
