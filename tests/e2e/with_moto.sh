#!/usr/bin/env bash
# Usage: with_moto.sh SCRIPT [ARGUMENT...]
# Runs a Python script with moto and boto3, which are installed into the cache directory.
set -euo pipefail

venv=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/moto-5.2.7
if [ ! -e "$venv/complete-s3" ]; then
  python3 -m venv "$venv"
  "$venv/bin/pip" -q install --no-compile 'moto[ec2,ecs,s3]==5.2.7' flask flask-cors
  touch "$venv/complete-s3"
fi
exec "$venv/bin/python" "$@"
