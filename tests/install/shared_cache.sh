#!/usr/bin/env bash
# A precompiled header that ccache took from another checkout must work with the sources of this one, and a header
# that changes during a compilation must not leave a wrong object in the cache.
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

launcher=$(ninja -C "build/$1" -t commands discovery_pch_backend | grep -o 'env CCACHE_.*/ccache' | sed -n 1p)
mkdir "$work/edited" && cd "$work/edited"
cat >g++ <<'END'
#!/bin/sh
/usr/bin/env g++ "$@" || exit
case " $* " in *" -c "*) grep -q after value.h || { sleep 0.1 && echo '#define VALUE "after"' >value.h; } ;; esac
END
chmod +x g++
echo '#define VALUE "before"' >value.h
printf '#include "value.h"\nconst char* value() { return VALUE; }\n' >value.cc
for _ in 1 2; do
  sleep 1.1
  CCACHE_DIR=$PWD/cache $launcher ./g++ -MD -MF value.d -c value.cc -o value.o
done
grep -qa after value.o || { echo "ccache returned the object of an earlier header" && exit 1; }
