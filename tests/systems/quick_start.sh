#!/usr/bin/env bash
# Follows the README: scripts/run serves the web interface, the example works, and scripts/test passes.
# tests/systems/debian.sh runs this on fresh systems, which have no curl.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
address=127.0.0.85 # not that of a developer's own agent

get() { { printf 'GET %s HTTP/1.0\r\nHost: %s\r\n\r\n' "$1" $address >&3 && cat <&3; } 3<>/dev/tcp/$address/8500; }

scripts/run -bind $address -client $address &
agent=$!
trap 'kill $agent 2>/dev/null' EXIT
until page=$(get /ui/ 2>/dev/null); do
  if ! kill -0 $agent 2>/dev/null || ((SECONDS > 2 * 3600)); then
    echo "quick start: scripts/run started no agent" >&2
    exit 1
  fi
  sleep 1
done
if [[ $page != *app.js* ]]; then
  echo "quick start: the agent has no web interface: $page" >&2
  exit 1
fi
trap - EXIT
kill $agent
wait $agent || true # like Consul, it exits with 1 unless it has left the cluster

(
  source scripts/environment.sh
  cmake --install build/quick --prefix "$PWD/build/prefix"
  tests/install/readme.sh "$PWD/build/prefix"
)
scripts/test
