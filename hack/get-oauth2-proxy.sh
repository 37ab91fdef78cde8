#!/usr/bin/env bash
# Prints the path of oauth2-proxy, for the tests of converted forward authentication: OAUTH2_PROXY_BINARY, else a pinned
# version in .envoy/, which micromamba installs from conda-forge, else `oauth2-proxy` on PATH.
set -euo pipefail
package=oauth2-proxy=7.15.1=ha8f183a_0
checksum=ceeb1cdaa024980ea2c785cab995c0cb2e1cf6b64f4ae3c69c95e3de7b960817
cd "$(dirname "$0")/.."

if [ -n "${OAUTH2_PROXY_BINARY:-}" ]; then
  echo "$OAUTH2_PROXY_BINARY"
elif ! hack/get-conda-program.sh oauth2-proxy oauth2-proxy "$package" "$checksum" && ! command -v oauth2-proxy; then
  echo "error: the tests need oauth2-proxy 7. Install it (https://oauth2-proxy.github.io/oauth2-proxy/installation) or micromamba, or set OAUTH2_PROXY_BINARY." >&2
  exit 1
fi
