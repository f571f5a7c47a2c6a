#!/usr/bin/env bash
# Runs the README's commands, or COMMAND, on a copy of the working tree in a fresh, minimal Debian. Needs root and micromamba.
#   tests/systems/debian.sh SUITE [COMMAND...]            as root, after scripts/toolchain; SUITE is bookworm or trixie
#   tests/systems/debian.sh --conda SUITE [COMMAND...]    as a user who has micromamba, no compiler and no sudo
# The base system and a compiler cache are kept in build/systems. DEBIAN_MIRROR overrides debootstrap's mirror.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
user=root
if [ "${1:-}" = --conda ]; then user=nobody && shift; fi
if [[ ! ${1:-} =~ ^[a-z]+$ ]] || [ "$(id -u)" -ne 0 ]; then
  sed -n '2,4s/^# //p' tests/systems/debian.sh >&2
  exit 2
fi
hash micromamba
base=$PWD/build/systems/$1-base system=$PWD/build/systems/$1-$user
command=("${@:2}")
if [ $# -eq 1 ]; then command=(tests/systems/quick_start.sh); fi
if [ $user = root ]; then command=(sh -c 'scripts/toolchain && exec "$@"' toolchain "${command[@]}"); fi

if [ ! -d "$base" ]; then
  rm -rf --one-file-system "$base.partial"
  mkdir -p "$base.partial"
  unshare --mount debootstrap --variant=minbase "$1" "$base.partial" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
  mv "$base.partial" "$base"
fi
rm -rf --one-file-system "$system"
cp -a "$base" "$system"
cp -L /etc/hosts /etc/resolv.conf "$system/etc/"
tools/copy_tree "$system/src"
mkdir -p "$system"{/home/user,/ccache,.ccache}
chown -R $user "$system"{/src,/home/user,.ccache}

variables=(HOME=/home/user PATH=/usr/local/bin:/usr/sbin:/usr/bin CCACHE_DIR=/ccache)
for name in http_proxy https_proxy CMAKE_BUILD_PARALLEL_LEVEL; do
  if [ -n "${!name:-}" ]; then variables+=("$name=${!name}"); fi
done
authorities=/etc/ssl/certs/ca-certificates.crt
install -D -m 644 $authorities "$system$authorities"
install "$(command -v micromamba)" "$system/usr/local/bin/"
variables+=("NODE_EXTRA_CA_CERTS=$authorities")

# The mounts end with the namespace.
# shellcheck disable=SC2016 # expanded by the inner shell
unshare --mount bash -ec '
  mount -t proc proc "$1/proc"
  mount --rbind /dev "$1/dev"
  mount --bind "$1.ccache" "$1/ccache"
  exec chroot --userspec="$2" "$1" env -i -C /src "${@:3}"
' debian "$system" $user "${variables[@]}" "${command[@]}"
