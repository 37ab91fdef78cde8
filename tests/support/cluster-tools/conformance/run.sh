#!/usr/bin/env bash
# Runs the official Gateway API conformance suite against this tree's agent, and writes the report beside
# docs/reference/conformance.md. See `make conformance`.
#
#   PROFILES        comma list of conformance profiles           [all five]
#   TESTS           regular expression of test names             [every test]
#   FEATURES        claimed: those of our GatewayClass, or all   [claimed]
#   MODE            GatewayNamespace or ControllerNamespace      [ControllerNamespace; GatewayNamespace with FEATURES=all]
#   RUNTIME_FLAGS   comma list of runtime flags to enable        [none; FollowGatewayAPI with FEATURES=all]
#   PROXY_PROFILE   Compatible, Lean or LeanStatistics           [Compatible]
#   BINARIES        directory with the agent and the plugin      [debug builds of this tree]
#   INSTALL         no: test what is installed already           [yes]
#   REPORT          where the report goes; "" for none           [docs/conformance/…, or none with TESTS]
#   LOG             where the suite's log goes                   [target/conformance.log]
set -euo pipefail
cd "$(dirname "$0")/../../../.."

PROFILES=${PROFILES:-GATEWAY-HTTP,GATEWAY-TLS,GATEWAY-GRPC,GATEWAY-TCP,GATEWAY-UDP}
case ${FEATURES:-claimed} in
  all)
    features=(--all-features --exempt-features=Mesh)
    # Three of the features need these settings.
    MODE=${MODE:-GatewayNamespace}
    RUNTIME_FLAGS=${RUNTIME_FLAGS-FollowGatewayAPI} ;;
  claimed) features=() ;;
  *) echo "FEATURES is all or claimed, not $FEATURES" >&2; exit 64 ;;
esac
MODE=${MODE:-ControllerNamespace}
PROXY_PROFILE=${PROXY_PROFILE:-Compatible}
case $PROXY_PROFILE in
  Compatible) suffix= ;;
  Lean) suffix=-lean ;;
  LeanStatistics) suffix=-lean-statistics ;;
  *) echo "PROXY_PROFILE is Compatible, Lean or LeanStatistics, not $PROXY_PROFILE" >&2; exit 64 ;;
esac
[ -z "${RUNTIME_FLAGS:-}" ] || suffix=$suffix-${RUNTIME_FLAGS//,/-}
target=$(readlink -f "${CARGO_TARGET_DIR:-target}")
binaries=$(readlink -f "${BINARIES:-$target/debug}")
LOG=${LOG:-$target/conformance.log}
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
class=conformance
export AGENT_IMAGE=${AGENT_IMAGE:-ghcr.io/gateway-agent/gateway-agent:v$version}

profile=$(tr ',' '-' <<<"$PROFILES" | sed 's/GATEWAY-//g' | tr '[:upper:]' '[:lower:]')
if [ -n "${TESTS:-}" ]; then REPORT=${REPORT:-}; else REPORT=${REPORT-docs/conformance/$MODE-$profile$suffix.yaml}; fi

cluster() { hack/cluster.sh "$@"; }
PATH=$(dirname "$(hack/tools.py get kubectl)"):$PATH
kubectl() { cluster exec env "PATH=$binaries:$PATH" kubectl "$@"; }

cluster where
cluster up
cluster images
# A run that was killed has left its objects, and routes of the last test shadow those of the next.
kubectl delete namespace gateway-conformance-infra gateway-conformance-app-backend gateway-conformance-web-backend \
  --ignore-not-found
suite=$target/cluster/conformance.test
(cd tests/support/cluster-tools/conformance && GOTOOLCHAIN=auto ../../../../hack/go.sh test -c -o "$suite" .)
definitions=$(cluster definitions)

if [ "${INSTALL:-yes}" = yes ]; then
  [ -n "${BINARIES:-}" ] || cargo build --locked --bin gateway-agent --bin kubectl-gateway
  cluster agent "$binaries/gateway-agent"
  config=$target/cluster/conformance-config.yaml
  { cat tests/support/cluster-tools/conformance/envoy-gateway.yaml; echo "proxyProfile: $PROXY_PROFILE"; } >"$config"
  [ -z "${RUNTIME_FLAGS:-}" ] || echo "runtimeFlags: {enabled: [$RUNTIME_FLAGS]}" >>"$config"
  kubectl gateway install --yes --image "$AGENT_IMAGE" --namespace-mode "$MODE" --gateway-api-crds "$definitions" \
    --config "$config"
  # An image under the name of the last one is only taken up by new pods.
  kubectl rollout restart -n envoy-gateway-system deployment/envoy-gateway
  kubectl rollout status -n envoy-gateway-system deployment/envoy-gateway --timeout=2m
fi

controller=gateway.envoyproxy.io/gatewayclass-controller
kubectl apply -f - <<YAML
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: $class}
spec: {controllerName: $controller}
YAML
# The suite reads the features from the status.
kubectl wait --for=condition=Accepted "gatewayclass/$class" --timeout=2m

flags=(
  -test.v -test.timeout=60m "-test.run=TestConformance${TESTS:+/^($TESTS)\$}"
  --gateway-class="$class" "${features[@]}"
  --usable-address=172.30.0.200 --unusable-address=10.0.0.1
  --timeout-config-overrides=DeleteTimeout:300
  --conformance-profiles="$PROFILES"
  --organization=gateway-agent --project=gateway-agent --url=https://github.com/gateway-agent/gateway-agent
  --version="v$version" --contact=https://github.com/gateway-agent/gateway-agent/issues
)
[ -z "$REPORT" ] || { mkdir -p "$(dirname "$REPORT")"; flags+=(--report-output="$(readlink -f "$REPORT")"); }

echo "running the suite; its log goes to $LOG"
status=0
cluster exec "$suite" "${flags[@]}" >"$LOG" 2>&1 || status=$?
grep -E '^    --- (PASS|FAIL|SKIP)' "$LOG" | sed 's/^    --- //' | sort | tee "${LOG%.log}.results" | grep -v '^PASS' || true
echo "$(grep -c '^PASS' "${LOG%.log}.results") passed, $(grep -c '^FAIL' "${LOG%.log}.results") failed, $(grep -c '^SKIP' "${LOG%.log}.results") skipped"
if [ "$status" = 0 ] && ! grep -q '^PASS' "${LOG%.log}.results"; then
  echo "error: no test ran; TESTS must match the whole name of a test that is not skipped" >&2
  exit 1
fi
# The tests that the list of the specification's rules may name.
if [ "$status" = 0 ] && [ "$REPORT" = docs/conformance/GatewayNamespace-http-tls-grpc-tcp-udp-FollowGatewayAPI.yaml ]; then
  sed -n 's|^PASS: TestConformance/\([^ ]*\).*|\1|p' "${LOG%.log}.results" | LC_ALL=C sort >tests/long/spec/conformance-tests.txt
fi
exit $status
