# shellcheck shell=bash
# Runs and reports the stages of .ci/run and .ci/long. Source it from the root of the repository.

export CI=true
exec </dev/null
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

# stage NAME COMMAND...: runs the command, prefixes its output with NAME and records the result. Stages may run in parallel.
stage() {
  local name=$1 start=$SECONDS status
  shift
  echo "=== $name"
  echo "$name" >>"$logs/started"
  "$@" 2>&1 | tee "$logs/$name.log" | sed -u "s/^/$name | /"
  status=${PIPESTATUS[0]}
  echo "$status $((SECONDS - start))" >"$logs/$name.result"
  return "$status"
}

# isolated COMMAND...: runs it in a new network namespace with only loopback, so that parallel stages cannot collide on a port.
isolated() { unshare --net bash -c 'ip link set lo up && exec "$@"' isolated "$@"; }

# Prints the end of each failed stage's log, the durations, and "N passed, M failed". A stage that ends with such a line
# adds its own counts; any other stage counts as one test.
report() {
  local name status seconds good bad verdict passed=0 failed=0 rows=()
  while read -r name; do
    status=1 seconds=0 # a stage that was killed has no result
    read -r status seconds <"$logs/$name.result"
    good=$((status == 0)) bad=0 verdict=ok
    if [[ $(tail -n 1 "$logs/$name.log") =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
      good=${BASH_REMATCH[1]} bad=${BASH_REMATCH[2]}
    fi
    if ((status != 0 || bad > 0 || good == 0)); then
      bad=$((bad > 0 ? bad : 1)) verdict=FAILED
      printf '\n=== %s FAILED\n' "$name"
      tail -n 60 "$logs/$name.log"
    fi
    passed=$((passed + good)) failed=$((failed + bad))
    rows+=("$(printf '%5d s  %-18s %s' "$seconds" "$name" "$verdict")")
  done <"$logs/started"
  printf '%s\n' "" "=== stages" "${rows[@]}" "$SECONDS s in all" "" "$passed passed, $failed failed"
  ((failed == 0 && passed > 0))
}

# required NAME COMMAND...: a stage without which the later ones cannot run.
required() {
  stage "$@" && return
  wait
  report
  exit 1
}
