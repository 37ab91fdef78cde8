#!/usr/bin/env bash
# Prints the path of a tool: the one on PATH, else conda-forge's, which micromamba installs into .envoy/.
# conda-forge has no cargo-about, so Cargo compiles it.
#
#   hack/releasing/get-tool.sh actionlint|cargo-about|cargo-deny|skopeo
set -euo pipefail
cd "$(dirname "$0")/../.."

name=${1:-}
case $name in
  actionlint) version=1.7.12 otherwise="go install github.com/rhysd/actionlint/cmd/actionlint@v$version" ;;
  cargo-about) version=0.9.3 ;;
  cargo-deny) version=0.19.0 otherwise="cargo install --locked cargo-deny@$version" ;;
  skopeo) version=1.22.0 otherwise="apt-get install skopeo" ;;
  *) sed -n '2,5s/^# \{0,1\}//p' hack/releasing/get-tool.sh >&2; exit 64 ;;
esac

command -v "$name" && exit
prefix=$PWD/.envoy/$name-$version
if [ ! -x "$prefix/bin/$name" ] && [ "$name" = cargo-about ]; then
  # For the one run of a release, full optimization would cost more than it saves.
  CARGO_PROFILE_RELEASE_OPT_LEVEL=1 CARGO_PROFILE_RELEASE_LTO=off \
    cargo install --quiet --locked --features cli --root "$prefix" "$name@$version" >&2
elif [ ! -x "$prefix/bin/$name" ]; then
  if ! command -v micromamba >/dev/null; then
    echo "error: $name is missing. Install micromamba, or run: $otherwise" >&2
    exit 1
  fi
  echo "installing $name $version from conda-forge" >&2
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$name=$version" >&2
fi
echo "$prefix/bin/$name"
