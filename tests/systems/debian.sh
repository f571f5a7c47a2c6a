#!/usr/bin/env bash
# Runs scripts/test on a copy of the working tree in a minimal installation of another Debian release. Needs root.
#   tests/systems/debian.sh SUITE      for example trixie (Debian 13)
# The installation and its compiler cache are kept in build/systems/SUITE. DEBIAN_MIRROR overrides debootstrap's mirror.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
if [[ ! ${1:-} =~ ^[a-z]+$ ]] || [ "$(id -u)" -ne 0 ]; then
  sed -n '2,3s/^# //p' tests/systems/debian.sh >&2
  exit 2
fi
system=$PWD/build/systems/$1

if [ ! -d "$system" ]; then
  rm -rf --one-file-system "$system.partial"
  mkdir -p "$system.partial"
  unshare --mount debootstrap --variant=minbase "$1" "$system.partial" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
  mv "$system.partial" "$system"
fi
cp -L /etc/hosts /etc/resolv.conf "$system/etc/"
rm -rf "$system/src"
tools/copy_tree "$system/src"

# The mounts end with the namespace.
# shellcheck disable=SC2016 # expanded by the inner shell
unshare --mount bash -ec '
  mount -t proc proc "$1/proc"
  mount --rbind /dev "$1/dev"
  exec chroot "$1" env -i HOME=/root PATH=/usr/sbin:/usr/bin "http_proxy=${http_proxy:-}" /src/scripts/test
' debian "$system"
