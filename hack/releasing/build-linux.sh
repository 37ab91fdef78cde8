#!/usr/bin/env bash
# Builds static Linux binaries with musl, and copies them to DIR/PACKAGE-linux-ARCH. They still have their symbols.
#
#   hack/releasing/build-linux.sh amd64|arm64 DIR PACKAGE...
#
# It adds link-time optimization to the release profile. PROFILE=dev builds without any optimization.
set -euo pipefail
usage() { sed -n '2,6s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2; exit 64; }
[ $# -ge 3 ] || usage
arch=$1
case $arch in
  amd64) target=x86_64-unknown-linux-musl ;;
  arm64)
    target=aarch64-unknown-linux-musl
    # jemalloc aborts on a kernel whose pages are larger than those it was built for. Some arm64 kernels use 64 KiB.
    export JEMALLOC_SYS_WITH_LG_PAGE=16
    ;;
  *) usage ;;
esac
mkdir -p "$2"
out=$(realpath "$2")
packages=("${@:3}")
profile=${PROFILE:-release}
cd "$(dirname "$0")/../.."

[ -d "$(rustc --print target-libdir --target "$target")" ] || rustup target add "$target"
make --quiet .venv/cross
# With Cargo's default for `strip`, Zig's linker drops the symbols as well as the debug information.
PATH=$PWD/.venv/bin:$PATH cargo-zigbuild zigbuild --locked --profile "$profile" --target "$target" \
  --config "profile.$profile.strip=false" --config 'profile.release.lto="fat"' "${packages[@]/#/--package=}"
for package in "${packages[@]}"; do
  cp "${CARGO_TARGET_DIR:-target}/$target/${profile/#dev/debug}/$package" "$out/$package-linux-$arch"
done
