#!/usr/bin/env bash
# Prints the path of the Flux CLI, which tests compare the plugin with: FLUX_BINARY, else a pinned version in .envoy/,
# which micromamba installs from conda-forge, else `flux` on PATH. Flux's Go module lacks files that its build needs.
set -euo pipefail
package=flux=2.8.8=hfc2019e_0
checksum=b5dcec43f67fecea4f23040d5006700d8de46ae19fa71c5465d83c217aed126b
cd "$(dirname "$0")/.."

if [ -n "${FLUX_BINARY:-}" ]; then
  echo "$FLUX_BINARY"
elif ! hack/get-conda-program.sh flux flux "$package" "$checksum" && ! command -v flux; then
  echo "error: the tests need Flux 2.8 or newer. Install it (https://fluxcd.io/flux/installation/) or micromamba, or set FLUX_BINARY." >&2
  exit 1
fi
