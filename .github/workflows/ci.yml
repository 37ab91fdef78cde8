# The checks of .ci/run that work in a clone. The golden cases are not in the repository, so `make score` and
# `make envoy-accepts` do not run here.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  CARGO_INCREMENTAL: "0"
  RUSTUP_TOOLCHAIN: "1.95"

jobs:
  check:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: lint, run: make lint crds }
          - { name: test, run: make test values VALUES="--count 200" }
          - { name: packaging, run: make test-krew test-release }
          - { name: platforms, run: make check-platforms }
          # The local cluster needs root.
          - { name: cluster, run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make test-cluster test-ipv6 }
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          generate-run-shell: false
      - name: Install Rust, Redis, a registry and Prometheus
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          sudo apt-get update --quiet
          sudo hack/get-debian.sh redis-server docker-registry prometheus promtool
      - name: Run the checks
        run: ${{ matrix.run }}
