#!/usr/bin/env bash
# Cross-builds for arm64 in build/arm64 and runs the unit tests under qemu-user. Needs Debian 12 and `scripts/setup --long`.
#   tests/systems/arm64.sh [MODULE...]      default: all
#   tests/systems/arm64.sh --configure      only prepares the build directory
# Debian's arm64 packages are unpacked into the cache directory; the system's packages and apt's state do not change.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
sysroot=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/sysroot-arm64
packages=(
  libc6-dev libstdc++6 libasio-dev libabsl-dev rapidjson-dev libleveldb-dev libsnappy-dev libmsgpack-cxx-dev libboost-dev
  libre2-dev libssl-dev libnghttp2-dev nettle-dev zlib1g-dev libdeflate-dev libcpp-httplib-dev libbrotli-dev catch2
  libprotobuf-dev libexpat1-dev libyaml-dev
)

if [ "$(cat "$sysroot/packages" 2>/dev/null)" != "${packages[*]}" ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  chmod a+rx "$work" # apt downloads as its own user
  mkdir -p "$work"/{lists,archives}/partial
  touch "$work/status"
  apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64
    -o "Dir::State=$work" -o "Dir::State::status=$work/status" -o "Dir::Cache=$work")
  "${apt[@]}" update
  "${apt[@]}" install --download-only --no-install-recommends "${packages[@]}"
  rm -rf "$sysroot"
  mkdir -p "$sysroot"
  for package in "$work"/archives/*.deb; do dpkg-deb -x "$package" "$sysroot"; done
  # qemu prefers the sysroot's files to the host's, which is right only for libraries.
  rm -rf "${sysroot:?}"/{bin,sbin,etc,var,usr/bin,usr/sbin}
  find "$sysroot" -lname '/*' | while read -r link; do ln -sfn "$sysroot$(readlink "$link")" "$link"; done
  echo "${packages[*]}" >"$sysroot/packages"
fi

cmake --preset arm64 --log-level=WARNING -DARM64_SYSROOT="$sysroot" >/dev/null
if [ "${1:-}" = --configure ]; then exit; fi
scripts/build arm64 "${@/#/test_}"
pattern=.
if [ $# -gt 0 ]; then pattern="^test_($(IFS='|' && echo "$*"))\$"; fi
ctest --preset arm64 -R "$pattern"
