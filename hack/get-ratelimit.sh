#!/usr/bin/env bash
# Builds the real rate limit service (envoyproxy/ratelimit) into .envoy/ and prints the program's path. As root,
# it also installs Redis. RATELIMIT_BINARY names one that is there already.
set -euo pipefail
version=v1.4.1-0.20260122083618-3fb702589d36
checksum=h1:nEi1OH2qhE8NtcuBgO/uKpTw/P0nVu4i8mZvL6oD9CQ=
cd "$(dirname "$0")/.."

if [ -n "${RATELIMIT_BINARY:-}" ]; then
  echo "$RATELIMIT_BINARY"
  exit
fi
hack/get-debian.sh redis-server
binary=$PWD/.envoy/ratelimit-$version
if [ ! -x "$binary" ]; then
  echo "building the rate limit service" >&2
  hack/get-go-program.sh "github.com/envoyproxy/ratelimit@$version" "$checksum" ./src/service_cmd "$binary"
fi
echo "$binary"
