#!/usr/bin/env bash
# Checks that a tag names the version in Cargo.toml, and prints the outputs `repository` and `image` of release.yml.
#
#   hack/workflows/names.sh TAG REGISTRY REPOSITORY
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# = 3 ] || { sed -n '2,4s/^# \{0,1\}//p' hack/workflows/names.sh >&2; exit 64; }

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
if [ "$1" != "v$version" ]; then
  echo "error: the tag is $1, but Cargo.toml has version $version" >&2
  exit 1
fi
echo "repository=${3,,}"
echo "image=$2/${3,,}:v$version"
