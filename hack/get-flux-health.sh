#!/usr/bin/env bash
# Prints the path of the program that evaluates Flux's health checks for the tests: FLUX_HEALTH_BINARY, else a build of
# tests/flux-health in .envoy/.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ -n "${FLUX_HEALTH_BINARY:-}" ]; then
  echo "$FLUX_HEALTH_BINARY"
  exit
fi
binary=$PWD/.envoy/flux-health/$(cat tests/flux-health/* | cksum | cut -d ' ' -f 1)
if [ ! -x "$binary" ]; then
  echo "building tests/flux-health" >&2
  hack/get-go-program.sh tests/flux-health "$binary"
fi
echo "$binary"
