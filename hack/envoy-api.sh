#!/usr/bin/env bash
# Writes tests/support/envoy-api/api.binpb.gz: the descriptors of the go-control-plane version in tests/support/envoy-api/go.mod.
# Envoy Gateway parses patches with that library.
set -euo pipefail
cd "$(dirname "$0")/../tests/support/envoy-api"
trap 'rm -f imports.go api.binpb' EXIT

library=github.com/envoyproxy/go-control-plane
{
  echo 'package main'
  # Envoy has removed the API versions before v3.
  go list -mod=mod "$library/envoy/..." "$library/contrib/..." github.com/cncf/xds/go/... |
    grep -E '/v3|/udpa/type/' | sed 's/.*/import _ "&"/'
} >imports.go
go mod tidy
go run -tags disable_pgv . >api.binpb
gzip --best --no-name --force api.binpb
