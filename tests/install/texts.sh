#!/usr/bin/env bash
# Installs the daemon with what tells shells, man(1) and systemd of it, and has these use it.
#   tests/install/texts.sh [BUILD_DIR]      default: build/quick, or that of DISCOVERY_PRESET
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(cd "${1:-$root/build/${DISCOVERY_PRESET:-quick}}" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
  echo "texts: $1" >&2
  exit 1
}

cmake --install "$build" --prefix "$work" --component daemon >/dev/null
PATH=$work/bin:$PATH

# --- the manual page -----------------------------------------------------------------------------------------------------

page=$(find "$work" -name discoveryd.1)
if command -v groff >/dev/null; then
  said=$(groff -man -Tutf8 -ww -z "$page" 2>&1) || fail "groff refuses the manual page: $said"
  [ -z "$said" ] || fail "groff warns of the manual page: $(head -n 5 <<<"$said")"
  shown=$(groff -man -Tascii -P-cbou "$page")
  for text in 'discoveryd kv get \[options\]' '-recurse' '-http-addr=address' '-config-dir=path'; do
    grep -qe "$text" <<<"$shown" || fail "the manual page does not show $text"
  done
  echo "texts: the manual page has $(wc -l <<<"$shown") lines"
fi

# --- completion ----------------------------------------------------------------------------------------------------------

bash_file=$work/share/bash-completion/completions/discoveryd
offered() { # WORD...      what bash offers for the last of them
  # shellcheck disable=SC2016 # expanded by the other shell
  bash -euc 'source "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _discoveryd; echo "${COMPREPLY[*]}"' \
    - "$bash_file" "$@"
}
expect() { # OFFERED WORD...
  local offer
  offer=$(offered "${@:2}")
  [ "$offer" = "$1" ] || fail "for '${*:2}' bash offers '$offer', not '$1'"
}
expect 'kv' discoveryd kv
expect 'delete export get history history-policy import purge-history put rollback' discoveryd kv ''
expect '-recurse' discoveryd kv get -rec
expect '-retry-join -retry-join-wan' discoveryd agent -dev -retry-j
expect '' discoveryd kv import ''
echo "texts: bash completes"
if command -v zsh >/dev/null; then zsh -n "$(find "$work" -name _discoveryd)" || fail "zsh cannot read its file"; fi
if command -v fish >/dev/null; then fish -n "$(find "$work" -name discoveryd.fish)" || fail "fish cannot read its file"; fi

# --- the unit ------------------------------------------------------------------------------------------------------------

grep -q '^ExecStart=/.*/bin/discoveryd agent ' "$work/lib/systemd/system/discoveryd.service" || fail "the unit does not start the agent"
for line in Type=notify Restart=on-failure Environment=DISCOVERYD_CLEAN_STOP=1; do
  grep -qx "$line" "$work/lib/systemd/system/discoveryd.service" || fail "the unit lacks $line"
done
