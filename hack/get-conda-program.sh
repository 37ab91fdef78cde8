#!/usr/bin/env bash
# Prints the path of a program in .envoy/FOLDER. If it doesn't have the given SHA-256, micromamba first installs
# conda-forge's package for linux-64 there. Fails without a message on another platform, or without micromamba.
#
#   hack/get-conda-program.sh FOLDER PROGRAM PACKAGE=VERSION=BUILD CHECKSUM
set -euo pipefail
if [ $# != 4 ]; then
  echo "usage: hack/get-conda-program.sh FOLDER PROGRAM PACKAGE=VERSION=BUILD CHECKSUM" >&2
  exit 64
fi
cd "$(dirname "$0")/.."
prefix=$PWD/.envoy/${1:?}
binary=$prefix/bin/$2
package=$3
checksum=$4

is_pinned_build() { [ -x "$binary" ] && sha256sum --check --quiet <<<"$checksum  $binary"; }

install() {
  [ "$(uname -sm)" = "Linux x86_64" ] && command -v micromamba >/dev/null || return
  echo "installing $package from conda-forge"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$package" && is_pinned_build
}

if ! is_pinned_build >&2; then
  rm -rf "$prefix"
  if ! install >&2; then
    rm -rf "$prefix"
    exit 1
  fi
fi
echo "$binary"
