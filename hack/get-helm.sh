#!/usr/bin/env bash
# Prints the path of Helm 4, for the tests of the chart: HELM_BINARY, else `helm` on PATH, else a pinned version in
# .envoy/. It builds that version with Go, unless micromamba can install conda-forge's build, which is faster.
set -euo pipefail
version=4.2.0
module_checksum=h1:J+0TmTtPK2NuS6z9Z2WOcIX0nGGJylokEZLt0fi0X4U=
# The build of conda-forge's package for linux-64, and the SHA-256 of its bin/helm.
conda_build=h519d9b9_0
conda_checksum=8101057a541c4e16ef20c83f0f4422ee36b4675219a3284125c28af66bec03ba
cd "$(dirname "$0")/.."

if [ -n "${HELM_BINARY:-}" ]; then
  echo "$HELM_BINARY"
  exit
fi
prefix=$PWD/.envoy/helm
is_helm_4() { [[ "$("$1" version --short 2>/dev/null)" == v4.* ]]; }
for binary in "$(command -v helm || true)" "$prefix/bin/helm"; do
  if is_helm_4 "$binary"; then
    echo "$binary"
    exit
  fi
done

hack/get-conda-program.sh helm helm "kubernetes-helm=$version=$conda_build" "$conda_checksum" && exit
echo "building Helm $version" >&2
if ! hack/get-go-program.sh "helm.sh/helm/v4@v$version" "$module_checksum" ./cmd/helm "$prefix/bin/helm"; then
  echo "error: could not build Helm. Install Helm 4 (https://helm.sh/docs/intro/install/), or set HELM_BINARY to its path." >&2
  exit 1
fi
echo "$prefix/bin/helm"
