#!/usr/bin/env bash
# Runs scripts/release and uses what it makes. Needs root; installations stay in a temporary directory or mount namespace.
#   tests/systems/release.sh [--without-sources] [BUILD_DIR...]      as for scripts/release
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
  echo "release: $1" >&2
  exit 1
}

DEBFULLNAME=Test DEBEMAIL=test@example.invalid "$root/scripts/release" --output "$work/dist" "$@"
cd "$work"
(cd dist && sha256sum --check --quiet SHA256SUMS)
[ "$(wc -l <dist/SHA256SUMS)" -eq "$(find dist -type f ! -name SHA256SUMS | wc -l)" ] || fail "a file has no checksum"
for archive in dist/*.tar*; do tar -xf "$archive"; done

for kit in *-relink; do
  name=${kit%-relink} architecture=amd64 machine=x86_64
  if [[ $name == *arm64 ]]; then architecture=arm64 machine=aarch64; fi
  for part in abseil asio boost expat gcc glibc leveldb libdeflate libyaml msgpack nettle nghttp2 openssl protobuf rapidjson re2 \
    snappy zlib; do
    grep -q "^======== $part" "$name/NOTICES" || fail "$name has no notice for $part"
  done
  for part in glibc nettle; do
    if [ "${1:-}" = --without-sources ]; then break; fi
    version=$(sed -n "s/^======== $part \(.*\) ========$/\1/p" "$name/NOTICES")
    [ -f "$(echo ./*-lgpl-sources/"${part}_$version.dsc")" ] || fail "the sources of $part $version are missing"
  done
  CXX=$machine-linux-gnu-g++ "$kit/relink"
  cmp "$kit/discoveryd" "$name/discoveryd"

  dpkg-deb -x dist/*_"$architecture.deb" "deb-$architecture"
  cmp "deb-$architecture/usr/bin/discoveryd" "$name/discoveryd"
  # The scripts need a system of their own, and are only parsed.
  rpm -qp --queryformat '%{PREIN}\n%{POSTIN}\n%{PREUN}\n%{POSTUN}\n' dist/*."$machine.rpm" | sh -n
  rpm --root "$work/rpm-$architecture" --install --nodeps --noscripts --ignorearch dist/*."$machine.rpm" 2>log || fail "$(cat log)"
  cmp "rpm-$architecture/usr/bin/discoveryd" "$name/discoveryd"
  if [ "$machine" = "$(uname -m)" ]; then
    chroot "rpm-$architecture" /usr/bin/discoveryd validate /etc/discoveryd
    "$root/tests/install/consul_command.sh" dist/*_"$architecture.deb"
  fi
  "$root/tests/systems/portable.py" "$name/discoveryd"
done
