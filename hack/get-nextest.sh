#!/usr/bin/env bash
# Prints the path of cargo-nextest: NEXTEST_BINARY, else a pinned version in .envoy/. It builds that version with Cargo,
# unless micromamba can install conda-forge's build, which is faster.
set -euo pipefail
version=0.9.132
# The build of conda-forge's package for linux-64, and the SHA-256 of its bin/cargo-nextest.
conda_build=hb17b654_0
conda_checksum=e087c328735a7c9665f6dec276656dc1283c159ee11b94891e8aa39ed71bf029
cd "$(dirname "$0")/.."

if [ -n "${NEXTEST_BINARY:-}" ]; then
  echo "$NEXTEST_BINARY"
  exit
fi
prefix=$PWD/.envoy/nextest
binary=$prefix/bin/cargo-nextest
if [[ "$("$binary" --version 2>/dev/null)" == "cargo-nextest $version"* ]]; then
  echo "$binary"
  exit
fi

hack/get-conda-program.sh nextest cargo-nextest "cargo-nextest=$version=$conda_build" "$conda_checksum" && exit
echo "building cargo-nextest $version" >&2
# It only starts other programs, so optimization would cost more than it saves.
if ! cargo install --quiet --locked --debug --root "$prefix" "cargo-nextest@$version" >&2; then
  echo "error: could not build cargo-nextest. Install it (https://nexte.st), and set NEXTEST_BINARY to its path." >&2
  exit 1
fi
echo "$binary"
