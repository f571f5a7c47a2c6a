#!/bin/sh
# Appends ".discovery" to each symbol that an archive defines and whose name mentions a third party. A linker keeps one
# copy of each inline function and template, and would otherwise mix the host's version with ours.
#   rename_symbols.sh NM OBJCOPY ARCHIVE
set -eu
nm=$1 objcopy=$2 archive=$3
trap 'rm -f "$archive.symbols" "$archive.renames"' EXIT

# Local symbols count too: some of them name COMDAT groups.
"$nm" --portability --defined-only --no-sort "$archive" >"$archive.symbols"
awk '!/:$/ && $1 ~ /4asio|5boost|rapidjson|4absl|7msgpack|3re2|7leveldb|^asio_|^boost_/ && !seen[$1]++ {
  print $1, $1 ".discovery"
}' "$archive.symbols" >"$archive.renames"

if ! "$objcopy" --redefine-syms="$archive.renames" "$archive"; then
  echo "warning: cannot rename the third-party symbols of $archive (compiled with -flto?)." \
    "Its host must use the same versions of Asio, Boost and RapidJSON." >&2
fi
