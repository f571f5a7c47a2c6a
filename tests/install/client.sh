#!/usr/bin/env bash
# Builds client/watch.cc by FetchContent on a minimal Debian 12 with only the client's packages, and runs it.
# Needs root and micromamba.
#   tests/install/client.sh      the daemon is that of build/quick, or of DISCOVERY_PRESET
# The installation is kept in the cache directory. DEBIAN_MIRROR overrides debootstrap's mirror.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
system=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/client-root
packages=make,git,libasio-dev,libboost-dev,rapidjson-dev,libmsgpack-cxx-dev,libssl-dev,libnghttp2-dev,zlib1g-dev

fail() {
  echo "client: $1" >&2
  exit 1
}

if [ ! -d "$system/opt/toolchain" ]; then
  rm -rf --one-file-system "$system" "$system.partial"
  mkdir -p "$system.partial"
  unshare --mount debootstrap --variant=minbase --include=$packages bookworm "$system.partial" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
  cp -L --parents /etc/{hosts,resolv.conf,ssl/certs/ca-certificates.crt} "$system.partial"
  install "$(command -v micromamba)" scripts/toolchain "$system.partial/usr/local/bin"
  unshare --root="$system.partial" --mount-proc toolchain
  mv "$system.partial" "$system"
fi
for header in absl re2 leveldb nettle expat.h yaml.h libdeflate.h; do
  [ ! -e "$system/usr/include/$header" ] || fail "the root has $header"
done
rm -rf "$system/src"
tests/install/snapshot_repository.sh "$system/src"

inside=(unshare --root="$system" --mount-proc env -i HOME=/root PATH=/usr/local/bin:/usr/bin)
"${inside[@]}" cmake -S /src/repository/tests/install/client -B /src/build \
  -DDISCOVERY_URL=file:///src/repository -DWATCH_PROGRAMS=ON
if said=$("${inside[@]}" cmake --build /src/build --target watch_discovery 2>&1); then fail "the full library builds"; fi
[[ $said == *'were not found: '*LevelDB*RE2* ]] || fail "the full library does not name its missing packages: $said"
for target in watch_client client; do
  "${inside[@]}" cmake --build /src/build --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-2}" --target $target
done

tests/install/with_agent.py "${inside[@]}" /src/build/client
tests/install/run_watch.py "${inside[@]}" /src/build/watch_client
echo "client: ok"
