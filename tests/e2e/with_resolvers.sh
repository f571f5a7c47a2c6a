#!/usr/bin/env bash
# Runs a command with Debian 12's systemd-resolved, dnsmasq and Unbound on the PATH. They are kept in the cache directory.
#   tests/e2e/with_resolvers.sh COMMAND...
set -euo pipefail
root=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/resolvers

# The packages are only unpacked: installing them would change the machine's resolver.
if [ ! -d "$root" ]; then
  mkdir -p "$(dirname "$root")"
  work=$(mktemp -d "$root.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  packages=(systemd-resolved libsystemd-shared dnsmasq-base unbound)
  mapfile -t libraries < <(apt-get -s install --no-install-recommends "${packages[@]}" | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
  (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download "${packages[@]}" "${libraries[@]}")
  for package in "$work"/*.deb; do dpkg-deb -x "$package" "$work"; done
  mv -T "$work" "$root"
fi
lib=lib/$(uname -m)-linux-gnu
PATH=$root/usr/sbin:$root/lib/systemd:$PATH LD_LIBRARY_PATH=$root/$lib:$root/usr/$lib:$root/usr/$lib/systemd exec "$@"
