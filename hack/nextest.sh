#!/usr/bin/env bash
# Runs tests with cargo-nextest, each in its own network namespace, after getting the tools that they need.
# The arguments are those of `cargo nextest run`, such as a part of a test's name.
#
#   hack/nextest.sh [ARGUMENT ...]
set -euo pipefail
cd "$(dirname "$0")/.."

# A test that polls makes many errors, and none needs a backtrace. A panic still has one.
export RUST_LIB_BACKTRACE=${RUST_LIB_BACKTRACE:-0}

if [ "${GATEWAY_TEST_NETWORK:-}" = shared ]; then
  why="GATEWAY_TEST_NETWORK=shared"
elif why=$(hack/isolate.sh true 2>&1); then
  # Most tests with an Envoy wait for most of their time. .config/nextest.toml limits those that compute.
  export NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$((4 * $(getconf _NPROCESSORS_ONLN)))}
  exec hack/tools.py nextest "$@"
fi

echo "warning: the tests get no network namespaces ($why). They run one at a time, on fixed ports from 20000." >&2
GATEWAY_TEST_NETWORK=shared exec hack/tools.py nextest --test-threads 1 "$@"
