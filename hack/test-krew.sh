#!/usr/bin/env bash
# Installs the plugin with the real krew, from the manifest and the archive that hack/release.py makes, under both of
# its names and from our index; runs and completes it as kubectl does; uninstalls it. Needs Go and git.
#
#   hack/test-krew.sh [DIST]     [made of the debug build, for this machine]
set -euo pipefail
cd "$(dirname "$0")/.."

for need in go git; do
  command -v "$need" >/dev/null || { echo "the krew test requires $need; install it" >&2; exit 1; }
done
krew=$(hack/tools.py get krew)
kubectl=$(hack/tools.py get kubectl)
platform=$(go env GOOS)-$(go env GOARCH)
work=$(mktemp -d)
trap 'chmod -R u+w "$work" && rm -rf "$work"' EXIT
if [ -n "${1:-}" ]; then
  dist=$(readlink -f "$1")
else
  dist=$work/dist
  cargo build --locked --bin kubectl-gateway
  mkdir "$work/binaries"
  cp "${CARGO_TARGET_DIR:-target}/debug/kubectl-gateway" "$work/binaries/kubectl-gateway-$platform"
  strip "$work/binaries"/* 2>/dev/null || true
  hack/release.py --binaries "$work/binaries" --no-build --out "$dist" 2>/dev/null
fi
export KREW_ROOT=$work/krew KREW_NO_UPGRADE_CHECK=1
export GIT_CONFIG_GLOBAL=$work/gitconfig GIT_AUTHOR_NAME=test GIT_AUTHOR_EMAIL=test@example.com
export GIT_COMMITTER_NAME=test GIT_COMMITTER_EMAIL=test@example.com
export PATH=$KREW_ROOT/bin:${krew%/*}:${kubectl%/*}:$PATH
# The plugin looks for an agent in the home folder, and must not find the one of whoever runs this.
export HOME=$work
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)

# Our own index, as it will be published: a git repository with the folder `plugins`.
cp -r "$dist/index" "$work/index"
git -C "$work/index" init -q
git -C "$work/index" add .
git -C "$work/index" commit -qm "$version"
export KREW_DEFAULT_INDEX_URI=$work/index
krew update >/dev/null 2>&1
krew index add own "$work/index"

archive=$(ls "$dist/kubectl-gateway-v$version-$platform.tar.gz")
for name in gateway envoy-gateway; do
  krew search "$name" | grep "own/$name" >/dev/null
  krew install </dev/null "--manifest=$dist/index/plugins/$name.yaml" "--archive=$archive"
  said=$(KUBECONFIG=/dev/null kubectl "$name" version)
  grep -q "$version" <<<"$said" || { echo "error: kubectl $name version printed: $said" >&2; exit 1; }
  kubectl "$name" completion --install
  offered=$(KUBECONFIG=/dev/null kubectl __complete "$name" trace httpr 2>/dev/null)
  grep -qx httproute/ <<<"$offered" || { echo "error: unexpected completions for $name: $offered" >&2; exit 1; }
  krew list | grep -qE "(^|/)$name( |\$)" || { krew list; exit 1; }
  krew uninstall "$name"
  # What completes stays behind, and krew, which isn't its own plugin here, takes programs without a plugin for an old home.
  rm "$KREW_ROOT"/bin/kubectl_complete-*
  ! kubectl "$name" version >/dev/null 2>&1
done
echo "krew installs, runs and uninstalls kubectl gateway and kubectl envoy-gateway"
