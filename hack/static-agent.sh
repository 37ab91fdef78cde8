#!/usr/bin/env bash
# Builds gateway-agent as a static binary for a scratch image, and writes it to FILE.
#
#   hack/static-agent.sh amd64|arm64 FILE
set -euo pipefail
cd "$(dirname "$0")/.."

[ $# = 2 ] || { sed -n '2,4s/^# \{0,1\}//p' hack/static-agent.sh >&2; exit 64; }
built=${CARGO_TARGET_DIR:-target}/static
hack/releasing/build-linux.sh "$1" "$built" gateway-agent
mkdir -p "$(dirname "$2")"
python3 hack/releasing/symbols.py "$built/gateway-agent-linux-$1" "$2"
