#!/usr/bin/env bash
# Runs the arm64 binaries in DIR under qemu-user. The plugin must translate each example as NATIVE_PLUGIN does, and the
# agent must start, translate the quickstart's working route, and name the fault of its broken one.
#
#   hack/releasing/test-arm64.sh DIR NATIVE_PLUGIN
set -euo pipefail
[ $# = 2 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 64; }
binaries=$(realpath "$1") native=$(realpath "$2")
cd "$(dirname "$0")/../.."
type -P qemu-aarch64 >/dev/null || { echo "error: qemu-aarch64 is not on PATH. Run: make setup FOR=platforms" >&2; exit 1; }

work=$(mktemp -d)
agent=
trap '[ -z "$agent" ] || { kill "$agent"; wait "$agent"; } || true; rm -rf "$work"' EXIT
export KUBECONFIG=/dev/null
plugin=(qemu-aarch64 "$binaries/kubectl-gateway-linux-arm64")

for example in examples/*/; do
  # Not every YAML file is a manifest.
  mapfile -t files < <(grep -l '^apiVersion:' "$example"*.yaml | sed 's/^/--filename=/')
  case $example in examples/base/ | examples/quickstart/) ;; *) files+=(-f examples/base) ;; esac
  "$native" translate --to xds "${files[@]}" >"$work/native" 2>/dev/null
  "${plugin[@]}" translate --to xds "${files[@]}" >"$work/arm64" 2>/dev/null
  grep -q http_connection_manager "$work/native" || { echo "error: $example has no listener" >&2; exit 1; }
  diff -u "$work/native" "$work/arm64"
  echo "same xDS: $example"
done

# Without the infrastructure provider, the agent starts no Envoy, and refuses loopback backends. No request is sent.
mkdir "$work/objects"
cp examples/quickstart/{gateway,routes}.yaml "$work/objects"
sed 's/127\.0\.0\.1/192.0.2.1/' examples/quickstart/backends.yaml >"$work/objects/backends.yaml"
sed -e '/^    infrastructure:/,/^      host:/d' -e "s#\[examples/quickstart\]#[$work/objects]#" \
  examples/quickstart/envoy-gateway.yaml >"$work/config.yaml"
qemu-aarch64 "$binaries/gateway-agent-linux-arm64" --config "$work/config.yaml" --state-dir "$work/state" >"$work/log" 2>&1 &
agent=$!
# The working route passes every layer until delivery, which needs a proxy.
has_routes() { grep -q '"layer": "delivery"' "$work/status" && grep -q '"code": "EGX-1203"' "$work/status"; }
for _ in $(seq 60); do
  # The quickstart has a broken route, so `status` exits with 1.
  "${plugin[@]}" status httproute -A -o json --agent 127.0.0.1:19010 >"$work/status" 2>&1 || true
  if has_routes; then break; fi
  kill -0 "$agent" || { agent=; break; }
  sleep 1
done
if [ -z "$agent" ] || ! has_routes; then
  cat "$work/log" "$work/status" >&2
  echo "error: the arm64 agent did not translate the routes of the quickstart" >&2
  exit 1
fi
echo "the agent starts and translates the routes of the quickstart"
