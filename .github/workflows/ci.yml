# The steps in .ci/steps.sh. A manual run and a release also run those of `.ci/run --full`. The schedule adds the long
# suites to these, with new seeds each night.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  CARGO_INCREMENTAL: "0"
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - id: list
        env:
          FLAG: >-
            ${{ github.event_name == 'schedule' && '--list-nightly'
            || (github.event_name == 'workflow_dispatch' || github.ref_type == 'tag') && '--list-full'
            || '--list' }}
        run: echo "jobs=$(hack/workflows/check.sh "$FLAG")" >>"$GITHUB_OUTPUT"

  check:
    needs: list
    name: ${{ matrix.job }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ startsWith(matrix.job, 'nightly-') && 300 || 90 }}
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    env:
      REQUIRE_ADVISORIES: "1"
      PEER_SOURCE: .envoy/peer
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
          # That job needs the released commit.
          fetch-depth: ${{ matrix.job == 'released-api' && '0' || '1' }}
      - name: Check out the test data of Envoy Gateway
        if: contains(fromJSON('["score", "mutants", "nightly-mutants", "nightly-fuzz"]'), matrix.job)
        uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          repository: envoyproxy/gateway
          ref: 39763b1c07ec30a5526fe70434a2cfe4181de642 # v1.9.0
          path: ${{ env.PEER_SOURCE }}
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
        with:
          go-version: stable
          # Only the cluster tests build the conformance suite.
          cache: ${{ startsWith(matrix.job, 'cluster') || matrix.job == 'ipv6' }}
          cache-dependency-path: tests/support/cluster-tools/conformance/go.sum
      - run: hack/workflows/setup.sh ${{ matrix.job }}
      # It follows the setup, because its key includes the Rust version. The jobs in a cluster build the same crates.
      - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
        with:
          shared-key: ${{ contains(fromJSON('["cluster-quick", "cluster-long", "cluster-hardened", "ipv6", "chaos"]'), matrix.job) && 'cluster' || matrix.job }}
          save-if: ${{ github.ref == 'refs/heads/main' && matrix.job != 'chaos' && !startsWith(matrix.job, 'nightly-') }}
      - run: hack/workflows/check.sh ${{ matrix.job }}
      - if: matrix.job == 'docs'
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: site
          path: target/site
          if-no-files-found: error
