#!/usr/bin/env bash
# Prints the path of the Argo CD CLI, for the tests of the health rules: ARGOCD_BINARY, else a pinned version in .envoy/,
# which micromamba installs from conda-forge, else `argocd` on PATH.
set -euo pipefail
package=argocd-cli=3.4.3=ha770c72_0
checksum=55a27a53b611dc3af0fb39e6feb20862635e0d2d6f08ea84f516e8598739ef9c
cd "$(dirname "$0")/.."

if [ -n "${ARGOCD_BINARY:-}" ]; then
  echo "$ARGOCD_BINARY"
elif ! hack/get-conda-program.sh argocd argocd "$package" "$checksum" && ! command -v argocd; then
  echo "error: the tests need Argo CD 3. Install it (https://argo-cd.readthedocs.io/en/stable/cli_installation/) or micromamba, or set ARGOCD_BINARY." >&2
  exit 1
fi
