#!/bin/sh
# nextest starts each test through this script, which gives it its tools (access.py) and a network namespace.
set -eu

if [ -n "${GATEWAY_TEST_TOOLS:-}" ]; then
  number=$(awk -F '\t' '$1 == ENVIRON["NEXTEST_BINARY_ID"] " " ENVIRON["NEXTEST_TEST_NAME"] { print $2; exit }' \
    "$GATEWAY_TEST_TOOLS/index")
  bin=$GATEWAY_TEST_TOOLS/${number:?this test was not in the list of tests}/bin
  PATH=$bin:$PATH
  # shellcheck source=/dev/null
  . "$bin/variables"
fi
exec "${0%/*}/../isolate.sh" "$@"
