#!/usr/bin/env bash
# Runs one job of ci.yml, after hack/workflows/setup.sh.
#
#   hack/workflows/check.sh lint|test|packaging|platforms|cluster
set -euo pipefail
cd "$(dirname "$0")/../.."

case ${1:-} in
  lint) make lint crds ;;
  test) make test values VALUES="--count 200" ;;
  packaging) make test-krew test-release ;;
  platforms) make check-platforms test-arm64 ;;
  # The local cluster needs root.
  cluster) sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make test-cluster test-ipv6 ;;
  *) sed -n '2,4s/^# \{0,1\}//p' hack/workflows/check.sh >&2; exit 64 ;;
esac
