#!/usr/bin/env bash
# Packages the binaries in DIR into dist/, and checks the result. REGISTRY and REPOSITORY name the image.
#
#   hack/workflows/package.sh DIR [FLAG ...]     the flags are those of `make release RELEASE=…`
set -euo pipefail
[ $# != 0 ] || { sed -n '2,4s/^# \{0,1\}//p' "$0" >&2; exit 64; }
binaries=$(realpath "$1")
cd "$(dirname "$0")/../.."

make release RELEASE="--binaries $binaries --no-build ${*:2}"
make test-release DIST=dist
