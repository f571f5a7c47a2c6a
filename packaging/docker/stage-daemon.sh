#!/usr/bin/env bash
# Writes the stripped daemon to DIRECTORY/discoveryd, and the Debian packages of its libraries to DIRECTORY/packages.
set -euo pipefail
if [ $# -ne 2 ]; then
  echo "usage: stage-daemon.sh DAEMON DIRECTORY" >&2
  exit 2
fi

install -D --strip "$1" "$2/discoveryd"
architecture=$(g++ -print-multiarch)
{
  objdump -p "$1" | awk '$1 == "NEEDED" { print $2 }'
  # Libraries that are loaded on demand, such as OpenSSL.
  readelf -p .note.dlopen "$1" | grep -oE 'lib[[:alnum:]_.+-]+\.so[.0-9]*'
} | xargs -I{} dpkg-query --search "*/$architecture/{}" | cut -d: -f1 | sort -u >"$2/packages"
