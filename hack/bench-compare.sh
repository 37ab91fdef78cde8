#!/usr/bin/env bash
# Runs hack/bench-agent.sh with the same arguments for several control planes, each in a new local cluster.
#
#   hack/bench-compare.sh in-turn NAME [ARGUMENT ...]    one after the other, and then prints a table
#   hack/bench-compare.sh together NAME [ARGUMENT ...]   loads the first one's proxy together with that of each other one
#
# CONTROL_PLANES lists them: EnvoyGateway, a proxy profile of the agent, or WithoutLog for the agent without its request
# log. The default is "Compatible LeanStatistics", after EnvoyGateway if PEER_CHART is set. Without that, `together`
# begins with WithoutLog. The results are in target/bench/NAME-*.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# -lt 2 ] || { [ "$1" != in-turn ] && [ "$1" != together ]; }; then
  sed -n -e '/^set/q' -e '1d' -e 's/^# \{0,1\}//p' "$0"
  exit 64
fi
mode=$1
mkdir -p "${CARGO_TARGET_DIR:-target}/bench"
results=$(readlink -f "${CARGO_TARGET_DIR:-target}/bench")/$2
shift 2
# Each control plane gets the same Envoy.
arguments=(--own-services --envoy-image "$(sed -n 's/^ENVOY_IMAGE=//p' hack/cluster.sh)" "$@")

first=
if [ -n "${PEER_CHART:-}" ]; then
  first=EnvoyGateway
elif [ "$mode" = together ]; then
  first=WithoutLog
fi
read -r -a planes <<<"${CONTROL_PLANES:-$first Compatible LeanStatistics}"

# Measures the control plane $1, and writes the results to the file $2.
measure() {
  local setting=PROXY_PROFILE=$1
  case $1 in
    EnvoyGateway) setting=PEER=1 ;;
    WithoutLog) setting=REQUEST_LOG=off ;;
  esac
  rm -f "$2"
  echo "measuring $1" >&2
  env "$setting" hack/bench-agent.sh "${arguments[@]}" --output "$2" >&2
}

# A control plane that fails keeps the figures that it has by then, and the others are still measured.
in_turn() {
  local plane files=() baseline=() failed=()
  for plane in "${planes[@]}"; do
    measure "$plane" "$results-$plane.json" || failed+=("$plane")
    [ -e "$results-$plane.json" ] || continue
    files+=("$results-$plane.json")
    [ "$plane" != EnvoyGateway ] || baseline=(--baseline "Envoy Gateway")
  done
  [ "${#files[@]}" = 0 ] || tests/support/cluster-tools/bench-table "${baseline[@]}" "${files[@]}" | tee "$results.md"
  [ "${#failed[@]}" = 0 ] || { echo "error: the benchmark failed for: ${failed[*]}" >&2; exit 1; }
}

# Neither is the default directory, whose pods get another share of the CPU.
directories=("$HOME/.cache/gateway-cluster-first" "$HOME/.cache/gateway-cluster-second")

stop_clusters() {
  local directory
  for directory in "${directories[@]}"; do
    GATEWAY_CLUSTER_DIR=$directory hack/cluster.sh down >&2
  done
}

together() {
  local plane
  [ "${#planes[@]}" -gt 1 ] || { echo "error: CONTROL_PLANES must list two or more" >&2; exit 64; }
  command -v wrk >/dev/null || { echo "error: this benchmark needs wrk: run 'hack/get-debian.sh wrk'" >&2; exit 1; }
  if compgen -G "/run/netns/gwtest*" >/dev/null; then
    echo "error: a local cluster is already up: stop it with 'hack/cluster.sh down'" >&2
    exit 1
  fi
  command -v kubectl >/dev/null || PATH=$(dirname "$(hack/tools.py get kubectl)"):$PATH
  trap stop_clusters EXIT
  export KEEP=1 BESIDE=1
  GATEWAY_CLUSTER_DIR=${directories[0]} measure "${planes[0]}" "$results-${planes[0]}.json"
  for plane in "${planes[@]:1}"; do
    GATEWAY_CLUSTER_DIR=${directories[1]} measure "$plane" "$results-$plane.json"
    echo "first: ${planes[0]}, second: $plane"
    tests/support/cluster-tools/bench-together "${directories[@]}" | tee "$results-${planes[0]}-$plane.txt"
    GATEWAY_CLUSTER_DIR=${directories[1]} hack/cluster.sh down >&2
  done
}

if [ "$mode" = in-turn ]; then in_turn; else together; fi
