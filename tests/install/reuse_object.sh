#!/usr/bin/env bash
# A compiler launcher for run.sh: what the library is made of is taken from a build that has compiled it, as long as that
# was done for the same language and with the same definitions; everything else is compiled.
#   REUSE_FROM   the build directory
set -euo pipefail

output='' source='' depfile='' previous=''
for word in "$@"; do
  case $previous in
    -o) output=$word ;;
    -c) source=$word ;;
    -MF) depfile=$word ;;
  esac
  previous=$word
done

name=lib/CMakeFiles/${output#*CMakeFiles/}
object=$REUSE_FROM/$name
case $source in
  */lib_balance_* | */lib_base_*) exec ccache "$@" ;; # these show that it compiles
esac
if [ ! -f "$object" ]; then exec ccache "$@"; fi

essential() { printf '%s\n' "$@" | grep -E '^(-D|-std=|-fvisibility|-fPIC)' | tr -d '\\"' | sort -u | tr '\n' ' '; }
# shellcheck disable=SC2046 # the recorded command is words
there=$(essential $(ninja -C "$REUSE_FROM" -t commands -s "$name"))
here=$(essential "$@")
if [ "$here" != "$there" ]; then
  printf '%s would be compiled otherwise:\n  here:  %s\n  there: %s\n' "$source" "$here" "$there" >&2
  exit 1
fi
cp "$object" "$output"
if [ -n "$depfile" ]; then printf '%s: %s\n' "$output" "$source" >"$depfile"; fi
