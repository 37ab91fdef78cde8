#!/usr/bin/env bash
# Runs the arm64 binaries in DIR under qemu-user. The plugin must translate each example as NATIVE_PLUGIN does, and the
# agent must start and accept the routes of the quickstart.
#
#   hack/releasing/test-arm64.sh DIR NATIVE_PLUGIN
set -euo pipefail
[ $# = 2 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 64; }
binaries=$(realpath "$1") native=$(realpath "$2")
cd "$(dirname "$0")/../.."
type -P qemu-aarch64 >/dev/null || hack/get-debian.sh qemu-user

work=$(mktemp -d)
agent=
trap '[ -z "$agent" ] || { kill "$agent"; wait "$agent"; } || true; rm -rf "$work"' EXIT
export KUBECONFIG=/dev/null
plugin=(qemu-aarch64 "$binaries/kubectl-gateway-linux-arm64")

for example in examples/*/; do
  files=(-f "$example")
  case $example in examples/base/ | examples/quickstart/) ;; *) files+=(-f examples/base) ;; esac
  "$native" translate --to xds "${files[@]}" >"$work/native" 2>/dev/null
  "${plugin[@]}" translate --to xds "${files[@]}" >"$work/arm64" 2>/dev/null
  grep -q envoy.config.listener "$work/native" || { echo "error: $example has no listener" >&2; exit 1; }
  diff -u "$work/native" "$work/arm64"
  echo "same xDS: $example"
done

# Without the infrastructure provider, the agent starts no Envoy.
sed '/^    infrastructure:/,/^      host:/d' examples/quickstart/envoy-gateway.yaml >"$work/config.yaml"
qemu-aarch64 "$binaries/gateway-agent-linux-arm64" --config "$work/config.yaml" --state-dir "$work/state" >"$work/log" 2>&1 &
agent=$!
for _ in $(seq 60); do
  if "${plugin[@]}" --agent 127.0.0.1:19010 status httproute -A -o json >"$work/status" 2>&1; then break; fi
  kill -0 "$agent" || { agent=; break; }
  sleep 1
done
if [ -z "$agent" ] || ! grep -q '"Accepted"' "$work/status"; then
  cat "$work/log" "$work/status" >&2
  echo "error: the arm64 agent did not accept the routes of the quickstart" >&2
  exit 1
fi
echo "the agent starts and accepts the routes of the quickstart"
