#!/bin/sh
# Runs a command in its own network namespace, where only loopback exists and every port is free.
#
#   hack/isolate.sh COMMAND [ARGUMENT ...]
#
# Without root it needs a user namespace, in which the command keeps its user ID and has no capabilities.
# GATEWAY_TEST_NETWORK=shared runs the command in this network instead.
set -eu

if [ "${GATEWAY_TEST_NETWORK:-}" = shared ]; then
  exec "$@"
fi
# Debian has `ip` outside the PATH of ordinary users.
# shellcheck disable=SC2016 # The inner shell expands it.
loopback='PATH=$PATH:/usr/sbin:/sbin ip link set lo up'
if [ "$(id -u)" = 0 ]; then
  exec unshare --net -- sh -c "$loopback"' && exec "$@"' sh "$@"
fi
exec unshare --user --map-current-user --keep-caps --net -- \
  sh -c "$loopback"' && exec setpriv --inh-caps=-all --ambient-caps=-all -- "$@"' sh "$@"
