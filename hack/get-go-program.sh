#!/usr/bin/env bash
# Builds a program from a Go module, if the module has the given checksum, or from a folder of this repository. The
# module's go.sum pins its dependencies.
#
#   hack/get-go-program.sh MODULE@VERSION CHECKSUM PACKAGE ABSOLUTE_OUTPUT_PATH
#   hack/get-go-program.sh FOLDER ABSOLUTE_OUTPUT_PATH
#
# `go mod download -json MODULE@VERSION` prints the checksum. If a module needs a later toolchain, Go downloads it.
set -euo pipefail
fail() { echo "error: $1" >&2; exit "${2:-1}"; }
case $# in
  4) module=$1 checksum=$2 package=$3 output=$4 ;;
  2) module=$1 package=. output=$2 ;;
  *) fail "usage: hack/get-go-program.sh (MODULE@VERSION CHECKSUM PACKAGE | FOLDER) ABSOLUTE_OUTPUT_PATH" 64 ;;
esac
cd "$(dirname "$0")/.."
command -v go >/dev/null || fail "building $module needs Go 1.27 or newer (https://go.dev/dl/)"
export GOTOOLCHAIN=auto GOWORK=off

# download MODULE@VERSION CHECKSUM: prints the folder of the module.
download() {
  local result found
  result=$(go mod download -json "$1") || fail "Go could not download $1: $result"
  found=$(sed -n 's/^\t"Sum": "\(.*\)",$/\1/p' <<<"$result")
  [ "$found" = "$2" ] || fail "$1 has the checksum $found, expected $2"
  sed -n 's/^\t"Dir": "\(.*\)",$/\1/p' <<<"$result"
}

folder=$module
if [ $# = 4 ]; then folder=$(download "$module" "$checksum"); fi
compile=$PWD/hack/go.sh
(cd "$folder" && "$compile" build -o "$output.new" "$package") >&2
mv "$output.new" "$output"
