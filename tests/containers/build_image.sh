#!/usr/bin/env bash
# Builds packaging/docker/Dockerfile with buildah on a debootstrap root. Needs root on Debian 12.
#   tests/containers/build_image.sh              replaces the build stage with the daemon of DISCOVERY_PRESET
#   tests/containers/build_image.sh --compile    runs the build stage too, with this system's micromamba
# Writes rootfs/ and image.json to build/containers, and caches layers there. DEBIAN_MIRROR overrides debootstrap's mirror.
set -euo pipefail
if [ "${1:---compile}" != --compile ] || [ "$(id -u)" -ne 0 ]; then
  sed -n '2,5s/^# //p' "$0" >&2
  exit 2
fi
# All mounts end with the namespace.
[ -n "${DISCOVERY_OWN_MOUNTS:-}" ] || DISCOVERY_OWN_MOUNTS=1 exec unshare --mount "$0" "$@"
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$PWD/build/containers
mkdir -p "$work"

buildah() { command buildah --root "$work/storage" --runroot "$work/run" --storage-driver "${STORAGE_DRIVER:-overlay}" "$@"; }

if ! buildah inspect --type image localhost/base >/dev/null 2>&1; then
  if [ ! -d "$work/debian" ]; then
    rm -rf --one-file-system "$work/partial"
    unshare --mount debootstrap --variant=minbase bookworm "$work/partial" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
    mv "$work/partial" "$work/debian"
  fi
  rm -f "$work"/debian/var/cache/apt/archives/*.deb
  container=$(buildah from scratch)
  cp -a "$work/debian/." "$(buildah mount "$container")"
  buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$container"
  buildah commit --quiet --rm "$container" localhost/base
fi

options=(--isolation chroot --layers --pull-never --build-arg BASE=localhost/base)
if [ $# -eq 0 ]; then
  packaging/docker/stage-daemon.sh "build/${DISCOVERY_PRESET:-quick}/discoveryd" "$work/prebuilt/out"
  options+=(--build-context "build=$work/prebuilt")
else
  install -D "$(command -v micromamba)" "$work/micromamba/bin/micromamba"
  cp -L --parents /etc/ssl/certs/ca-certificates.crt "$work/micromamba"
  options+=(--build-context "mambaorg/micromamba:2=$work/micromamba")
fi
buildah build "${options[@]}" -f packaging/docker/Dockerfile -t localhost/discoveryd .

buildah inspect --type image localhost/discoveryd >"$work/image.json"
container=$(buildah from --pull-never localhost/discoveryd)
rm -rf --one-file-system "$work/rootfs"
cp -a "$(buildah mount "$container")" "$work/rootfs"
buildah rm "$container"
buildah rmi --prune
