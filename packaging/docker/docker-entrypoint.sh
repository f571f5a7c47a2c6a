#!/bin/sh
# The image's entrypoint. It takes the arguments and variables of Consul's image; see docs/operators/containers.md.
set -euf

data_dir=${CONSUL_DATA_DIR:-/consul/data}
config_dir=${CONSUL_CONFIG_DIR:-/consul/config}

say() { printf 'docker-entrypoint.sh: %s\n' "$*" >&2; }

fail() {
  say "$@"
  exit 1
}

# The init starts here and not in the Dockerfile, because Consul's Helm chart replaces ENTRYPOINT and calls this script.
init=
[ $$ -ne 1 ] || init='dumb-init --'

# discoveryd exits with 127 for an unknown command.
is_subcommand() { discoveryd "$1" -help >/dev/null 2>&1 </dev/null || [ $? -ne 127 ]; }

# interface_flag FLAG INTERFACE: prints FLAG=ADDRESS, or nothing if INTERFACE is empty.
interface_flag() {
  [ -n "$2" ] || return 0
  address=$(ip -4 address show "$2" | sed -n '/^ *inet /{s/^ *inet \([0-9.]*\).*/\1/p;q}')
  [ -n "$address" ] || fail "cannot set $1: interface '$2' has no IPv4 address"
  echo "$1=$address"
}

# Not recursive, and not fatal: a directory may be mounted read-only.
take_over() {
  [ -d "$1" ] || mkdir -p -- "$1"
  [ "$(stat -Lc %u -- "$1")" = "$uid" ] || chown -- "$uid:$gid" "$1" || say "warning: cannot change the owner of $1"
}

if [ -n "${CONSUL_LOCAL_CONFIG:-}" ]; then
  { mkdir -p -- "$config_dir" && printf '%s\n' "$CONSUL_LOCAL_CONFIG" >"$config_dir/local.json"; } ||
    fail "cannot save CONSUL_LOCAL_CONFIG: user $(id -u) cannot write $config_dir/local.json"
fi

# shellcheck disable=SC2086 # $init, $bind and $client are lists of words
case ${1:--} in
  agent)
    bind=${CONSUL_BIND:-$(interface_flag -bind "${CONSUL_BIND_INTERFACE:-}")}
    client=${CONSUL_CLIENT:-$(interface_flag -client "${CONSUL_CLIENT_INTERFACE:-}")}
    # Only a warning: -dev needs no data directory, and a later flag may name another one.
    if [ -d "$data_dir" ] && [ ! -w "$data_dir" ]; then
      say "warning: user $(id -u) cannot write $data_dir; change its owner, or start the container with --user root"
    fi
    shift
    set -- consul agent "-data-dir=$data_dir" "-config-dir=$config_dir" $bind $client "$@"
    ;;
  consul | discoveryd) ;;
  -*) set -- consul "$@" ;;
  *)
    is_subcommand "$1" || exec $init "$@"
    set -- consul "$@"
    ;;
esac
# shellcheck disable=SC2086
set -- $init "$@"

[ -z "${CONSUL_DISABLE_PERM_MGMT+set}" ] || exec "$@"

uid=$(id -u) gid=$(id -g)
if [ "$uid" -ne 0 ]; then
  [ "${CONSUL_UID:-$uid}:${CONSUL_GID:-$gid}" = "$uid:$gid" ] ||
    fail "CONSUL_UID and CONSUL_GID need a container that starts as root; this one runs as $uid:$gid"
  if [ -n "${CONSUL_ALLOW_PRIVILEGED_PORTS+set}" ] && ! grep -qsx 0 /proc/sys/net/ipv4/ip_unprivileged_port_start; then
    say "warning: CONSUL_ALLOW_PRIVILEGED_PORTS needs a container that starts as root"
  fi
  exec "$@"
fi

uid=${CONSUL_UID:-100} gid=${CONSUL_GID:-1000}
take_over "$data_dir"
take_over "$config_dir"
# An ambient capability also works with a read-only root file system and with no-new-privileges.
if [ -n "${CONSUL_ALLOW_PRIVILEGED_PORTS+set}" ]; then
  set -- --inh-caps=+net_bind_service --ambient-caps=+net_bind_service "$@"
fi
HOME=/consul exec setpriv "--reuid=$uid" "--regid=$gid" --clear-groups "$@"
