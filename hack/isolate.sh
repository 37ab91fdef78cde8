#!/bin/sh
# Runs a command in its own network namespace, where only loopback exists and every port is free.
#
#   hack/isolate.sh [--migrate-connections] COMMAND [ARGUMENT ...]
#
# With --migrate-connections, a listening socket that closes hands its waiting connections to another one on its port.
# Without root it needs a user namespace, in which the command keeps its user ID and has no capabilities.
# GATEWAY_TEST_NETWORK=shared runs the command in this network instead.
set -eu

# Debian has `ip` outside the PATH of ordinary users.
# shellcheck disable=SC2016 # The inner shell expands it.
setup='PATH=$PATH:/usr/sbin:/sbin ip link set lo up'
if [ "${1:-}" = --migrate-connections ]; then
  setup="$setup && echo 1 >/proc/sys/net/ipv4/tcp_migrate_req"
  shift
fi

if [ "${GATEWAY_TEST_NETWORK:-}" = shared ]; then
  exec "$@"
fi
if [ "$(id -u)" = 0 ]; then
  exec unshare --net -- sh -c "$setup"' && exec "$@"' sh "$@"
fi
exec unshare --user --map-current-user --keep-caps --net -- \
  sh -c "$setup"' && exec setpriv --inh-caps=-all --ambient-caps=-all -- "$@"' sh "$@"
