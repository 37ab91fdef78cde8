#!/usr/bin/env bash
# Benchmarks the release build of the agent: starts an empty local cluster, installs the agent, runs tests/support/cluster-tools/bench
# and stops the cluster.
#
#   hack/bench-agent.sh [ARGUMENT ...]
#
# The arguments are those of `tests/support/cluster-tools/bench --help`. They override `--routes 1000,5000,20000 --parallel 3`.
# A relative --output path starts at the root of the repository. KEEP=1 leaves the cluster up.
# PROXY_PROFILE=Lean installs the agent with the lean profile, and labels the results "gateway-agent, lean".
# REQUEST_LOG=off installs it without the request log. BINARIES is the directory of the agent and the plugin.
# PEER=1 installs Envoy Gateway instead, from PEER_CHART and PEER_IMAGE: an archive of `docker save`, or its binary.
# BESIDE=1 allows local clusters in other directories than GATEWAY_CLUSTER_DIR.
set -euo pipefail
case ${1:-} in
  -h | --help) sed -n -e '/^set/q' -e '1d' -e 's/^# \{0,1\}//p' "$0"; exit ;;
esac
cd "$(dirname "$0")/.."

fail() {
  echo "error: $*" >&2
  exit 1
}

profile=${PROXY_PROFILE:-Compatible}
case $profile in
  Compatible) label=gateway-agent ;;
  Lean) label="gateway-agent, lean" ;;
  LeanStatistics) label="gateway-agent, lean statistics" ;;
  *) fail "PROXY_PROFILE is Compatible, Lean or LeanStatistics, not $profile" ;;
esac
process=gateway-agent
disabled_flags=
if [ "${REQUEST_LOG:-}" = off ]; then
  label="$label, no request log" disabled_flags=RequestLog
fi
if [ -n "${PEER:-}" ]; then
  label="Envoy Gateway" process=envoy-gateway
  [ -e "${PEER_CHART:-}" ] || fail "PEER_CHART must be a directory or a package with Envoy Gateway's chart"
  [ -f "${PEER_IMAGE:-}" ] || fail "PEER_IMAGE must be an archive of Envoy Gateway's image, or its binary"
fi
class=bench
arguments=(--class "$class" --process "$process" --label "$label" --routes "1000,5000,20000" --parallel 3 "$@")
# Rejects bad arguments before the cluster starts.
python3 -c 'import sys; sys.path[0] = "tests/support/cluster-tools"; from benchmark.arguments import parse; parse()' \
  "${arguments[@]}"

release=$(readlink -m "${BINARIES:-${CARGO_TARGET_DIR:-target}/release}")
for binary in gateway-agent kubectl-gateway; do
  [ -x "$release/$binary" ] || fail "$release/$binary is missing: run 'make build'"
done
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
export AGENT_IMAGE=${AGENT_IMAGE:-ghcr.io/gateway-agent/gateway-agent:v$version}

if [ -n "${KUBECONFIG:-}" ] && [ "$KUBECONFIG" != "$(tests/support/cluster-tools/cluster kubeconfig)" ]; then
  fail "KUBECONFIG is $KUBECONFIG, but this benchmark starts its own local cluster: unset KUBECONFIG"
fi
where=$(hack/cluster.sh where 2>&1) || fail "cannot start the local cluster: $where"
# The network namespace also exists while a cluster is starting. Clusters in other directories have a suffix.
if [ "$(hack/cluster.sh is-up)" = yes ] || { [ -z "${BESIDE:-}" ] && compgen -G "/run/netns/gwtest*" >/dev/null; }; then
  fail "a local cluster is already up: stop it with 'hack/cluster.sh down'"
fi

finish() {
  local status=$?
  if [ "$status" != 0 ]; then
    hack/cluster.sh exec kubectl get pods --all-namespaces --request-timeout=10s >&2 || true
  fi
  if [ -n "${KEEP:-}" ]; then
    echo "the cluster is still up: stop it with 'hack/cluster.sh down'" >&2
  else
    hack/cluster.sh down >&2
  fi
  exit "$status"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

install_agent() {
  local definitions config
  hack/cluster.sh agent "$release/gateway-agent"
  definitions=$(hack/cluster.sh definitions)
  config=$(dirname "$definitions")/bench-config.yaml
  printf '%s\n' "apiVersion: gateway.envoyproxy.io/v1alpha1" "kind: EnvoyGateway" "proxyProfile: $profile" \
    "runtimeFlags: {disabled: [$disabled_flags]}" >"$config"
  hack/cluster.sh exec "$release/kubectl-gateway" install --yes --image "$AGENT_IMAGE" --gateway-class "$class" \
    --gateway-api-crds "$definitions" --config "$config"
  arguments+=(--plugin "$release/kubectl-gateway")
}

# Envoy Gateway needs more than its default memory limit for the larger sizes.
install_peer() {
  local helm image=docker.io/envoyproxy/gateway:bench
  helm=$(hack/tools.py get helm)
  if [ -x "$PEER_IMAGE" ]; then
    tests/support/cluster-tools/cluster image "$image" "/usr/local/bin/envoy-gateway=$PEER_IMAGE"
  else
    image=$(tar -xOf "$PEER_IMAGE" manifest.json | python3 -c 'import json, sys; print(json.load(sys.stdin)[0]["RepoTags"][0])')
    tests/support/cluster-tools/cluster load "$PEER_IMAGE"
  fi
  hack/cluster.sh exec "$helm" install eg "$PEER_CHART" --namespace envoy-gateway-system --create-namespace --wait \
    --set "global.images.envoyGateway.image=$image" --set global.images.envoyGateway.pullPolicy=IfNotPresent \
    --set deployment.envoyGateway.resources.limits.memory=4Gi
  printf '%s\n' "apiVersion: gateway.networking.k8s.io/v1" "kind: GatewayClass" "metadata: {name: $class}" \
    "spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}" | hack/cluster.sh exec kubectl create -f -
}

# Only the results go to stdout.
{
  hack/cluster.sh up
  hack/cluster.sh images
  if [ -n "${PEER:-}" ]; then install_peer; else install_agent; fi
} >&2
hack/cluster.sh exec tests/support/cluster-tools/bench "${arguments[@]}"
