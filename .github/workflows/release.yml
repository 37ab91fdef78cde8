# Builds, signs and publishes a release for a tag. See docs/contributing/releasing.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

env:
  CARGO_INCREMENTAL: "0"
  RUSTUP_TOOLCHAIN: "1.100"
  REGISTRY: ${{ vars.REGISTRY || 'ghcr.io' }}

jobs:
  ci:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml

  names:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: read
    outputs:
      repository: ${{ steps.names.outputs.repository }}
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - name: Check the tag and name the image
        id: names
        env:
          REPOSITORY: ${{ vars.REPOSITORY || github.repository }}
        run: hack/workflows/names.sh "$GITHUB_REF_NAME" "$REGISTRY" "$REPOSITORY" >>"$GITHUB_OUTPUT"

  build:
    name: build ${{ matrix.os }}/${{ matrix.arch }}
    needs: names
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    permissions:
      contents: read
    strategy:
      matrix:
        include:
          - { os: linux, arch: amd64, target: x86_64-unknown-linux-musl, runner: ubuntu-24.04 }
          - { os: linux, arch: arm64, target: aarch64-unknown-linux-musl, runner: ubuntu-24.04-arm }
          - { os: darwin, arch: amd64, target: x86_64-apple-darwin, runner: macos-15 }
          - { os: darwin, arch: arm64, target: aarch64-apple-darwin, runner: macos-15 }
          - { os: windows, arch: amd64, target: x86_64-pc-windows-gnu, runner: ubuntu-24.04 }
          - { os: windows, arch: arm64, target: aarch64-pc-windows-gnullvm, runner: ubuntu-24.04 }
    env:
      GATEWAY_RELEASED_IMAGE: ${{ needs.names.outputs.image }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - run: hack/workflows/setup.sh build
      - run: hack/workflows/build.sh ${{ matrix.os }} ${{ matrix.arch }} ${{ matrix.target }} binaries
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: binaries-${{ matrix.os }}-${{ matrix.arch }}
          path: binaries
          if-no-files-found: error

  package:
    needs: [names, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          pattern: binaries-*
          path: binaries
          merge-multiple: true
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - run: hack/workflows/setup.sh package
      - name: Package and check the release
        env:
          REPOSITORY: ${{ needs.names.outputs.repository }}
        run: hack/workflows/package.sh binaries --all --homepage "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: dist
          path: |
            dist
            !dist/index
          if-no-files-found: error

  # The only job that can write or sign. It checks out one script, and runs no build tool or dependency.
  publish:
    needs: [ci, names, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # the release page
      packages: write # the image and the chart
      id-token: write # keyless signatures
      attestations: write # provenance
    defaults:
      run:
        shell: bash # also sets pipefail
    env:
      REPOSITORY: ${{ needs.names.outputs.repository }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
          sparse-checkout: hack/workflows/push.sh
          sparse-checkout-cone-mode: false
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: dist
          path: dist
      - uses: sigstore/cosign-installer@faadad0cce49287aee09b3a48701e75088a2c6ad # v4.0.0
      - name: Log in to the registry
        env:
          # The workflow's token is sent only to GitHub's registry.
          USERNAME: ${{ env.REGISTRY == 'ghcr.io' && github.actor || secrets.REGISTRY_USERNAME }}
          PASSWORD: ${{ env.REGISTRY == 'ghcr.io' && github.token || secrets.REGISTRY_PASSWORD }}
        # skopeo, Helm, cosign and the attestation action all read Docker's credentials.
        run: docker login "$REGISTRY" --username "$USERNAME" --password-stdin <<<"$PASSWORD"
      - id: push
        run: hack/workflows/push.sh dist >>"$GITHUB_OUTPUT"
      - name: Sign the image, the chart and the checksums
        env:
          DIGEST: ${{ steps.push.outputs.digest }}
          CHART: ${{ steps.push.outputs.chart }}@${{ steps.push.outputs.chart-digest }}
        run: |
          cosign sign --yes "$REGISTRY/$REPOSITORY@$DIGEST"
          cosign sign --yes "$CHART"
          cosign sign-blob --yes --bundle dist/checksums.txt.sigstore.json dist/checksums.txt
      - name: Attest the provenance of the image
        uses: actions/attest-build-provenance@96278af6caaf10aea03fd8d33a09a777ca52d62f # v3.2.0
        with:
          subject-name: ${{ env.REGISTRY }}/${{ env.REPOSITORY }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
      - name: Attest the provenance of the chart
        uses: actions/attest-build-provenance@96278af6caaf10aea03fd8d33a09a777ca52d62f # v3.2.0
        with:
          subject-name: ${{ steps.push.outputs.chart }}
          subject-digest: ${{ steps.push.outputs.chart-digest }}
          push-to-registry: true
      - name: Attest the provenance of the files
        uses: actions/attest-build-provenance@96278af6caaf10aea03fd8d33a09a777ca52d62f # v3.2.0
        with:
          subject-checksums: dist/checksums.txt
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          flags=(--repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes)
          if [[ $GITHUB_REF_NAME == *-* ]]; then flags+=(--prerelease); fi
          gh release create "$GITHUB_REF_NAME" "${flags[@]}" dist/*
