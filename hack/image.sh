#!/usr/bin/env bash
# Makes the image of gateway-agent, named AGENT_IMAGE: with docker, podman or buildah where one of them works, from
# plain files otherwise; then hands it to the cluster tests run on, if that is up.
set -euo pipefail
cd "$(dirname "$0")/.."

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
export AGENT_IMAGE=${AGENT_IMAGE:-ghcr.io/gateway-agent/gateway-agent:v$version}

# The build's version comes from its commit. A source archive has that in a file.
commit=${GATEWAY_COMMIT:-}
if [ -z "$commit" ] && [ -e .git ]; then
  commit=$(git log -1 --no-show-signature --decorate=short --format='%ct %H %D')
fi

if docker info >/dev/null 2>&1; then
  docker build --build-arg "GATEWAY_COMMIT=$commit" -t "$AGENT_IMAGE" .
elif podman info >/dev/null 2>&1; then
  podman build --build-arg "GATEWAY_COMMIT=$commit" -t "$AGENT_IMAGE" .
elif buildah info >/dev/null 2>&1; then
  buildah build --build-arg "GATEWAY_COMMIT=$commit" -t "$AGENT_IMAGE" .
else
  case $(uname -m) in x86_64) arch=amd64 ;; aarch64|arm64) arch=arm64 ;; *) echo "error: unsupported architecture $(uname -m)" >&2; exit 1 ;; esac
  program=${CARGO_TARGET_DIR:-target}/image/gateway-agent
  hack/static-agent.sh "$arch" "$program"
  echo "no working container engine found; built only the static agent binary $program ($(du -h "$program" | cut -f1))"
  if hack/cluster.sh where >/dev/null 2>&1 && hack/cluster.sh exec kubectl get --raw=/readyz >/dev/null 2>&1; then
    hack/cluster.sh agent "$program"
    echo "loaded into the test cluster as $AGENT_IMAGE"
  fi
fi
