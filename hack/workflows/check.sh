#!/usr/bin/env bash
# Runs one job of ci.yml, after hack/workflows/setup.sh.
#
#   hack/workflows/check.sh lint|test|packaging|platforms|score|cluster     for every change
#   hack/workflows/check.sh cluster-long|ipv6|chaos|mutants                 what `.ci/run --full` adds
#
# `score` and `mutants` need a checkout of Envoy Gateway 1.9.0 in PEER_SOURCE.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The local cluster needs root. Afterwards the user owns the downloads and builds again, so that they can be cached.
make_as_root() {
  local status=0 directory
  sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make "$@" || status=$?
  for directory in . "${CARGO_HOME:-$HOME/.cargo}" "$(go env GOMODCACHE)" "$(go env GOCACHE)"; do
    if [ -d "$directory" ]; then sudo chown -R "$(id -u):$(id -g)" "$directory"; fi
  done
  return "$status"
}

case ${1:-} in
  lint) make lint crds schemas protos ;;
  test)
    make test values feature-pairs edits-sample ingress-nginx VALUES="--count 200"
    make_as_root test-root ;;
  packaging) make test-krew test-release ;;
  platforms) make check-platforms test-arm64 ;;
  score) make score envoy-accepts PEER_SOURCE="${PEER_SOURCE:?}" ACCEPTS="--mutants 100" ;;
  cluster) make_as_root test-cluster ONLY=--quick ;;
  cluster-long) make_as_root test-cluster ONLY=--long ;;
  ipv6) make_as_root test-ipv6 ;;
  chaos) make_as_root chaos CHAOS="--routes 200" ;;
  mutants) make envoy-accepts PEER_SOURCE="${PEER_SOURCE:?}" ACCEPTS="--mutants 400" ;;
  *) sed -n '2,7s/^# \{0,1\}//p' hack/workflows/check.sh >&2; exit 64 ;;
esac
