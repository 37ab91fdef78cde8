#!/usr/bin/env bash
# The tests in a cluster, from nothing to nothing: brings it up where it isn't, builds, gives it the images, runs the
# tests inside of it, and takes down what it brought up. Words choose tests by name.
#
#   hack/test-cluster.sh [--quick] [NAME ...]
#
# KEEP=1 leaves the cluster up. Where no cluster can be had, it says what is missing and fails.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! which=$(hack/cluster.sh where 2>&1); then
  echo "error: no cluster for the tests: $which" >&2
  echo "See tests/cluster-tools/README.md for the requirements of the local cluster, and for how to use kind." >&2
  exit 1
fi
echo "tests in $which"
target=$(readlink -f "${CARGO_TARGET_DIR:-target}")
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
export AGENT_IMAGE=${AGENT_IMAGE:-ghcr.io/gateway-agent/gateway-agent:v$version}

timed() {
  local started=$SECONDS
  "$@"
  printf -- '- %s: %d s\n' "$*" "$((SECONDS - started))"
}

build() {
  cargo build --locked --bin gateway-agent --bin kubectl-gateway
  program=$(cargo test --locked --workspace --test cluster --no-run --message-format=json |
    python3 -c 'import json, sys
for line in sys.stdin:
    said = json.loads(line) if line.startswith("{") else {}
    if said.get("executable") and said["target"]["name"] == "cluster": print(said["executable"])')
  # What a test doesn't need, an image doesn't either.
  strip -o "$target/cluster/gateway-agent" "$target/debug/gateway-agent" 2>/dev/null ||
    cp "$target/debug/gateway-agent" "$target/cluster/gateway-agent"
}

suite() {
  (cd tests/cluster-tools/conformance &&
    GOTOOLCHAIN=auto CGO_ENABLED=0 go test -c -trimpath -ldflags '-s -w' -o "$target/cluster/conformance.test" .)
}

HELM_BINARY=$(hack/get-helm.sh)
was_up=$(hack/cluster.sh is-up)
mkdir -p "$target/cluster"
hack/get-debian.sh prometheus promtool || echo "the tests that need Prometheus will fail" >&2
timed build
timed hack/cluster.sh up
timed hack/cluster.sh images
timed suite
timed hack/cluster.sh agent "$target/cluster/gateway-agent"
processes=${GATEWAY_CLUSTER_DIR:-$HOME/.cache/gateway-cluster}/run
[ "$which" = "a cluster made on this machine" ] || processes=
status=0
hack/cluster.sh exec env "PATH=$target/debug:$PATH" "GATEWAY_TEST_PROCESSES=$processes" "HELM_BINARY=$HELM_BINARY" \
  "GATEWAY_TEST_DEFINITIONS=$(hack/cluster.sh definitions)" "GATEWAY_TEST_SUITE=$target/cluster/conformance.test" \
  "$program" "$@" || status=$?
[ "$was_up" = yes ] || [ -n "${KEEP:-}" ] || timed hack/cluster.sh down
exit $status
