#!/usr/bin/env bash
# Prints the path of oauth2-proxy, for the tests of converted forward authentication: OAUTH2_PROXY_BINARY, else a pinned
# version in .envoy/, which micromamba installs from conda-forge, else `oauth2-proxy` on PATH.
set -euo pipefail
version=7.15.1
# The build of conda-forge's package for linux-64, and the SHA-256 of its bin/oauth2-proxy.
conda_build=ha8f183a_0
conda_checksum=ceeb1cdaa024980ea2c785cab995c0cb2e1cf6b64f4ae3c69c95e3de7b960817
cd "$(dirname "$0")/.."

if [ -n "${OAUTH2_PROXY_BINARY:-}" ]; then
  echo "$OAUTH2_PROXY_BINARY"
  exit
fi
prefix=$PWD/.envoy/oauth2-proxy
binary=$prefix/bin/oauth2-proxy
# That build doesn't print its version.
is_pinned_build() { [ -x "$binary" ] && sha256sum --check --quiet <<<"$conda_checksum  $binary" >&2; }
if is_pinned_build; then
  echo "$binary"
  exit
fi

install_from_conda_forge() {
  [ "$(uname -sm)" = "Linux x86_64" ] && command -v micromamba >/dev/null || return
  echo "installing oauth2-proxy $version from conda-forge"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
    "oauth2-proxy=$version=$conda_build" && is_pinned_build
}

rm -rf "$prefix"
if install_from_conda_forge >&2; then
  echo "$binary"
  exit
fi
rm -rf "$prefix"
if ! command -v oauth2-proxy; then
  echo "error: the tests need oauth2-proxy 7. Install it (https://oauth2-proxy.github.io/oauth2-proxy/installation) or micromamba, or set OAUTH2_PROXY_BINARY." >&2
  exit 1
fi
