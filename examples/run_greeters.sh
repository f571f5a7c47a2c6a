#!/usr/bin/env bash
# Starts a development agent and three copies of greeter.cc on loopback. Ctrl-C drains and stops them.
#   examples/run_greeters.sh [AGENT FLAG...]
# DISCOVERYD and GREETER name the programs (default: those of the release build), and HTTP_PORT the agent's port.
set -euo pipefail
build=$(dirname "${BASH_SOURCE[0]}")/../build/release
discoveryd=${DISCOVERYD:-$build/discoveryd} greeter=${GREETER:-$build/examples/greeter} port=${HTTP_PORT:-8500}
for program in "$discoveryd" "$greeter"; do
  command -v "$program" >/dev/null || { echo "$program is missing; run scripts/build release" >&2 && exit 2; }
done

# In a session of its own, so that Ctrl-C does not stop it before the services have drained.
setsid "$discoveryd" agent -dev -log-level=error "-http-port=$port" "$@" >/dev/null &
agent=$! copies=() stopping=false
trap 'stopping=true' HUP INT TERM

for name in greeter-1 greeter-2 greeter-3; do
  "$greeter" "$name" "127.0.0.1:$port" &
  copies+=($!)
  echo "$name has the process ID $!"
done
echo "Try: $discoveryd kv put -http-addr=127.0.0.1:$port greeter/config/greeting Hi"
echo "or kill the leader, with or without -9."
# Polls, because bash can lose a child's exit when a signal interrupts `wait`. The next `wait` for that child then hangs.
while ! $stopping && kill -0 "$agent" 2>/dev/null; do sleep 0.2 || true; done

trap '' HUP INT TERM
if ! kill -0 "$agent" 2>/dev/null; then # it has failed, so the copies cannot drain
  kill -KILL "${copies[@]}" 2>/dev/null || true
  wait "$agent"
  exit
fi
kill "${copies[@]}" 2>/dev/null || true
wait "${copies[@]}" || true
kill "$agent" 2>/dev/null || true
wait "$agent" || true
