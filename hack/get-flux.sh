#!/usr/bin/env bash
# Prints the path of the Flux CLI, which tests compare the plugin with: FLUX_BINARY, else a pinned version in .envoy/,
# which micromamba installs from conda-forge, else `flux` on PATH. Flux's Go module lacks files that its build needs.
set -euo pipefail
version=2.8.8
# The build of conda-forge's package for linux-64, and the SHA-256 of its bin/flux.
conda_build=hfc2019e_0
conda_checksum=b5dcec43f67fecea4f23040d5006700d8de46ae19fa71c5465d83c217aed126b
cd "$(dirname "$0")/.."

if [ -n "${FLUX_BINARY:-}" ]; then
  echo "$FLUX_BINARY"
  exit
fi
prefix=$PWD/.envoy/flux
if [ "$("$prefix/bin/flux" --version 2>/dev/null)" = "flux version $version" ]; then
  echo "$prefix/bin/flux"
  exit
fi

install_from_conda_forge() {
  [ "$(uname -sm)" = "Linux x86_64" ] && command -v micromamba >/dev/null || return
  echo "installing Flux $version from conda-forge"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
    "flux=$version=$conda_build" && sha256sum --check --quiet <<<"$conda_checksum  $prefix/bin/flux"
}

rm -rf "$prefix"
if install_from_conda_forge >&2; then
  echo "$prefix/bin/flux"
  exit
fi
rm -rf "$prefix"
if ! command -v flux; then
  echo "error: the tests need Flux 2.8 or newer. Install it (https://fluxcd.io/flux/installation/) or micromamba, or set FLUX_BINARY." >&2
  exit 1
fi
