#!/bin/sh
# Compiles a Go program for the tests. All get the same flags, so they share compiled packages in Go's cache.
#
#   hack/go.sh build|install|test [ARGUMENT ...]
set -eu
verb=$1
shift
# The programs are stripped, so the compiler needn't write debug information. It is also faster with a larger heap, and
# without inlining (-l).
CGO_ENABLED=0 GOGC=${GOGC:-400} exec go "$verb" -trimpath -buildvcs=false -gcflags 'all=-dwarf=false -l' -ldflags '-s -w' "$@"
